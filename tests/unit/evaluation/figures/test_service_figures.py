"""Failovers, client writes and respawns of small histories, against the definitions in docs/4-internals/figures.md."""

import pytest

from kcontroller_chaos.evaluation.limits import ClientLimit
from kcontroller_chaos.evaluation.respawns import respawns
from kcontroller_chaos.evaluation.timeline import timeline
from kcontroller_chaos.search import RunSpec, compare, describe
from kcontroller_chaos.search.compared_variants import variant_spec
from kcontroller_chaos.search.executor import Executor
from pytest_kcontroller.errors import UsageError
from tests.tools.histories.service_runs import CAMPAIGN, Service, limit, summary
from tests.tools.required import needs_linux


def outcomes(verdicts):
    return [(one["kind"], one["outcome"], one["elapsed_us"] / 1e6) for one in verdicts["failovers"]]


def test_a_failover_lasts_from_the_fault_until_the_next_owner():
    service = Service().fault(2, 9, "kill", node=0).loses(4, 0).owns(4.5, 1)
    verdicts = service.verdicts(max_failover_ms=2500)
    assert outcomes(verdicts) == [("kill", "replaced", 2.5)]
    assert verdicts["figures"]["failover_ms"] == 2500
    assert verdicts["overall"] == limit(verdicts, "max_failover_ms")["verdict"] == "held"
    assert describe.summary_line(summary(verdicts)).endswith(", failover in 2.5 s")
    lines = describe.detail_lines(summary(verdicts), verbose=True)
    assert "kill-2 (kill): /leader passed from node 0 to node 1 after 2.500 s" in lines
    assert [span["node"] for span in timeline(service.history(), verdicts)["owners"]] == [0, 1]
    exceeded = limit(service.verdicts(max_failover_ms=2499), "max_failover_ms")
    assert exceeded["seen"] == "the failover of /leader after kill-2 (kill) took 2500 ms; the limit is 2499 ms"


def test_an_ownership_invariant_names_the_znode_too():
    service = Service().fault(2, 9, "kill", node=0, target="node:0").loses(4, 0).owns(5, 1)
    assert outcomes(service.verdicts()) == []
    assert outcomes(service.verdicts([{"kind": "one_owner", "path": "/leader"}])) == [("kill", "replaced", 3)]


def test_a_fault_is_not_blamed_for_a_loss_that_it_did_not_cause():
    service = Service().fault(1, 15, "latency", node=0).fault(2, 3, "pause", node=1)
    service.fault(8, 10, "kill", node=0).loses(9, 0).owns(9, 1)
    verdicts = service.fault(11, 11.5, "pause", node=1).loses(18, 1).owns(19, 0).verdicts()
    assert outcomes(verdicts) == [("latency", "kept", 14), ("kill", "replaced", 1), ("pause", "kept", 0.5)]
    assert verdicts["figures"]["failover_ms"] == 1000


def test_a_session_may_expire_after_the_healing_and_the_same_node_may_win():
    verdicts = Service().fault(2, 2.5, "kill", node=0).loses(3.5, 0).owns(4, 0).verdicts()
    assert outcomes(verdicts) == [("kill", "regained", 2)]


def test_a_failover_that_ends_while_the_fault_is_applied_counts_from_the_request():
    verdicts = Service().fault(2, 5, "graceful_stop", node=0, takes_s=1).loses(2.25, 0).owns(2.5, 1).verdicts()
    assert outcomes(verdicts) == [("graceful_stop", "replaced", 0.5)]


@pytest.mark.parametrize("session_ends", [True, False])
def test_an_unfinished_failover_passes_no_limit(session_ends):
    service = Service().fault(2, 3, "kill", node=0).loses(3, 0).owns(3, 1).fault(15, 19, "kill", node=1)
    service.loses(16, 1) if session_ends else service.exits(15.1, 1, -9, respawned=False)
    verdicts = service.verdicts(max_failover_ms=6000)
    assert (verdicts["figures"]["failover_ms"], verdicts["overall"]) == (None, "unknown")
    assert describe.summary_line(summary(verdicts)).endswith("failover unfinished after 5.0 s (worst of 2)")
    assert service.verdicts(max_failover_ms=4000)["overall"] == "violated"


