"""Spark itself: the session, Hadoop file systems, and the executor that distributes seeds."""
