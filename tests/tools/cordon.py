"""A plugin whose strategy `cordon` keeps replicas off broker 0, and so rejects a request that needs that broker."""

from kcontroller_plugins import RankingStrategy
from pytest_kcontroller.hookspecs import hookimpl


class Cordon(RankingStrategy):
    name = "cordon"

    def allows(self, slot, broker):
        return broker.id != 0


@hookimpl
def kcontroller_assignment_strategies():
    return [Cordon]
