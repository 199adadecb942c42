"""The record invariants and figures, on small histories of one partition with the replicas 1, 2 and 3."""

from collections.abc import Iterator
from typing import Any

import pytest

from kcontroller_chaos.analysis.clients.analysis import analyse
from kcontroller_chaos.analysis.clients.records.availability import MAX_BUCKETS
from kcontroller_chaos.evaluation.timeline import timeline
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.read import History
from tests.tools.histories.cluster_zxids import GOOD, engine, made
from tests.tools.histories.record_runs import (
    DUPLICATES,
    HIGH_WATERMARK,
    INVARIANTS,
    ORDER,
    ORIGIN,
    REPLICAS,
    SURVIVE,
    VALUES,
    Entry,
    Run,
)


@pytest.fixture
def run() -> Run:
    return Run()


def test_a_clean_run_exercises_every_invariant(run: Run):
    run.fault("pause", 3)
    run.state(1, [1, 2], bump=0)
    run.produce("b", 1)
    run.fault("pause", 3, "healed")
    run.state(2, [2])
    run.produce("c", 2, outcome="info")
    run.produce("d", 3, outcome="fail")
    run.read(0, (0, "a"), (0, "b"))
    assert len(run.end((0, "a"), (0, "b"), (1, "c")).having("held")) == 7
    assert run.verdicts()["records"] == {
        "produced": 4, "acknowledged": 2, "failed": 1, "unknown": 1, "acknowledged_during_faults": 1, "consumed": 2,
        "lost": 0, "lost_by_cause": {}, "rewritten": 0, "rewritten_by_cause": {}, "diverged_by_cause": {},
        "duplicates": 0, "isr_shrinks": 1, "client_unavailable_s": 1.001,
    }  # fmt: skip


@pytest.mark.parametrize("steps", [[], [{"f": "my-own", "type": "invoke"}]])
def test_a_run_without_a_data_workload_lists_nothing_about_records(steps: list[dict[str, Any]]):
    history = History(GOOD, operation_source=steps)
    verdicts = evaluate_history(history)
    assert {one["name"] for one in verdicts["invariants"]}.isdisjoint(one.name for one in INVARIANTS)
    assert "records" not in verdicts
    assert "clients" not in timeline(history, verdicts)
    assert verdicts["figures"]["records_lost"] is verdicts["figures"]["client_unavailable_s"] is None


def test_loss_in_a_clean_election_is_a_violation(run: Run):
    run.produce("b", 1)
    acknowledged_us = run.steps[-1]["t_us"]
    run.state(2, [2, 3])
    run.produce("c", 1)
    (entry,) = run.end((0, "a"), (1, "c")).having("violated").values()
    assert entry["seen"] == (
        "t-0: broker 1 acknowledged 'b' at offset 1 with acks=all, but the final log has 'c' of leader epoch 1"
    )
    assert entry["witness"] == {
        "topic": "t", "partition": 0, "offset": 1, "value": "b", "acks": -1, "node": 1, "leader_epoch": 0,
        "t_us": acknowledged_us, "count": 1,
    }  # fmt: skip


@pytest.mark.parametrize(("leader", "cause"), [(2, "acks-below-all"), (1, "unexplained")])
def test_acks_1_explains_loss_only_if_the_leader_moved(run: Run, leader: int, cause: str):
    run.produce("b", 1, acks=1)
    run.state(leader, [1, 2])
    assert run.end((0, "a")).lost() == {cause: 1}


def test_acks_1_does_not_excuse_a_record_that_was_read(run: Run):
    run.produce("b", 1, acks=1)
    run.read(0, (0, "a"), (0, "b"))
    run.state(2, [2, 3])
    run.read(2, reset_to=1)
    assert set(run.end((0, "a")).having("violated")) == {VALUES, ORDER}


def elect_uncleanly(run: Run) -> Run:
    """Only broker 1 has `b`, which a consumer reads. Then broker 2 leads in epoch 1."""
    run.state(1, [1], bump=0)
    run.produce("b", 1)
    run.read(0, (0, "a"), (0, "b"))
    run.state(2, [2])
    return run


