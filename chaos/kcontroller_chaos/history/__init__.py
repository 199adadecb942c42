"""Reads what a run recorded: its directory, its events and ZooKeeper's transaction log.

`History`, `read_history` and `Event` are public, for invariants and their tests.
"""

from kcontroller_chaos.history.read import Event, History, read_history

__all__ = ["Event", "History", "read_history"]
