"""Each excuse of the record invariants, on both sides of its border, and what a run reports instead of `held`."""

from typing import Any

import pytest

from tests.tools.histories.cluster_zxids import engine, made, write
from tests.tools.histories.record_runs import DUPLICATES, REPLICAS, SURVIVE, UNCLEAN, Run

LAST, FAILOVER, DELAYED = "last-replica-lost-data", "restart-during-failover", "delayed-isr-request"
UNEXPLAINED = "unexplained"


def configure(run: Run, entity: str, values: dict[str, str], *, notify: bool = True) -> None:
    run.txn(write, "0x9", ops={f"/config/{entity}": {"version": 1, "config": values}})
    if notify:
        run.txn(made, "0x9", "/config/changes/config_change_0", version=2, entity_path=entity)


# --- unclean elections


def lose_uncleanly(run: Run) -> list[str]:
    run.state(1, [1], bump=0)
    run.produce("b", 1)
    run.state(2, [2])
    return list(run.end((0, "a")).lost())


@pytest.mark.parametrize(
    ("static", "entity", "value", "allowed"),
    [
        (False, "topics/t", "true", True),
        (False, "topics/other", "true", False),
        (True, "topics/t", "false", False),
        (False, "brokers/<default>", "true", True),
        (True, "brokers/<default>", "false", False),
        (False, "brokers/2", "true", True),
        (True, "brokers/2", "false", True),
    ],
)
def test_an_unclean_election_needs_the_config(static: bool, entity: str, value: str, allowed: bool):
    run = Run({UNCLEAN: static})
    configure(run, entity, {UNCLEAN: value})
    assert lose_uncleanly(run) == ["unclean-election" if allowed else UNEXPLAINED]


def test_the_violation_names_the_forbidden_election():
    lose_uncleanly(run := Run({}))
    assert "allowed the unclean election of broker 2 in leader epoch 1" in run.having("violated")[SURVIVE]["seen"]


def test_a_config_that_is_enabled_after_the_election_excuses_nothing():
    lose_uncleanly(run := Run({}))
    configure(run, "topics/t", {UNCLEAN: "true"})
    assert run.lost() == {UNEXPLAINED: 1}


@pytest.mark.parametrize(("fault", "cause"), [("pause", "unclean-election"), ("kill", UNEXPLAINED)])
def test_a_disabled_config_applies_while_a_fault_can_delay_the_controller(fault: str, cause: str):
    run = Run()
    run.fault(fault, 3)
    configure(run, "topics/t", {UNCLEAN: "false"})
    assert lose_uncleanly(run) == [cause]


@pytest.mark.parametrize(("scale", "cause"), [(1, UNEXPLAINED), (10, "unclean-election")])
def test_a_scaled_run_has_more_time_to_read_a_config(scale: int, cause: str):
    run = Run()
    run.events[1]["scale"] = scale
    configure(run, "topics/t", {UNCLEAN: "false"})
    assert lose_uncleanly(run) == [cause]


def test_a_default_of_the_brokers_applies_until_its_notification():
    run = Run()
    configure(run, "brokers/<default>", {UNCLEAN: "false"}, notify=False)
    assert lose_uncleanly(run) == ["unclean-election"]


@pytest.mark.parametrize(
    ("topic", "took_s", "cause"),
    [("", 4, "unclean-election"), ("t", 4, "unclean-election"), ("other", 4, UNEXPLAINED), ("t", 0, UNEXPLAINED)],
)
def test_a_request_allows_an_unclean_election_of_its_topic_while_it_lasts(topic: str, took_s: int, cause: str):
    run = Run({})
    fields, t_us = {"op": "admin-0", "action": "elect_unclean", "topic": topic}, run.tick()
    run.events += [
        engine("admin.invoke", t_us=t_us, **fields),
        engine("admin.ok", t_us=t_us + took_s * 10**6, **fields),
    ]
    assert lose_uncleanly(run) == [cause]


@pytest.mark.parametrize(("name", "cause"), [("command", "unclean-election"), ("produce", UNEXPLAINED)])
def test_a_client_of_the_user_may_have_requested_an_unclean_election(name: str, cause: str):
    run = Run({})
    run.events.append(engine("workload.started", t_us=0, workload="w", name=name, arguments={}))
    assert lose_uncleanly(run) == [cause]


