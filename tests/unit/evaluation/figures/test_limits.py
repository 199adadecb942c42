"""The upper limits of `[thresholds]`."""

from dataclasses import replace

import pytest

from kcontroller_chaos import backends
from kcontroller_chaos.evaluation.explain import failure_reason
from kcontroller_chaos.evaluation.figures import unmeasured
from kcontroller_chaos.evaluation.limits import Measurements, check_limits
from kcontroller_chaos.evaluation.verdict import evaluate_history, evaluate_run
from kcontroller_chaos.history.read import build_history, read_history
from kcontroller_chaos.search import InProcessExecutor, RunSpec
from kcontroller_chaos.search.replaying import StoredRun
from kcontroller_chaos.search.shrinking import Shrink
from pytest_kcontroller.errors import NotOnThisBackend, UsageError
from tests.tools.histories.cluster_zxids import engine

CAMPAIGN = """
[campaign]
name = "c"
duration_s = 8
[cluster]
session_timeout_ms = 1000
[[topics]]
name = "t"
partitions = 6
replication_factor = 3
[[faults]]
id = "crash"
kind = "kill"
target = "controller"
at_s = 1
duration_s = 2
[[faults]]
kind = "latency"
target = "node:1"
at_s = 5
duration_s = 1
[thresholds]
"""
RECOVERY, LEADERLESS = "max_recovery_ms", "max_leaderless_partition_s"
EXPECTED = f'[[expected]]\ninvariant = "{RECOVERY}"\nreason = "slow"\nuntil = 2999-01-01\n'


def spec(limits, **options):
    return RunSpec(campaign=CAMPAIGN + limits, **{"backend": "sim", "keep": False, **options})


def run(one):
    (summary,) = InProcessExecutor().run([one])
    return summary


def limits_of(summary):
    return {entry["name"]: entry for entry in summary.invariants if entry["name"].startswith("max_")}


@pytest.fixture(scope="module")
def exceeded(tmp_path_factory):
    return run(spec(f"{RECOVERY} = 0.5\n{LEADERLESS} = 1\n", keep=True, out=tmp_path_factory.mktemp("runs")))


def test_a_limit_exists_only_if_set_and_holds_up_to_its_value():
    unlimited = run(spec(""))
    assert not limits_of(unlimited)
    figures = unlimited.details["figures"]
    limited = run(spec("".join(f"{name} = {figures[name.removeprefix('max_')]}\n" for name in (RECOVERY, LEADERLESS))))
    assert [entry["verdict"] for entry in limits_of(limited).values()] == ["held", "held"]


def test_the_witness_has_the_fault_or_figure_the_value_and_the_limit(exceeded):
    assert (exceeded.exit_code, exceeded.violated) == (1, (LEADERLESS, RECOVERY))
    figures, (crash, _) = exceeded.details["figures"], exceeded.details["recovery"]
    recovery, leaderless = (limits_of(exceeded)[name] for name in (RECOVERY, LEADERLESS))
    value = figures["recovery_ms"]
    assert recovery["witness"] == {"fault": "crash", "value": value, "limit": 0.5, "t_us": crash["effect_us"]}
    assert recovery["seen"] == f"the election after crash (kill) took {value:g} ms; the limit is 0.5 ms"
    assert f"is {figures['leaderless_partition_s']} s; the limit is 1 s" in failure_reason(exceeded.details)
    # The killed broker led two partitions, so the limit was reached after about half a second.
    assert leaderless["began_us"] == pytest.approx(exceeded.details["faults"][0]["applied_us"] + 500_000, abs=20_000)


def test_the_time_without_a_leader_names_the_share_of_topic_creation(exceeded):
    calm = run(spec("", noop_fault="kill"))
    creation_s = calm.details["figures"]["leaderless_partition_s"]
    assert f"includes {creation_s:.3f} s from the creation of partitions" in limits_of(exceeded)[LEADERLESS]["seen"]


