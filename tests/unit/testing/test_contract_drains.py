"""The strategy contract has drains in which a partition loses two replicas."""

import pytest

from pytest_kcontroller.testing.strategy_rules import StrategyRules


class KeepingStrategy:
    """Keeps the replicas that may stay, and puts each replacement into the rack with the fewest."""

    def __init__(self, counts_replacements):
        self.counts_replacements = counts_replacements

    def assign(self, request, draw):
        return {number: self.place(request, number) for number in request.existing}

    def place(self, request, number):
        racks = {broker.id: broker.rack for broker in request.brokers}
        kept = [broker for broker in request.existing[number] if broker in racks]
        replicas = list(kept)
        while len(replicas) < request.replication_factor:
            counted = replicas if self.counts_replacements or not kept else kept
            used = [racks[broker] for broker in counted]
            load = {broker: used.count(racks[broker]) for broker in racks if broker not in replicas}
            replicas.append(min(load, key=load.get))
        return replicas


@pytest.mark.parametrize(("counts_replacements", "expected"), [(True, set()), (False, {"racks"})])
def test_two_replacements_must_not_share_a_rack(counts_replacements, expected):
    rules = StrategyRules()
    strategy = KeepingStrategy(counts_replacements)

    def call(case):
        return rules.call(strategy, case, rules.build(case))

    broken = set()
    for case in rules.small_cases():
        if "existing" in case and "first_partition" not in case:
            results = rules.evaluate(case, rules.build(case), call(case), call)
            broken.update(rule for rule, problem in results if problem)
    assert broken == expected