def test_an_unclean_election_is_measured_and_fails_only_above_a_limit(run: Run):
    elect_uncleanly(run).produce("c", 1)
    run.read(2, reset_to=1)
    run.read(1, (1, "c"))
    verdicts = run.end((0, "a"), (1, "c")).verdicts()
    assert verdicts["records"]["lost_by_cause"] == verdicts["records"]["rewritten_by_cause"] == {"unclean-election": 1}
    assert (verdicts["figures"]["records_lost"], verdicts["figures"]["records_acknowledged"]) == (1, 3)
    assert not run.having("violated", max_records_lost=1, max_offsets_rewritten=1)
    violated = run.having("violated", max_records_lost=0, max_offsets_rewritten=0)
    assert set(violated) == {"max_records_lost", "max_offsets_rewritten"}
    assert violated["max_records_lost"]["witness"]["causes"] == {"unclean-election": 1}


@pytest.mark.parametrize("limit", ["max_records_lost", "max_offsets_rewritten"])
def test_the_evidence_of_a_loss_has_its_fault_and_its_election(run: Run, limit: str):
    run.state(1, [1], bump=0)
    run.produce("b", 1)
    run.read(0, (0, "a"), (0, "b"))
    run.fault("kill", 1)
    killed_us = run.now * 1_000_000
    run.fault("pause", 3)
    run.state(2, [2])
    elected_us = run.now * 1_000_000
    run.produce("c", 1)
    history = run.end((0, "a"), (1, "c")).history()
    verdicts = evaluate_history(history, None, (), run={"thresholds": {limit: 0}})

    (window,) = timeline(history, verdicts)["windows"]
    assert (window["partition"], window["nodes"], window["at_us"]) == ("t-0", [1, 2], elected_us)
    assert window["from_us"] < killed_us
    assert [event["t_us"] for event in window["events"] if event["witness"]] == [killed_us, elected_us]


def test_an_unclean_election_does_not_excuse_what_the_new_leader_had(run: Run):
    assert elect_uncleanly(run).end().lost() == {"unclean-election": 1, "unexplained": 1}


def test_an_unclean_election_does_not_excuse_later_records(run: Run):
    elect_uncleanly(run).produce("c", 1)
    assert run.end((0, "a")).lost() == {"unclean-election": 1, "unexplained": 1}


def test_an_unclean_election_does_not_excuse_a_record_that_was_replaced_before(run: Run):
    run.state(1, [1, 2], bump=0)
    run.produce("b", 1)
    run.state(2, [2])
    run.produce("c", 1)
    run.state(3, [3])
    assert run.end((0, "a"), (1, "c")).lost() == {"unexplained": 1}


def test_an_unclean_election_does_not_excuse_another_partition(run: Run):
    elect_uncleanly(run).produce("other", 0, partition=1, leader_epoch=0)
    run.steps[-2]["partition"] = 1
    run.read(0, f="final-read", last=True, partition=1)
    assert run.end((0, "a")).lost() == {"unclean-election": 1, "unexplained": 1}


def test_a_former_leader_may_acknowledge_after_an_unclean_election(run: Run):
    elect_uncleanly(run).produce("c", 2, node=1, leader_epoch=0)
    assert run.end((0, "a")).lost() == {"unclean-election": 2}


def test_a_second_unclean_election_may_bring_an_older_record_back(run: Run):
    elect_uncleanly(run).produce("c", 1)
    run.state(1, [1])
    assert run.end((0, "a"), (0, "b")).lost() == {"unclean-election": 1}


@pytest.mark.parametrize(
    ("kind", "cause"),
    [
        ("power_failure", "last-replica-lost-data"),
        ("disk_wipe", "last-replica-lost-data"),
        ("log_dir_failure", "unexplained"),
        ("kill", "unexplained"),
    ],
)
def test_the_last_replica_loses_only_what_it_had_before_the_fault(run: Run, kind: str, cause: str):
    run.state(1, [1], bump=0)
    run.fault(kind, 1)
    run.state(-1, [1])
    run.restart(kind, 1)
    run.state(1, [1])
    assert run.end().lost() == {cause: 1}
    run.produce("b", 0)
    assert run.end().lost()["unexplained"] == 1 + (cause == "unexplained")