@pytest.mark.slow
def test_a_check_a_replay_and_a_shrunk_campaign_keep_the_limits(exceeded, tmp_path):
    assert evaluate_run(exceeded.directory)["invariants"] == exceeded.invariants
    stored = StoredRun.load(exceeded.directory, out=tmp_path)
    assert run(replace(stored.spec, campaign=CAMPAIGN)).violated == exceeded.violated
    shrink, executor = Shrink(stored), InProcessExecutor()
    shrink.minimize(executor)
    shrink.export(executor)
    assert [action["id"] for action in shrink.schedule.actions] == ["crash"]
    assert f"{RECOVERY} = 0.5" in shrink.exported.campaign


def test_an_overloaded_host_is_not_a_violation(exceeded):
    events = read_history(exceeded.directory / "history").events
    history = build_history([*events, engine("host.overload", session="0x9")])
    assert evaluate_history(history, run={"thresholds": {RECOVERY: 0.5}})["overall"] == "environment"


def test_expected_can_name_a_limit_that_is_set():
    summary = run(spec(f"{RECOVERY} = 0.5\n{EXPECTED}"))
    assert (summary.violated, summary.exit_code) == ((RECOVERY,), 0)
    with pytest.raises(UsageError, match=f"{RECOVERY} is not set"):
        spec(EXPECTED).check()


def test_a_limit_without_elections_is_never_exercised_and_noted():
    text = CAMPAIGN.replace('"kill"', '"latency"') + f"{RECOVERY} = 1\n"
    summary = run(replace(spec(""), campaign=text))
    unmeasured_outages, unexercised = summary.notes
    assert unmeasured_outages.startswith(f"outages were not measured: {RECOVERY} counts only elections")
    assert unexercised == f"never exercised: {RECOVERY} (no fault caused an election)"


def recovery(name, recovered, published_ms):
    times = {"effect_us": 0, "controller_us": None, "published_us": published_ms * 1000, "answered_us": None}
    return {"fault": name, "kind": "kill", "mode": None, "recovered": recovered, **times}


@pytest.mark.parametrize(
    ("entries", "verdict", "seen"),
    [
        ([recovery("a", "no", 1), recovery("b", "yes", 11)], "violated", "after b (kill) took 11 ms"),
        ([recovery("a", "no", 11), recovery("b", "yes", 1)], "violated", "after a (kill) took at least 11 ms"),
        ([recovery("a", "no", 1), recovery("b", "yes", 1)], "unknown", "after a (kill) was not seen"),
    ],
)
def test_a_recovery_without_an_end_neither_holds_nor_hides_another(entries, verdict, seen):
    measured = Measurements(build_history([engine("run.started")]), unmeasured(), entries)
    (entry,) = check_limits({"thresholds": {RECOVERY: 10}}, measured)
    assert (entry["verdict"], seen in entry["seen"]) == (verdict, True)


@pytest.mark.parametrize("value", ["-1", "nan", "inf", '"5"', "true"])
def test_invalid_values_are_rejected(value):
    with pytest.raises(UsageError, match=f"`thresholds.{RECOVERY}`"):
        spec(f"{RECOVERY} = {value}\n").check()


def test_limits_that_cannot_be_measured_are_rejected_before_the_run():
    on_kafka = spec(f"{RECOVERY} = 1\n", backend="kafka", keep=True)
    assert "kafka" not in [each.name for each in backends.supporting(on_kafka.load_campaign())]
    assert "kafka" in [each.name for each in backends.supporting(spec(f"{LEADERLESS} = 1\n").load_campaign())]
    system = f'[campaign]\nname = "c"\nduration_s = 5\n[system]\ncommand = "true"\n[thresholds]\n{LEADERLESS} = 1\n'
    with pytest.raises(UsageError, match=r"\[system\] cannot measure"):
        RunSpec(campaign=system).check()
    with pytest.raises(NotOnThisBackend, match="backend 'kafka' cannot measure"):
        on_kafka.check()