def test_respawns_are_reported_and_limited():
    service = Service().fault(2, 3, "pause", node=1).exits(1, 0, 1).exits(3.5, 1, 7).exits(9, 0, 1).exits(12, 0, -11)
    verdicts = service.exits(19, 1, -9, respawned=False).verdicts(max_respawns=3, max_unexplained_respawns=3)
    assert [one["fault"] for one in verdicts["respawns"]] == [None, "pause-2", None, None]
    assert describe.detail_lines(summary(verdicts))[:2] == [
        "node 0 exited by itself and was restarted 3 times (2 times with status 1, once with status -11); "
        "no fault explains 3 of the exits, the first at 1.000 s",
        "node 1 exited by itself and was restarted once (exit status 7); explained by pause-2",
    ]
    assert limit(verdicts, "max_respawns")["verdict"] == "violated"
    assert limit(verdicts, "max_unexplained_respawns")["verdict"] == "held"


@pytest.mark.parametrize(("command", "fault"), [("serve", None), ("serve {peers}", "pause-2")])
def test_a_fault_on_another_node_explains_an_exit_only_between_peers(command, fault):
    history = Service().fault(2, 5, "pause", node=1).exits(3, 0, 1).history()
    assert [one["fault"] for one in respawns(history, {"command": command.split()})] == [fault]


def test_a_later_harmless_fault_does_not_shorten_a_failover():
    service = Service().fault(2, 9, "pause", node=0).fault(3, 9, "latency", node=0).loses(4, 0).owns(5, 1)
    assert outcomes(service.verdicts())[0] == ("pause", "replaced", 3)


def writing(*times_s):
    service = Service().fault(8, 12, "pause", node=2)
    for at_s in times_s:
        service.write(at_s, 0, "ok")
    return service


@pytest.mark.parametrize("times_s", [range(1, 7), range(1, 10), [*range(1, 8), *range(13, 19)], range(13, 19)])
def test_unavailability_is_unknown_if_no_client_observed_a_fault(times_s):
    verdicts = writing(*times_s).verdicts(max_client_unavailable_s=1)
    assert (verdicts["figures"]["client_unavailable_s"], verdicts["overall"]) == (None, "unknown")
    assert "so none observed fault pause-8" in verdicts["notes"][0]


@pytest.mark.parametrize("times_s", [range(1, 12), range(1, 19, 3)])
def test_a_slow_client_observes_a_fault(times_s):
    assert writing(*times_s).verdicts()["figures"]["client_unavailable_s"] == 0


def test_an_observed_outage_exceeds_its_limit_although_another_fault_was_not_observed():
    service = writing().write(1, 0, "ok", takes_s=2)
    assert service.verdicts(max_client_unavailable_s=1)["overall"] == "violated"


def test_anomalies_are_shown_with_an_example_and_can_be_limited():
    service = Service().write(1, 0, "ok").write(2, 0, "fail").final_read([0, 0, 1, "x"])
    verdicts = service.verdicts(max_writes_lost=0)
    assert verdicts["overall"] == "held"
    assert "1 duplicated, 1 read but never written, 1 failed but stored" in describe.summary_line(summary(verdicts))
    assert describe.detail_lines(summary(verdicts)) == [
        "duplicated values: 1; the final read has 2 copies of 0",
        'values never written: 1; the final read has "x", which was never written',
        "failed writes stored: 1; the final read has 1, whose write ended in `fail`",
    ]
    for name in ("max_values_duplicated", "max_values_never_written", "max_failed_writes_stored"):
        for maximum, verdict in ((0, "violated"), (1, "held")):
            entry = limit(service.verdicts(**{name: maximum}), name)
            assert entry["verdict"] == verdict
            assert ClientLimit(name, maximum).evaluate(service.history()).items() <= entry.items()
    assert limit(service.verdicts(max_stale_reads=0), "max_stale_reads")["verdict"] == "unknown"


@pytest.mark.parametrize(("name", "maximum"), [("max_respawns", 0), ("max_stale_reads", -1), ("max_stale_reads", "0")])
def test_an_invalid_limit_of_a_test_is_rejected(name, maximum):
    with pytest.raises(UsageError, match=name):
        ClientLimit(name, maximum)


def test_refusals_by_replicas_and_idle_clients_are_no_outage():
    service = Service()
    for at_s in (1, 3, 5):
        service.write(at_s, 0, "ok").write(at_s + 0.1, 1, "fail").write(at_s + 0.2, 2, "info", takes_s=1)
    verdicts = service.verdicts()
    assert verdicts["figures"]["client_unavailable_s"] == 0
    spans = timeline(service.history(), verdicts)["clients"]
    assert (sum(one["ok"] for one in spans), sum(one["errors"] for one in spans)) == (3, 0)