def test_a_wiped_replica_that_rejoined_the_isr_excuses_nothing(run: Run):
    run.fault("disk_wipe", 1)
    run.events.append(engine("process.exited", t_us=run.tick(), node=1, status=-9))
    run.state(2, [2, 3])
    run.restart("disk_wipe", 1)
    run.state(2, [2, 3, 1], bump=0)
    run.state(1, [1])
    assert run.end().lost() == {"unexplained": 1}


def test_a_wiped_replica_that_is_elected_uncleanly_may_lack_everything(run: Run):
    run.fault("disk_wipe", 2)
    run.state(1, [1])
    run.restart("disk_wipe", 2)
    run.state(2, [2])
    assert run.end().lost() == {"unclean-election": 1}


@pytest.mark.parametrize("failover", [False, True])
def test_a_wiped_leader_keeps_its_epoch_only_across_a_controller_failover(run: Run, failover: bool):
    run.fault("disk_wipe", 1)
    if failover:
        run.fail_over()
    run.restart("disk_wipe", 1)
    run.state(2, [2, 3])
    assert run.end().lost() == {"restart-during-failover" if failover else "unexplained": 1}


def test_a_follower_that_diverged_unnoticed_lacks_only_records_of_that_epoch(run: Run):
    run.fault("disk_wipe", 1)
    run.fail_over()
    run.restart("disk_wipe", 1)
    run.produce("b", 0)
    run.state(2, [2, 3])
    run.produce("c", 1)
    assert run.end((0, "a")).lost() == {"restart-during-failover": 1, "unexplained": 1}


def test_an_acknowledgement_with_the_wrong_offset(run: Run):
    run.produce("b", 0)
    assert set(run.end((0, "a"), (0, "b")).having("violated")) == {VALUES}
    assert run.lost() == {}


def test_two_values_at_one_offset_need_no_final_read(run: Run):
    run.produce("b", 0, outcome="info")
    run.read(0, (0, "a"))
    run.read(0, (0, "b"))
    assert set(run.having("violated")) == {VALUES}


@pytest.mark.parametrize(
    ("response", "name"),
    [
        ({"records": [[1, 0, "b"]]}, ORDER),
        ({"records": [[0, 0, "a"], [1, 0, "b"], [0, 0, "a"]]}, ORDER),
        ({"high_watermark": 1}, HIGH_WATERMARK),
    ],
)
def test_a_wrong_response(run: Run, response: dict[str, Any], name: str):
    run.events.append(next(one for one in GOOD if one["kind"] == "node.status"))  # built-in nodes
    run.produce("b", 1)
    run.read(0, (0, "a"), (0, "b"), **response)
    assert set(run.end((0, "a"), (0, "b")).having("violated")) == {name}


@pytest.mark.parametrize(("node", "later", "violated"), [(1, 1, True), (1, 2, False), (1, 0, False), (2, 1, False)])
def test_kafkas_next_response_must_confirm_an_uncommitted_read(run: Run, node, later, violated):
    run.produce("b", 1)
    run.read(0, (0, "a"), (0, "b"), high_watermark=1)
    run.read(2, node=node, high_watermark=later)
    entry = run.end((0, "a"), (0, "b")).having("violated" if violated else "held")[HIGH_WATERMARK]
    assert ("returned offset 1" if violated else "not checked: t-0") in entry["seen"]


@pytest.mark.parametrize(
    ("topic", "other_topics", "value", "violated"),
    [
        ("u", True, "probe-0/0/1", False),
        ("u", True, "probe-1/0/1", True),
        ("u", False, "probe-0/0/1", True),
        ("t", True, "probe-0/0/1", True),
        ("", True, "probe-0/0/1", True),
    ],
)
def test_a_probe_records_no_write_to_other_topics(run: Run, topic, other_topics, value, violated):
    arguments = {"topic": topic, "other_topics": other_topics}
    run.events.append(engine("workload.started", workload="probe-0", name="probe", arguments=arguments))
    assert (ORIGIN in run.end((0, "a"), (0, value)).having("violated")) == violated


@pytest.mark.parametrize(("value", "why"), [("b", "reported as not written"), ("x", "never produced")])
def test_a_record_that_should_not_exist(run: Run, value: str, why: str):
    run.produce("b", 1, outcome="fail")
    violated = run.end((0, "a"), (0, value)).having("violated")
    assert set(violated) == {ORIGIN}
    assert why in violated[ORIGIN]["seen"]