# --- lost data


def crash_last_replica(run: Run, kind: str = "power_failure", evidence: Any = None, **fields: Any) -> dict[str, int]:
    """Broker 1 is the last member of the ISR, and leads again with an empty log."""
    run.fault(kind, 1, **fields)
    if evidence is not None:
        run.fault(kind, 1, "observed", evidence=evidence)
    run.state(-1, [1])
    run.restart(kind, 1)
    run.state(1, [1])
    return run.end().lost()


@pytest.mark.parametrize(
    ("topic", "excused"),
    [
        ({}, 4),
        ({"flush.messages": "1"}, 0),
        ({"flush.messages": "3"}, 2),
        ({"flush.ms": "0"}, 0),
        ({"flush.ms": "2500"}, 2),
    ],
)
def test_a_power_failure_explains_only_unflushed_records(topic: dict[str, str], excused: int):
    run = Run(topic=topic)
    for offset, value in enumerate("bcd", start=1):
        run.produce(value, offset)
    lost = crash_last_replica(run)
    assert (lost.get(LAST, 0), lost.get(UNEXPLAINED, 0)) == (excused, 4 - excused)


def test_a_wipe_explains_flushed_records():
    assert crash_last_replica(Run(topic={"flush.messages": "1"}), "disk_wipe") == {LAST: 1}


def test_flushing_that_is_enabled_later_does_not_cover_earlier_records():
    run = Run()
    configure(run, "topics/t", {"flush.messages": "1"})
    run.now += 2
    run.produce("b", 1)
    assert crash_last_replica(run) == {LAST: 1, UNEXPLAINED: 1}


@pytest.mark.parametrize(("node", "cause"), [(1, LAST), (2, UNEXPLAINED)])
def test_a_paused_broker_does_not_flush_on_time(node: int, cause: str):
    run = Run(topic={"flush.ms": "1500"})
    run.fault("pause", node)
    assert crash_last_replica(run) == {cause: 1}


@pytest.mark.parametrize(("age_s", "cause"), [(28, LAST), (30, UNEXPLAINED)])
def test_the_operating_system_writes_old_records_back(age_s: int, cause: str):
    run = Run()
    run.now += age_s
    assert crash_last_replica(run) == {cause: 1}


@pytest.mark.parametrize(("status", "cause"), [(-9, LAST), (0, UNEXPLAINED)])
def test_a_clean_shutdown_flushes(status: int, cause: str):
    run = Run()
    run.events.append(engine("process.exited", t_us=run.tick(), node=1, status=status))
    assert crash_last_replica(run) == {cause: 1}


@pytest.mark.parametrize(
    ("evidence", "cause"),
    [({"partitions": ["t-0"]}, LAST), ({"partitions": ["t-1"]}, UNEXPLAINED), ({"partitions": [], "node": 2}, LAST)],
)
def test_a_fault_explains_only_the_partitions_in_its_evidence(evidence: dict[str, Any], cause: str):
    assert crash_last_replica(Run(), evidence=evidence) == {cause: 1}


@pytest.mark.parametrize(
    ("effects", "cause"), [([{"effect": "data-loss"}], LAST), ([{"effect": "exit"}], UNEXPLAINED), (None, UNEXPLAINED)]
)
def test_a_fault_of_the_user_is_a_cause_if_it_declares_data_loss(effects: Any, cause: str):
    assert crash_last_replica(Run(), "shred", effects=effects) == {cause: 1}


@pytest.mark.parametrize(("offset", "lost"), [(1, {LAST: 2}), (0, {LAST: 1, UNEXPLAINED: 1})])
def test_a_wipe_does_not_hide_a_record_that_was_overwritten_before(offset: int, lost: dict[str, int]):
    run = Run()
    run.produce("b", offset)
    assert crash_last_replica(run, "disk_wipe") == lost


def test_a_fault_explains_nothing_on_another_broker():
    run = Run()
    run.fault("disk_wipe", 2)
    run.restart("disk_wipe", 2)
    assert crash_last_replica(run, "kill") == {UNEXPLAINED: 1}


