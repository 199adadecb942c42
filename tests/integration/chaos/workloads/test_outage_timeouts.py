"""How a producer's timeouts and a fault's real length shape an outage, and what a run says about them."""

import json
import re
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.toml_writer import with_defaults
from kcontroller_chaos.runner.run import cluster_settings
from kcontroller_chaos.runner.short_timeouts import short_timeout_notes
from kcontroller_chaos.search import InProcessExecutor, RunSpec
from pytest_kcontroller.errors import UsageError
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

MANUAL = Path(__file__).parents[4] / "docs/1-manual/6-campaigns.md"
CLUSTER = """
[campaign]
name = "timeouts"
duration_s = 4
[cluster]
session_timeout_ms = 18000
[[topics]]
name = "orders"
replicas = [[1, 2, 0]]
config = { "min.insync.replicas" = 3 }
"""
STORED = "reached the log, but their sends ran into the producer's timeout"


def table(header, **keys):
    return f"{header}\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items())


def producer(**keys):
    return table("[[workload]]", kind="produce", idempotent=True, rate=2, ready_s=30, **keys)


def fault(kind, **keys):
    return table("[[faults]]", kind=kind, **{"target": "node:1", "at_s": 1} | keys)


def spec_of(*tables, **limits):
    return RunSpec(campaign="".join([CLUSTER, *tables, table("[thresholds]", **limits)]), backend="sim", keep=False)


def run(*tables, **limits):
    (summary,) = InProcessExecutor().run([spec_of(*tables, **limits)])
    return summary


def notes_on_faults(summary):
    return [note for note in summary.notes if not note.startswith("outages are measured with")]


def seen(summary, limit="max_longest_outage_s"):
    (entry,) = [entry for entry in summary.invariants if entry["name"] == limit]
    assert entry["verdict"] == "violated"
    return entry["seen"]


def workload_of(spec):
    return spec.load_campaign().client_workloads[0].workload


def test_a_failover_ends_the_outage_of_the_manuals_gate(tmp_path):
    text = MANUAL.read_text().partition('title="gate.toml"\n')[2].partition("```")[0]

    (summary,) = InProcessExecutor().run([RunSpec(campaign=text, backend="sim", out=tmp_path)])

    assert summary.verdict == "held"
    assert summary.notes == []
    outages = summary.details["outages"]
    assert (outages["request_timeouts_s"], outages["session_timeout_s"]) == ([30], 18)
    (pause,) = summary.details["faults"]
    (outage,) = outages["longest"]
    assert 30e6 <= outage["outage_us"] < 31e6
    steps = map(json.loads, (summary.directory / "operations.jsonl").read_text().splitlines())
    resumed = next(step for step in steps if step["type"] == "ok" and step["t_us"] > outage["from_us"])
    assert resumed["t_us"] < pause["healed_us"]
    assert resumed["node"] != pause["node"]


@pytest.mark.parametrize(("keys", "resends"), [({"request_timeout_s": 5}, 0), ({"timeout_s": 10}, 1)])
def test_only_with_request_timeout_s_the_leader_gets_the_whole_timeout(tmp_path, keys, resends):
    """Both producers wait 5 s. The leader waits 4 s of them or all 5 s for a follower that is paused for 4.9 s."""
    text = spec_of(producer(**keys), fault("pause", target="node:2", duration_s=4.9)).campaign

    (summary,) = InProcessExecutor().run([RunSpec(campaign=text, backend="sim", out=tmp_path)])

    steps = map(json.loads, (summary.directory / "operations.jsonl").read_text().splitlines())
    assert sum(step.get("resends", 0) for step in steps) == resends
    assert summary.details["outages"]["request_timeouts_s"] == [5]


@pytest.mark.parametrize(
    ("keys", "timeout_s"),
    [
        ({}, 4),
        ({"request_timeout_s": 30}, 120),
        ({"request_timeout_s": 200}, 200),
        ({"request_timeout_s": 2, "timeout_s": 4}, 4),
    ],
)
def test_the_default_of_timeout_s_follows_the_request_timeout_and_survives_shrinking(keys, timeout_s):
    spec = spec_of(producer(**keys))
    campaign = spec.load_campaign()
    stated = with_defaults(campaign, cluster_settings(campaign, spec), apache=False)

    assert workload_of(spec).timeout_s == timeout_s
    assert workload_of(RunSpec(campaign=stated)) == workload_of(spec)


def test_a_request_timeout_above_timeout_s_is_rejected():
    with pytest.raises(UsageError, match="a request cannot have 30 s if the whole send has 1 s"):
        spec_of(producer(request_timeout_s=30, timeout_s=1)).load_campaign()


@pytest.mark.parametrize(("keys", "timeout_s"), [({"timeout_s": 1}, 1.5), ({"request_timeout_s": 30}, 30)])
def test_the_timeout_scale_leaves_a_clients_own_timeout_alone(monkeypatch, keys, timeout_s):
    monkeypatch.setenv("KC_TIMEOUT_SCALE", "3")

    assert workload_of(spec_of(producer(**keys))).effective_request_timeout_s() == timeout_s


