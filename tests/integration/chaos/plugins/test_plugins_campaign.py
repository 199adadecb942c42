"""`builtin:plugins` reaches every situation, holds with correct plugins, and finds bugs that need rare inputs."""

import json
import sys

import pytest

from kcontroller_chaos.evaluation.plugin_calls import total_calls
from kcontroller_chaos.search import InProcessExecutor, RunSpec
from pytest_kcontroller.cli import main
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.situations import POSSIBLE
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.slow

OUTAGE, HEALTHY, PLACEMENT, DEGRADED = "2", "3", "1", "6"
"""A seed of each scenario."""

MODULE = "campaign_plugins"
PLUGINS = '''
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.assignment import AssignmentError
from pytest_kcontroller.model.election import LeaderChoice


class First:
    name = "first"

    def ranked(self, partition, live):
        return live

    def select(self, partition, reason):
        live = self.ranked(partition, list(filter(partition.brokers.live, partition.assignment.replicas)))
        in_sync = [broker for broker in live if broker in partition.isr]
        if in_sync:
            return LeaderChoice(in_sync[0], tuple(filter(partition.brokers.live, partition.isr)))
        return self.unclean(partition, live) if live and partition.unclean_allowed else None

    def unclean(self, partition, live):
        return LeaderChoice(live[0], (live[0],))


class Highest(First):
    name = "highest"
    defines_preferred_leader = True

    def ranked(self, partition, live):
        return sorted(live, reverse=True)


class Declining(First):
    name = "declining"
    kcontroller_waive = ["unclean-election", "preferred-election", "shutdown-election", "reassigned-election"]

    def select(self, partition, reason):
        is_needed = reason == "offline" and not partition.unclean_allowed
        return super().select(partition, reason) if is_needed else None


class Restless(First):
    """It counts the partition itself against its leader."""

    name = "restless"

    def ranked(self, partition, live):
        return sorted(live, key=partition.brokers.leaders)


class SkipsZero(First):
    name = "skips-zero"

    def unclean(self, partition, live):
        return LeaderChoice(live[0], (live[0],)) if live[0] else None


class IgnoresEpochs(First):
    name = "ignores-epochs"
    needs_log_ends = "unclean"

    def unclean(self, partition, live):
        leader = max(live, key=lambda broker: partition.log_ends.get(broker, (-1, -1))[1])
        return LeaderChoice(leader, (leader,))

    def kcontroller_check(self, partition, reason, choice):
        ends = partition.log_ends
        if ends and choice.leader not in partition.isr:
            assert ends[choice.leader] == max(ends.values()), "an older log"


class NeedsRacks(First):
    """A new controller may not know the rack of a dead broker."""

    name = "needs-racks"

    def ranked(self, partition, live):
        sorted(map(partition.brokers.rack, partition.assignment.replicas))
        return live


class Cordon:
    name = "cordon"
    kcontroller_waive = ["spread", "rejections"]

    def assign(self, request, draw):
        usable = [broker.id for broker in request.brokers if broker.id not in (0, 1)]
        if len(usable) < request.replication_factor:
            raise AssignmentError("too few usable brokers")
        numbers = range(request.first_partition, request.first_partition + request.partitions)
        return dict.fromkeys(numbers, tuple(usable[: request.replication_factor]))


class Lopsided(Cordon):
    name = "lopsided"
    kcontroller_waive = ["rejections"]


class ComparesText(First):
    name = "compares-text"
    needs_config = True

    def ranked(self, partition, live):
        return live if partition.config.get("min.insync.replicas", 1) > 1 else live[::-1]


class SortsRacks(Cordon):
    name = "sorts-racks"

    def assign(self, request, draw):
        sorted({broker.rack for broker in request.brokers})
        return super().assign(request, draw)


@hookimpl
def kcontroller_leader_selectors():
    return [First, Highest, Declining, Restless, SkipsZero, IgnoresEpochs, NeedsRacks, ComparesText]


@hookimpl
def kcontroller_assignment_strategies():
    return [Cordon, Lopsided, SortsRacks]
'''


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Runs the campaign, and returns the verdicts.json of each seed."""
    (tmp_path / f"{MODULE}.py").write_text(PLUGINS)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)

    def run_campaign(*options, backend="sim", status=0):
        assert (
            main(["campaign", "run", "builtin:plugins", "--backend", backend, "--plugin", MODULE, *options]) == status
        )
        return [json.loads(file.read_text()) for file in tmp_path.glob("runs/plugins/*/verdicts.json")]

    yield run_campaign
    sys.modules.pop(MODULE, None)


def for_all_reasons(selector):
    return [f"--selector={reason.value}={selector}" for reason in ElectionReason]


@pytest.mark.exhaustive
@pytest.mark.simulated
def test_it_holds_without_a_plugin(run):
    runs = run(status=4)  # the module is loaded, but none of its plugins is chosen
    assert {verdicts["overall"] for verdicts in runs} == {"held"}


@pytest.mark.exhaustive
@pytest.mark.simulated
@pytest.mark.parametrize("selector", ["first", exhaustive("highest")])
def test_its_seeds_reach_every_situation(run, selector):
    runs = run(*for_all_reasons(selector), "--assignment=cordon")
    totals = total_calls(entry for verdicts in runs for entry in verdicts["plugin_calls"])
    reached = {total["reason"]: {name for name, count in total["situations"].items() if count} for total in totals}
    assert reached == {reason: set(names) for reason, names in POSSIBLE.items()}


@pytest.mark.exhaustive
@pytest.mark.simulated
def test_it_holds_with_a_selector_that_waives_the_elections_that_it_declines(run):
    runs = run(*for_all_reasons("declining"), f"--seeds={OUTAGE},{HEALTHY},{DEGRADED}")
    assert [verdicts["overall"] for verdicts in runs] == ["held"] * 3


@pytest.mark.simulated
@pytest.mark.parametrize(
    ("option", "seed", "evidence"),
    [
        ("--selector=preferred=restless", HEALTHY, "settled-preference"),
        exhaustive("--selector=offline=skips-zero", OUTAGE, "unclean-election"),
        exhaustive("--selector=offline=ignores-epochs", OUTAGE, "an older log"),
        exhaustive("--selector=offline=needs-racks", HEALTHY, "TypeError"),
        ("--assignment=lopsided", PLACEMENT, "spread"),
        exhaustive("--selector=offline=compares-text", OUTAGE, "TypeError"),
        exhaustive("--assignment=sorts-racks", "19", "TypeError"),
    ],
)
def test_it_finds_a_bug_that_needs_a_rare_input(run, option, seed, evidence):
    (verdicts,) = run(option, f"--seeds={seed}", status=1)
    (violation,) = (entry for entry in verdicts["invariants"] if entry["verdict"] == "violated")
    assert evidence in violation["seen"]


@pytest.mark.exhaustive
def test_it_holds_on_real_nodes(run):
    (verdicts,) = run(*for_all_reasons("first"), f"--seeds={OUTAGE}", backend="process")
    applied = {fault["kind"] for fault in verdicts["faults"] if fault["applied_us"] is not None}
    assert {"session_expiry", "partition"} <= applied
    (offline,) = (entry for entry in verdicts["plugin_calls"] if entry["reason"] == "offline")
    assert offline["situations"]["new-controller"] > 0


def test_no_shift_lets_the_partition_of_node_2_meet_its_session_expiry():
    (run,) = InProcessExecutor().run([RunSpec.from_file("builtin:plugins", backend="sim", seed=107, keep=False)])
    assert run.verdict == "held"
    assert all(fault["applied_us"] is not None for fault in run.details["faults"])
