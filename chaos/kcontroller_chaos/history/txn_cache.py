"""Converts each of ZooKeeper's transactions once, however often a growing log is imported."""

from functools import cache

from kcontroller_chaos.history.transactions import txn_event
from kcontroller_chaos.history.txnlog import decode_txn
from pytest_kcontroller.model.history import encoded
from pytest_kcontroller.zookeeper.txn import Txn


class TxnCache:
    """Its keys are the contents, so a truncated log or a corrected time needs no special care."""

    def __init__(self) -> None:
        self.decode = cache(decode_txn)
        self.line = cache(_line)


def _line(txn: Txn, seq: int, t_us: int) -> str:
    return encoded(txn_event(txn, seq, t_us))