@pytest.mark.parametrize(("sent_first", "cause"), [(True, LAST), (False, UNEXPLAINED)])
def test_a_fault_explains_no_record_that_was_sent_after_the_exit(sent_first: bool, cause: str):
    run = Run()
    run.fault("disk_wipe", 1)
    run.events.append(engine("process.exited", t_us=(run.now + sent_first) * 10**6 + sent_first, node=1, status=-9))
    run.produce("b", 0, took_us=5_000_000)
    run.state(-1, [1])
    run.restart("disk_wipe", 1)
    run.state(1, [1])
    assert run.end((0, "a")).lost() == {cause: 1}


@pytest.mark.parametrize(
    ("failover", "caught_up", "cause"),
    [(True, False, FAILOVER), (False, False, UNEXPLAINED), (True, True, UNEXPLAINED)],
)
def test_a_wiped_follower_stays_in_the_isr_only_across_a_failover(failover: bool, caught_up: bool, cause: str):
    run = Run()
    run.fault("disk_wipe", 2)
    if failover:
        run.fail_over()
    run.restart("disk_wipe", 2)
    if caught_up:
        run.produce("b", 1)
    run.state(2, [2, 3])
    assert list(run.end().lost()) == [cause]


def test_a_later_failover_does_not_excuse_a_restart_that_the_controller_ignored():
    run = Run()
    run.fault("disk_wipe", 1)
    run.restart("disk_wipe", 1)
    run.now += 2
    run.fail_over()
    assert run.end().lost() == {UNEXPLAINED: 1}


@pytest.mark.parametrize(
    ("delayed", "new_epoch", "cause"), [(True, False, DELAYED), (False, False, UNEXPLAINED), (True, True, UNEXPLAINED)]
)
def test_an_isr_request_from_before_a_wipe_needs_a_delay_and_the_same_epoch(delayed: bool, new_epoch: bool, cause: str):
    run = Run()
    run.state(1, [1], bump=0)
    if delayed:
        run.fault("hold_request", 3, effects=[])
    run.fault("disk_wipe", 2)
    run.events.append(engine("process.exited", t_us=run.tick(), node=2, status=-9))
    run.restart("disk_wipe", 2)
    run.state(1, [1], bump=new_epoch)
    run.state(1, [1, 2], bump=0)
    run.state(2, [2])
    assert run.end().lost() == {cause: 1}


# --- min.insync.replicas


@pytest.mark.parametrize(
    ("minimum", "acks", "waited_s", "fault", "cause"),
    [
        (2, -1, 2, None, UNEXPLAINED),
        (1, -1, 2, None, "unclean-election"),
        (2, 1, 2, None, "unclean-election"),
        (2, -1, 0, None, "unclean-election"),
        (2, -1, 2, "kill", UNEXPLAINED),
        (2, -1, 2, "pause", "unclean-election"),
    ],
)
def test_nothing_excuses_a_record_that_the_leader_had_to_reject(
    minimum: int, acks: int, waited_s: int, fault: str | None, cause: str
):
    run = Run({UNCLEAN: True, "min.insync.replicas": minimum})
    if fault:
        run.fault(fault, 3)
    run.state(1, [1])
    run.now += waited_s
    run.produce("b", 1, acks=acks)
    run.state(2, [2])
    assert run.end((0, "a")).lost() == {cause: 1}
    if cause == UNEXPLAINED:
        assert "below min.insync.replicas" in run.having("violated")[SURVIVE]["seen"]


# --- acks=1


@pytest.mark.parametrize(
    ("kind", "node", "controller", "cause"),
    [
        ("kill", 3, 1, UNEXPLAINED),
        ("pause", 3, 1, UNEXPLAINED),
        ("pause", 3, 3, "acks-below-all"),
        ("pause", 2, 1, "acks-below-all"),
    ],
)
def test_a_fault_on_an_uninvolved_broker_does_not_extend_acks_1(kind: str, node: int, controller: int, cause: str):
    run = Run({"replica.lag.time.max.ms": 1000})
    run.txn(made, "0xa", "/controller", brokerid=controller)
    run.state(1, [1, 2], bump=0)
    run.fault(kind, node)
    run.produce("b", 1, acks=1)
    run.now += 5
    run.state(2, [2])
    assert run.end((0, "a")).lost() == {cause: 1}


