"""Reports in one shared Spark session. This file makes the folder a package, which is the scope of that session."""