def test_a_violation_names_the_writes_that_timed_out_but_were_stored():
    limits = {"max_longest_outage_s": 2, "max_client_unavailable_s": 2}

    follower_paused = run(producer(timeout_s=1), fault("pause", target="node:2", duration_s=5), **limits)
    leader_killed = run(producer(timeout_s=1), fault("kill", duration_s=5), **limits)

    for limit in limits:
        assert STORED in seen(follower_paused, limit)
        assert "reached the log" not in seen(leader_killed, limit)


def test_a_cut_that_outlasts_its_duration_says_so():
    summary = run(
        producer(timeout_s=1), fault("partition", mode="all", duration_s=1, probe=False), max_longest_outage_s=5
    )

    (cut,) = summary.details["faults"]
    length = f"fault-0 (partition:all) lasted {(cut['healed_us'] - cut['applied_us']) / 1e6:.1f} s"
    assert f"{length}, although its `duration_s` is 1 s" in seen(summary)
    (note,) = notes_on_faults(summary)
    assert note.startswith(length)


def test_an_overrun_gets_no_note_without_a_producer():
    assert run(fault("partition", mode="all", duration_s=1, probe=False)).notes == []


def test_a_violation_omits_the_overrun_of_another_fault():
    cut = fault("partition", mode="zookeeper", target="node:0", duration_s=1, id="cut", probe=False)
    pause = table("[[faults]]", kind="pause", target="node:1", when="converged:cut", after_ms=2000, duration_s=4)

    summary = run(producer(timeout_s=1), cut, pause, max_longest_outage_s=2)

    assert "duration_s" not in seen(summary)
    assert [note.split()[0] for note in notes_on_faults(summary)] == ["cut"]


@pytest.mark.parametrize("mode", ["all", exhaustive("zookeeper")])
def test_a_listed_cut_ends_on_time(mode):
    summary = run(producer(timeout_s=1), fault("partition", mode=mode, duration_s=1), max_longest_outage_s=2)

    (cut,) = summary.details["faults"]
    assert cut["healed_us"] - cut["applied_us"] < 1.1e6
    assert (summary.verdict, notes_on_faults(summary)) == ("held", [])


def test_a_probe_notices_a_cut_that_was_not_made():
    spec = spec_of(fault("partition", mode="zookeeper", duration_s=1))

    (summary,) = InProcessExecutor().run(
        [RunSpec(campaign=spec.campaign, backend="sim", keep=False, noop_fault="partition")]
    )

    assert summary.parts["observed"]["verdict"] == "environment"


@pytest.mark.parametrize(
    ("stop", "limits", "is_noted"),
    [
        (fault("restart"), {"max_longest_outage_s": 2}, True),
        (fault("graceful_stop"), {"max_client_unavailable_s": 2}, True),
        (fault("restart"), {}, False),
        (fault("graceful_stop", duration_s=0.5), {"max_longest_outage_s": 2}, False),
    ],
    ids=["restart", "stop without a duration", "no limit", "stop with a duration"],
)
def test_a_simulated_restart_says_that_it_takes_no_time(stop, limits, is_noted):
    summary = run(producer(timeout_s=1), stop, **limits)

    assert summary.verdict == "held"
    assert ["`graceful_stop` with a `duration_s`" in note for note in notes_on_faults(summary)] == [True] * is_noted


def run_failover(*tables, **limits):
    """Runs on four nodes whose sessions expire within a second, and whose partition needs only one replica."""
    text = spec_of(*tables, **limits).campaign.replace(
        "duration_s = 4\n[cluster]", "duration_s = 5\n[cluster]\nnodes = 4"
    )
    text = text.replace("= 18000", "= 1000").replace('replicas" = 3', 'replicas" = 1')
    (summary,) = InProcessExecutor().run([RunSpec(campaign=text, backend="sim", keep=False)])
    return summary


@pytest.mark.parametrize(("paused", "outage_s"), [([3], 1), exhaustive([2, 3], 3)])
def test_a_silent_bystander_costs_a_second_and_the_next_one_two(paused, outage_s):
    pauses = [fault("pause", target=f"node:{node}", at_s=0, duration_s=8) for node in paused]
    stop = fault("graceful_stop", at_s=3, duration_s=4)

    summary = run_failover(producer(request_timeout_s=30), *pauses, stop)

    assert int(summary.details["figures"]["longest_outage_s"]) == outage_s


VARIANT = pytest.mark.exhaustive
LIMIT = {"max_longest_outage_s": 20}
CUT = fault("partition", mode="zookeeper", duration_s=6)
EXPIRY = fault("session_expiry", mode="natural", duration_s=6)