@pytest.mark.parametrize(
    ("waited_s", "fault", "cause"), [(2, False, "acks-below-all"), (3, False, UNEXPLAINED), (3, True, "acks-below-all")]
)
def test_acks_1_excuses_only_what_a_follower_in_the_isr_can_lack(waited_s: int, fault: bool, cause: str):
    run = Run({"replica.lag.time.max.ms": 1000})
    if fault:
        run.fault("pause", 2)
    run.produce("b", 1, acks=1)
    run.now += waited_s
    run.state(2, [2, 3])
    assert run.end((0, "a")).lost() == {cause: 1}


@pytest.mark.parametrize(("waited_s", "cause"), [(0, "acks-below-all"), (2, UNEXPLAINED)])
def test_old_metadata_does_not_make_an_earlier_leader_change_a_cause(waited_s: int, cause: str):
    run = Run()
    run.state(2, [1, 2, 3])
    run.state(1, [1, 2, 3])
    run.now += waited_s
    run.produce("b", 1, acks=1, leader_epoch=0)
    assert run.end((0, "a")).lost() == {cause: 1}


# --- duplicates


@pytest.mark.parametrize(
    ("acks", "resends", "copies", "violated"),
    [(1, 0, 2, True), (1, 1, 2, False), (1, 1, 3, True), (-1, 1, 2, True), (1, None, 2, False)],
)
def test_a_record_has_no_more_copies_than_were_sent(acks: int, resends: int | None, copies: int, violated: bool):
    run = Run()
    run.produce("b", 1, acks=acks, resends=resends)
    run.end((0, "a"), *[(0, "b")] * copies)
    assert set(run.having("violated")) == ({DUPLICATES} if violated else set())
    assert run.verdicts()["records"]["duplicates"] == copies - 1
    assert any("`resends`" in note for note in run.verdicts()["notes"]) == (resends is None)


# --- replicas


def diverge(run: Run, *, failover: bool = True) -> Run:
    """Broker 1 loses `a`, keeps its epoch, and writes `b` and `c`."""
    run.fault("disk_wipe", 1)
    if failover:
        run.fail_over()
    run.restart("disk_wipe", 1)
    run.produce("b", 0)
    run.produce("c", 1)
    return run.end((0, "b"), (0, "c"))


def test_replicas_that_may_differ_are_counted_and_neither_held_nor_a_failure():
    diverge(run := Run()).read(0, (0, "a"), (0, "c"), f="read-replica", node=3, last=True)
    verdicts = run.verdicts()
    assert (verdicts["parts"]["invariants"]["verdict"], verdicts["records"]["diverged_by_cause"]) == (
        "held",
        {FAILOVER: 1},
    )
    difference = "t-0: 1 record of broker 3 differs from the leader's (restart-during-failover)"
    assert difference in run.having("never exercised")[REPLICAS]["seen"]
    assert any(difference in note for note in verdicts["notes"])


@pytest.mark.parametrize(
    ("failover", "log"),
    [(False, [(0, "a"), (0, "c")]), (True, [(0, "a"), (0, "x")]), (True, [(1, "a"), (0, "c")]), (True, [(0, "a")])],
    ids=["no failover", "a new offset", "a later epoch", "stuck"],
)
def test_any_other_difference_is_a_violation(failover: bool, log: list[tuple[int, str]]):
    diverge(run := Run(), failover=failover).read(0, *log, f="read-replica", node=3, last=True)
    assert REPLICAS in run.having("violated")


@pytest.mark.parametrize(("resends", "violated"), [(1, False), (0, True)])
def test_a_diverged_follower_may_keep_both_copies_of_a_resent_record(resends: int, violated: bool):
    run = Run()
    run.steps[-1]["resends"] = resends
    diverge(run).state(2, [2, 3])
    assert (DUPLICATES in run.end((0, "a"), (0, "a")).having("violated")) == violated


def test_replicas_are_compared_even_if_consumers_get_no_response():
    run = Run().end((0, "a"))
    run.operation("final-read", "fail", {"offset": 0}, error="NETWORK_EXCEPTION")
    assert REPLICAS in run.having("unknown")
    run.read(0, f="read-replica", node=3, last=True)
    assert set(run.having("violated")) == {REPLICAS}