@pytest.mark.parametrize(("log", "offset"), [([], 0), ([(1, "a")], 0), ([(0, "a"), (0, "b")], 1)])
def test_a_replica_that_differs(run: Run, log: list[Entry], offset: int):
    run.end((0, "a")).read(0, *log, f="read-replica", node=3, last=True)
    violated = run.having("violated")
    assert set(violated) == {REPLICAS}
    assert (violated[REPLICAS]["witness"]["node"], violated[REPLICAS]["witness"]["offset"]) == (3, offset)


def test_an_incomplete_replica_read_is_unknown(run: Run):
    run.end((0, "a")).read(0, f="read-replica", node=3)
    assert set(run.having("unknown")) == {REPLICAS}


@pytest.mark.parametrize(
    "chunks", [[], [(0, {})], [(0, {}), (1, {"last": True})], [(0, {"last": True, "log_end": 1})]],
    ids=["missing", "no last chunk", "gap", "high watermark behind"],
)  # fmt: skip
def test_an_incomplete_final_read_is_unknown_and_no_loss(run: Run, chunks: list[tuple[int, dict[str, Any]]]):
    for offset, fields in chunks:
        run.read(offset, f="final-read", **fields)
    unknown = {SURVIVE, VALUES, DUPLICATES, REPLICAS, ORIGIN, "max_records_lost"}
    assert set(run.having("unknown", max_records_lost=0)) == unknown
    verdicts = run.verdicts()
    assert (verdicts["overall"], verdicts["records"]["lost"], run.lost()) == ("unknown", None, {})


def test_records_above_the_final_high_watermark_are_not_lost(run: Run):
    run.produce("b", 1, acks=1)
    run.end((0, "a"), (0, "b")).read(0, (0, "a"), f="final-read", last=True, log_end=2)
    assert len(run.having("held")) == 7


def test_a_run_without_an_acknowledgement_is_unknown(run: Run):
    run.steps[-1]["type"] = "info"
    assert {one["seen"] for one in run.end((0, "a")).verdicts()["invariants"]} == {"no record was acknowledged"}
    assert (run.verdicts()["overall"], run.verdicts()["figures"]["records_lost"]) == ("unknown", None)


def test_the_records_of_a_deleted_topic_are_not_lost(run: Run):
    run.txn(made, "0x9", "/admin/delete_topics/t")
    assert run.end().lost() == {}


def test_unavailability_is_the_union_of_the_outages(run: Run):
    run.produce("quick", 1, took_us=400_000)
    run.produce("slow", 2, took_us=700_000)
    run.produce("unacknowledged", 3, acks=0, outcome="info")
    run.produce("rejected", 3, outcome="fail")
    run.produce("served", 4)
    run.steps += [step | {"process": 1} for step in run.steps[-4:]]
    assert run.verdicts()["figures"]["client_unavailable_s"] == pytest.approx(0.7 + 1.001)
    assert set(run.having("violated", max_client_unavailable_s=1.5)) == {"max_client_unavailable_s"}


def test_the_clients_timeline_is_bounded(run: Run):
    run.now = 1000
    run.produce("b", 1, took_us=30_000)
    run.produce("c", 2, outcome="fail")
    spans = timeline(run.history(), run.verdicts())["clients"]
    assert MAX_BUCKETS / 2 < len(spans) <= MAX_BUCKETS
    assert [(span["ok"], span["max_ms"]) for span in spans if span["ok"]] == [(1, 1.0), (1, 30.0)]
    assert [span["from_us"] <= run.steps[-1]["t_us"] < span["to_us"] for span in spans if span["errors"]] == [True]


def test_all_checks_share_one_pass(run: Run):
    passes = []

    class Source:
        def __iter__(self) -> Iterator[dict[str, Any]]:
            yield from run.steps
            passes.append(1)

    history = History(run.end((0, "a")).history().events, operation_source=Source())
    timeline(history, evaluate_history(history, None, INVARIANTS))
    assert (len(passes), analyse(history).counts["lost"]) == (1, 0)