def test_an_outage_lasts_until_any_node_acknowledges_or_the_clients_stop():
    service = Service().write(1, 0, "ok").write(2, 0, "info", takes_s=5).write(2.5, 1, "fail").write(3.99, 1, "ok")
    service.write(8, 1, "fail").write(8.99, 1, "fail")
    assert service.verdicts()["figures"]["client_unavailable_s"] == pytest.approx(2 + 1)
    assert service.verdicts(max_client_unavailable_s=2)["overall"] == "violated"


def test_lost_writes_are_unknown_without_a_final_read():
    service = Service().write(1, 0, "ok").write(2, 0, "ok").write(3, 0, "info")
    assert service.verdicts(max_writes_lost=0)["overall"] == "unknown"
    verdicts = service.final_read([0]).verdicts(max_writes_lost=0)
    assert limit(verdicts, "max_writes_lost")["seen"] == "writes_lost is 1; the limit is 0"
    assert describe.summary_line(summary(verdicts)).endswith("2 writes acknowledged, 1 lost, unavailable for 0.0 s")


def test_a_limit_for_a_service_is_rejected_without_one():
    with pytest.raises(UsageError, match=r"without \[system\] cannot measure"):
        RunSpec(campaign='[campaign]\nname = "c"\nduration_s = 5\n[thresholds]\nmax_failover_ms = 0\n').check()


@needs_linux("a user's service")
def test_a_variant_changes_the_system():
    spec = RunSpec(campaign=CAMPAIGN)
    changed = variant_spec(spec, spec.load_campaign(), {"env.FAST": True, "system.respawn": False}, "variant B")
    program = changed.load_campaign().program
    assert (dict(program.env), program.respawn) == ({"ZK": "{zk}", "FAST": "true"}, False)
    for invalid in ({"config.x": 1}, {"system.comand": "x"}, {"system.ready": None}, {"system.env": 1, "env.A": 1}):
        with pytest.raises(UsageError, match="variant B"):
            variant_spec(spec, spec.load_campaign(), invalid, "variant B")


@needs_linux("a user's service")
def test_a_comparison_reports_failovers_that_finish_in_neither_variant():
    class Built(Executor):
        def run(self, specs):
            for spec in specs:
                service = Service().fault(2, 9, "kill", node=0).loses(3, 0)
                if spec.seed == 1:
                    service.owns(4 if "FAST" in spec.campaign else 6, 1)
                yield summary(service.verdicts(max_respawns=0), spec)

    result = compare(RunSpec(campaign=CAMPAIGN), {}, {"env.FAST": "1"}, [1, 2], executor=Built())
    assert {one.name: one.difference for one in result.figures} == {
        "failover_ms": -2000, "respawns": 0, "unexplained_respawns": 0,
    }  # fmt: skip
    assert sum("A failover never finished in 1 of the runs" in note for note in result.notes) == 2


def slow_successor(**thresholds):
    service = Service().claims(0.1, 0).fault(2, 15, "kill", node=0).loses(4, 0).owns(4.5, 1).claims(12, 1)
    return service.verdicts(**thresholds)


def test_the_output_shows_when_the_successor_leads():
    verdicts = slow_successor()
    assert verdicts["figures"]["failover_ms"] == 2500
    assert describe.summary_line(summary(verdicts)).endswith(", failover in 2.5 s, successor leads after 10.0 s")
    line = "kill-2 (kill): /leader passed from node 0 to node 1 after 2.500 s; the claim came after 10.000 s"
    assert line in describe.detail_lines(summary(verdicts), verbose=True)


@pytest.mark.parametrize(
    ("limit_ms", "overall", "noted"),
    [(2499, "violated", False), (2500, "held", True), (9999, "held", True), (10_000, "held", False)],
)
def test_a_limit_that_only_the_claim_exceeds_has_a_note(limit_ms, overall, noted):
    verdicts = slow_successor(max_failover_ms=limit_ms)
    note = "not checked by max_failover_ms: the time until node 1 claimed /leader, 10.000 s after kill-2 (kill)"
    assert verdicts["overall"] == overall
    assert any(text.startswith(note) for text in verdicts["notes"]) is noted


def test_the_output_shows_the_excused_time():
    service = Service().exits(4, 0, 1).loses(5, 0).owns(7, 1)
    service.fault(2, 6, "pause", node=1).fault(3, 6, "pause", node=2)
    verdicts = service.verdicts([{"kind": "one_owner", "path": "/leader"}])
    assert describe.summary_line(summary(verdicts)).endswith(", failover in 3.0 s, 2.0 s of it excused")
    lines = describe.detail_lines(summary(verdicts), verbose=True)
    assert any(line.endswith("after 3.000 s, of which 2.000 s are excused") for line in lines)