@pytest.mark.parametrize(("brokers", "verdict"), [([1, 2, 3], "violated"), ([1, 2], "unknown")])
@pytest.mark.parametrize("read", [{"f": "final-read"}, {"f": "read-replica", "node": 2}])
def test_a_log_that_stays_unreadable_with_all_replicas_live(read: dict[str, Any], brokers: list[int], verdict: str):
    run = Run().end((0, "a"))
    run.final["brokers"] = brokers
    run.operation(read["f"], "fail", {"offset": 0, **read}, error="OFFSET_NOT_AVAILABLE")
    assert REPLICAS in run.having(verdict)


@pytest.mark.parametrize(
    ("minimum", "brokers", "error", "reason"),
    [
        ("3", [1, 2], "OFFSET_NOT_AVAILABLE", "replica 3 is not running, so the ISR [1, 2] is below min.insync"),
        ("2", [1, 2], "OFFSET_NOT_AVAILABLE", "incomplete: it failed with OFFSET_NOT_AVAILABLE"),
        ("3", [1, 2, 3], "OFFSET_NOT_AVAILABLE", "incomplete: it failed with OFFSET_NOT_AVAILABLE"),
        ("3", [1, 2], "NETWORK_EXCEPTION", "incomplete: it failed with NETWORK_EXCEPTION"),
    ],
)
def test_a_failed_final_read_names_its_cause(minimum: str, brokers: list[int], error: str, reason: str):
    run = Run(topic={"min.insync.replicas": minimum}).end((0, "a"))
    run.final["brokers"] = brokers
    run.operation("final-read", "fail", {"offset": 0}, error=error)
    assert reason in run.having("unknown")[SURVIVE]["seen"]


@pytest.mark.parametrize(("isr", "verdict"), [([1, 2, 3], "violated"), ([1], "held")])
def test_a_high_watermark_that_is_stuck_with_a_full_isr(isr: list[int], verdict: str):
    run = Run().end((0, "a"))
    run.final["isr"] = isr
    run.read(0, f="final-read", last=True, log_end=1)
    assert REPLICAS in run.having(verdict)


# --- what was not checked or observed


def write_elsewhere(run: Run, **fields: Any) -> None:
    """Produces to the topic `u`, whose final log is empty."""
    run.produce("u", 0, **fields)
    run.read(0, f="final-read", last=True)
    run.steps[-4:] = [step | {"topic": "u"} for step in run.steps[-4:]]


@pytest.mark.parametrize("enabled", [True, False])
def test_a_topic_is_skipped_and_named_only_if_it_can_be_deleted(enabled: bool):
    run = Run({"delete.topic.enable": enabled})
    write_elsewhere(run)
    run.txn(made, "0x9", "/admin/delete_topics/u")
    assert run.end((0, "a")).lost() == ({} if enabled else {UNEXPLAINED: 1})
    if enabled:
        held = run.having("held")[SURVIVE]
        assert (held["checks"], held["seen"]) == (1, "not checked: u-0 (the topic's deletion had begun)")
        assert run.verdicts()["notes"] == ["the records of u-0 were not fully checked: the topic's deletion had begun"]


def test_a_partition_without_an_acknowledgement_is_named():
    run = Run()
    write_elsewhere(run, acks=0, outcome="info")
    assert run.end((0, "a")).having("held")[SURVIVE]["seen"] == "not checked: u-0 (no record was acknowledged)"


def test_figures_without_an_observer_are_missing():
    run = Run()
    run.fault("kill", 1)
    run.restart("kill", 1)
    verdicts = run.end((0, "a")).verdicts()
    assert verdicts["figures"]["client_unavailable_s"] is verdicts["figures"]["offsets_rewritten"] is None
    assert verdicts["notes"] == ["no producer sent a record during kill-1"]
    limits = {"max_offsets_rewritten": 0, "max_client_unavailable_s": 0}
    assert set(limits) <= set(run.having("never exercised", **limits))
    assert Run().verdicts()["records"]["duplicates"] is None


def test_figures_with_an_observer_are_zero():
    run = Run()
    run.fault("kill", 3)
    run.produce("b", 1)
    run.read(0, (0, "a"))
    figures = run.end((0, "a"), (0, "b")).verdicts()["figures"]
    assert figures["client_unavailable_s"] == figures["offsets_rewritten"] == 0