@pytest.mark.parametrize(
    ("faults", "limits", "period"),
    [
        pytest.param([CUT], LIMIT, "for 6 s during fault-0 (partition:zookeeper);", id="cut"),
        pytest.param(
            [EXPIRY],
            {"max_client_unavailable_s": 20},
            "for 6 s during fault-0 (session_",
            id="long expiry",
            marks=VARIANT,
        ),
        pytest.param(
            [EXPIRY, fault("partition", mode="client", duration_s=3)], LIMIT, "for 3 s", id="partly", marks=VARIANT
        ),
        pytest.param([CUT], {}, None, id="no limit"),
        pytest.param([fault("partition", mode="zookeeper", target="node:2", duration_s=6)], LIMIT, None, id="follower"),
        pytest.param([fault("partition", mode="all", duration_s=0.3)], LIMIT, None, id="session survives"),
        pytest.param([fault("session_expiry", mode="natural", duration_s=0)], LIMIT, None, id="expiry"),
        pytest.param(
            [fault("session_expiry", mode="server", duration_s=3)], LIMIT, None, id="closed session", marks=VARIANT
        ),
        pytest.param([EXPIRY, fault("partition", mode="client", duration_s=7)], LIMIT, None, id="cut from clients"),
        pytest.param([fault("pause", duration_s=3)], LIMIT, None, id="paused"),
        pytest.param([fault("kill", duration_s=3)], LIMIT, None, id="killed", marks=VARIANT),
    ],
)
def test_a_replaced_leader_that_clients_can_reach_gets_a_note(faults, limits, period):
    summary = run_failover(producer(timeout_s=1), *faults, **limits)

    assert summary.verdict == "held"
    notes = [note for note in summary.notes if "`metadata.max.age.ms`" in note]
    assert [f"stayed reachable for clients {period}" in note for note in notes] == ([True] if period else [])


@pytest.mark.parametrize(
    ("session", "keys", "limits", "named"),
    [
        ("", {}, LIMIT, []),
        ("", {"request_timeout_s": 2}, {"max_client_unavailable_s": 1}, ["request timeout of 2 s"]),
        ("session_timeout_ms = 3000", {}, LIMIT, ["session timeout of 3 s"]),
        ("session_timeout_ms = 3000", {"timeout_s": 10}, LIMIT, ["request timeout of 5 s", "session timeout of 3 s"]),
        ("session_timeout_ms = 30000", {"timeout_s": 60}, LIMIT, []),
        ("[vary.timeout.only]\ncluster.session_timeout_ms = 3000", {}, LIMIT, ["session timeout of 3 s"]),
        ("", {}, {"max_records_lost": 0}, []),
    ],
)
def test_a_gate_names_the_timeouts_that_are_shorter_than_kafkas(session, keys, limits, named):
    text = spec_of(producer(**keys), **limits).campaign.replace("session_timeout_ms = 18000", session)

    notes = short_timeout_notes(RunSpec(campaign=text).load_campaign().for_seed(1), simulated=True, kraft=False)

    assert re.findall(r"\w+ timeout of \d+ s", "".join(notes)) == named


def test_a_run_holds_with_the_note_on_short_timeouts(monkeypatch):
    monkeypatch.setenv("KC_TIMEOUT_SCALE", "3")  # a simulation ignores it, so the note must too

    summary = run(producer(timeout_s=4), fault("pause", duration_s=0.2), **LIMIT)

    assert summary.verdict == "held"
    assert summary.notes == ["outages are measured with a request timeout of 2 s (Kafka: 30 s)"]


@pytest.mark.parametrize(("session", "is_named"), [("", True), ("session_timeout_ms = 20000", False)])
def test_a_gate_that_is_violated_with_the_default_timeouts_names_their_keys(session, is_named):
    text = spec_of(producer(), fault("pause", duration_s=2), max_longest_outage_s=1).campaign
    spec = RunSpec(campaign=text.replace("session_timeout_ms = 18000", session), backend="sim", keep=False)

    (summary,) = InProcessExecutor().run([spec])

    assert summary.verdict == "violated"
    assert any("set `session_timeout_ms`" in note for note in summary.notes) == is_named


def test_a_short_pause_beside_a_stale_broker_is_a_short_outage():
    """Node 2 still names the stopped leader, so the producer must soon ask the paused node again."""
    cluster = CLUSTER.replace("duration_s = 4", "duration_s = 40").replace('"min.insync.replicas" = 3', "")
    tables = (
        producer(request_timeout_s=30),
        fault("partition", mode="zookeeper", target="node:2", duration_s=38),
        fault("graceful_stop", id="stop", at_s=25, duration_s=14),
        table("[[faults]]", kind="pause", target="node:0", when="observed:stop", duration_s=3),
        table("[thresholds]", max_longest_outage_s=6),
    )
    spec = RunSpec(campaign="".join([cluster, *tables]), backend="sim", keep=False)

    (summary,) = InProcessExecutor().run([spec])

    assert summary.verdict == "held"
