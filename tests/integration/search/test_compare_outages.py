"""`compare` varies the session timeout on equal schedules, and states whether it measured outages."""

from dataclasses import replace

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec, compare
from kcontroller_chaos.search.compared_variants import variant_spec
from kcontroller_chaos.search.spec import schedule_of
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError

pytestmark = pytest.mark.simulated

CLUSTER = """
campaign = { name = "timeout", duration_s = 5 }
cluster = { session_timeout_ms = 1000, racks = { 0 = "a", 1 = "b", 2 = "c" } }
topics = [{ name = "orders", replicas = [[1, 2]] }]
"""
KILL = 'faults = [{ kind = "kill", target = "node:1", at_s = 1, duration_s = 4 }]\n'
GENERATOR = 'generator = { faults = ["pause"], lasting_s = [1.5, 2], follow_ups = 1, crash_points = 0.01 }\n'
PRODUCER = 'workload = [{ kind = "produce", idempotent = true, timeout_s = 1, rate = 2 }]\n'
LIMIT = "thresholds = { max_longest_outage_s = 60 }\n"
SERVICE = """
campaign = { name = "service", duration_s = 5 }
system = { command = "{python} -c pass {zk} {session_timeout_ms}" }
"""
LONGER = {"session_timeout_ms": 3000}


def compared(campaign, b=LONGER, seeds=(1,)):
    return compare(RunSpec(campaign=campaign, backend="sim"), {}, b, seeds, executor=InProcessExecutor())


def with_longer_timeout(spec):
    return variant_spec(spec, spec.load_campaign(), LONGER, "variant B")


@pytest.mark.exhaustive
def test_the_shorter_timeout_has_the_shorter_outage():
    comparison = compared(CLUSTER + KILL + PRODUCER, seeds=range(11))
    better = {figure.name: figure.better for figure in comparison.figures}
    assert (better["client_unavailable_s"], better["longest_outage_s"]) == ("A", "A")


@pytest.mark.parametrize("limit", ["", LIMIT], ids=["no limit", "limit"])
def test_other_comparisons_have_the_longest_outage_only_with_its_limit(limit):
    comparison = compared(CLUSTER + KILL + PRODUCER + limit, {"config.controlled.shutdown.enable": False})
    names = {figure.name for figure in comparison.figures}
    assert "client_unavailable_s" in names
    assert ("longest_outage_s" in names) == bool(limit)
    assert not any("`produce`" in note for note in comparison.notes)


@pytest.mark.parametrize(
    "more",
    ["", "thresholds = { max_recovery_ms = 500, max_leaderless_partition_s = 9 }"],
    ids=["no limit", "limits on elections"],
)
def test_one_note_says_that_outages_were_not_measured(more):
    (note,) = (note for note in compared(CLUSTER + KILL + more).notes if "not measured" in note)
    assert "`produce` workload" in note


@pytest.mark.exhaustive
def test_both_variants_run_the_files_schedule_and_replay(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    spec = RunSpec(campaign=CLUSTER.replace("duration_s = 5", "duration_s = 15") + GENERATOR, backend="sim")
    longer = with_longer_timeout(spec)
    planned = schedule_of(spec, spec.load_campaign())
    assert schedule_of(longer, longer.load_campaign()).actions != planned.actions
    planned.save(tmp_path / "planned.jsonl")

    runs = []
    compare(spec, {}, LONGER, [spec.seed], keep=True, executor=InProcessExecutor(), on_run=runs.append)
    schedules = [file.read_text() for file in tmp_path.glob("runs/*/*/schedule.jsonl")]
    assert schedules == [(tmp_path / "planned.jsonl").read_text()] * 2

    original = runs[1].directory
    assert main(["replay", str(original), "--out", "again"]) == 0
    (again,) = tmp_path.glob("again/*/*")
    assert (again / "history/node-1.jsonl").read_text() == (original / "history/node-1.jsonl").read_text()


def test_the_variants_timeout_replaces_those_of_vary():
    vary = "vary.session = { short.cluster.session_timeout_ms = 500, long.cluster.session_timeout_ms = 2000 }"
    longer = with_longer_timeout(RunSpec(campaign=CLUSTER + KILL + vary, backend="sim"))
    assert {replace(longer, seed=seed).load_campaign().cluster.session_timeout_ms for seed in range(6)} == {3000}


@pytest.mark.jvm
def test_a_service_gets_the_timeout_through_its_placeholder():
    longer = with_longer_timeout(RunSpec(campaign=SERVICE + KILL + "cluster.session_timeout_ms = 4000"))
    assert longer.load_campaign().cluster.session_timeout_ms == 3000
    with pytest.raises(UsageError, match="requests its own session timeout"):
        with_longer_timeout(RunSpec(campaign=SERVICE.replace(" {session_timeout_ms}", "") + KILL))


@pytest.mark.parametrize(
    ("key", "value", "message"),
    [
        ("config.zookeeper.session.timeout.ms", 3000, "use the key session_timeout_ms"),
        ("config.session_timeout_ms", 3000, "use the key session_timeout_ms"),
        ("cluster.session_timeout_ms", 3000, "use the key session_timeout_ms"),
        ("config.log.dirs", "a,b", "a variant cannot change `log_dirs`"),
        ("config.broker.rack", "a", "a variant cannot change `racks`"),
        ("log_dirs", 2, "a variant cannot change `log_dirs`"),
        ("session_timeout_ms", "3s", "is not an integer"),
        ("session_timeout_ms", None, "is not an integer"),
        ("session_timeout_ms", 0, "less than 1 ms"),
    ],
)
def test_an_error_says_what_a_variant_accepts(key, value, message):
    with pytest.raises(UsageError, match=message) as raised:
        compared(CLUSTER + KILL, {key: value})
    assert raised.value.where == "variant B"
