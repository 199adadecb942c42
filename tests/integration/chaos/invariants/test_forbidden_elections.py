"""`leader-in-isr` reports an unclean election that nothing allowed, whether or not it loses a record."""

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec, RunSummary

pytestmark = pytest.mark.simulated

MUTANT = "IGNORED-UNCLEAN-SETTING"
CAMPAIGN = """
[campaign]
name = "last-replica-dies"
duration_s = 8

[cluster]
session_timeout_ms = 1000

[[topics]]
name = "orders"
replicas = [[1, 2], [1, 2]]

[[faults]]
kind = "kill"
target = "node:2"
at_s = 0.5
duration_s = 3.5

[[faults]]
kind = "kill"
target = "node:1"
at_s = 2.5
duration_s = 4
"""
ENABLE = """
[[workload]]
kind = "admin"
action = "set_config"
setting = "unclean.leader.election.enable"
value = "true"
at_s = {at_s}
"""
REQUEST = '[[workload]]\nkind = "admin"\naction = "elect_unclean"\nat_s = 5.5\n'
KNOWN_LOSS = """
[[workload]]
kind = "produce"

[[expected]]
invariant = "acknowledged-records-survive"
reason = "ISSUE-1"
until = 2099-01-01
"""


def simulate(more: str, mutant: str | None) -> RunSummary:
    (run,) = InProcessExecutor().run([RunSpec(campaign=CAMPAIGN + more, backend="sim", keep=False, mutant=mutant)])
    return run


@pytest.mark.parametrize("more", ["", ENABLE.format(at_s=7.5)], ids=["never-enabled", "enabled-later"])
def test_a_forbidden_election_is_found_without_clients(more: str) -> None:
    assert list(simulate(more, MUTANT).violated) == ["leader-in-isr"]


@pytest.mark.parametrize("more", [ENABLE.format(at_s=5.5), REQUEST], ids=["config", "request"])
def test_an_allowed_election_holds(more: str) -> None:
    run = simulate(more + '[[workload]]\nkind = "produce"\n[thresholds]\nmax_records_lost = inf\n', None)
    assert (run.verdict, list(run.details["records"]["lost_by_cause"])) == ("held", ["unclean-election"])


def test_a_known_loss_covers_the_elections_of_all_partitions() -> None:
    run = simulate(KNOWN_LOSS, MUTANT)
    assert (set(run.violated), run.exit_code) == ({"acknowledged-records-survive", "leader-in-isr"}, 0)
