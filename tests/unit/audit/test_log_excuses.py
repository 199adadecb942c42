"""Each excuse of the invariants about logs and followers, on both sides of its border."""

import pytest

from kcontroller_chaos.effects import Exit, Halt, LinkCut, LinkDelay, Pause
from pytest_kcontroller.broker.log.layout import SEGMENT
from pytest_kcontroller.broker.log_dir import CHECKPOINT
from pytest_kcontroller.wire.errors import ErrorCode as E
from tests.tools.histories.audit_script import Script, batch, fetched

APPENDS, TRUNCATIONS, FETCHES = "appends-are-valid", "truncations-are-exact", "followers-fetch-in-time"
FLUSHES, CHECKPOINTS = "flushes-in-time", "checkpoints-are-valid"


def following(**settings):
    script = Script(**settings)
    for node in (1, 2):
        script.role(node)
        script.create_log(node)
    return script


def during(script, node, effect, until_s):
    script.fault(effect, node=node)
    script.at(until_s)
    script.heal(node)


# --- which log a broker uses


@pytest.mark.parametrize(
    ("step", "because"),
    [
        (
            lambda script: script.create_log(1, "log-dir-1/t-0"),
            "the partition had a log in two of the broker's directories",
        ),
        (lambda script: script.create_log(1, "log-dir-1/t-1"), None),
        (
            lambda script: script.disk(1, "lose", "log-dir-0/t-0/partition.metadata"),
            "a power failure had damaged the log's metadata file",
        ),
        (lambda script: script.disk(1, "lose", f"log-dir-0/t-0/{SEGMENT}"), None),
    ],
    ids=["second log", "other partition", "damaged metadata", "lost records"],
)
def test_a_replica_is_skipped_only_if_its_log_is_ambiguous(step, because):
    script = Script(log_dirs=2)
    script.create_log(1, "log-dir-0/t-0")
    step(script)
    script.append(1, batch(), "log-dir-0/t-0")
    assert script.breaks(APPENDS, "no-role") == (because is None)
    expected = "" if because is None else f"1 replica (t-0 on broker 1), because {because}"
    assert {script.unchecked(name) for name in (APPENDS, TRUNCATIONS, FETCHES, FLUSHES, CHECKPOINTS)} == {expected}


def test_a_wipe_ends_the_ambiguity():
    script = Script()
    script.disk(1, "lose", "t-0/partition.metadata")
    script.disk(1, "wipe")
    script.append(1, batch())
    assert script.breaks(APPENDS, "no-role")


@pytest.mark.parametrize(("node", "exited_s", "violated"), [(2, 1, False), (2, 1.001, True), (1, 1, True)])
def test_an_exit_excuses_only_the_record_of_a_step_at_the_same_instant(node, exited_s, violated):
    script = following()
    script.disk(2, "delete", "t-0")
    script.at(exited_s)
    script.exit(node)
    script.at(2)
    assert script.breaks(TRUNCATIONS, "deleted") == violated


# --- truncations and appends


def restart_leader(script, epoch, *, loses=True):
    script.exit(1)
    script.catch_up()
    if loses:
        script.disk(1, "lose", f"t-0/{SEGMENT}")
    script.start(1)
    for node in (1, 2):
        script.role(node, epoch=epoch)
    return epoch


def use_other_topic(script):
    script.create_log(1, topic_id=bytes([1] * 16))
    return 0


def accept_older_epoch(script):
    script.append(1, batch(1, 5))
    return 0


@pytest.mark.parametrize(
    ("step", "because"),
    [
        (lambda script: restart_leader(script, 0), "a leader may have lost records and kept its leader epoch"),
        (lambda script: restart_leader(script, 1), None),
        (lambda script: restart_leader(script, 0, loses=False), None),
        (use_other_topic, "two replicas had logs of different topics with the same name"),
        (accept_older_epoch, "a replica had accepted an older leader epoch than its log has"),
    ],
    ids=["loss in one epoch", "loss and new epoch", "no loss", "other topic", "older epoch"],
)
def test_logs_are_compared_while_each_epoch_has_one_log(step, because):
    script = following()
    script.append(1, batch(value=b"a"))
    script.append(2, batch(value=b"b"))
    epoch = step(script)
    for _ in range(2):
        script.fetch(2, offset=1, epoch=epoch)
    assert script.breaks(TRUNCATIONS, "too-little") == (because is None)
    assert script.unchecked(TRUNCATIONS) == ("" if because is None else f"2 log comparisons (t-0), because {because}")


@pytest.mark.parametrize("reconnected", [False, True])
def test_only_the_first_request_on_a_connection_may_be_for_an_earlier_role(reconnected):
    script = following()
    script.fetch(2, epoch=0)
    script.role(2, epoch=1)
    if reconnected:
        script.reconnect(2, 1)
    script.fetch(2, epoch=0)
    assert script.breaks(APPENDS, "fetch-role") != reconnected


# --- fetchers


@pytest.mark.parametrize(
    ("node", "effect", "healed_s", "fetched_s", "violated"),
    [
        (3, Pause(), 1.1, 1.1, False),
        (3, Pause(), 1.1, 1.101, True),
        (2, Pause(), 5, 7.6, False),  # two backoffs, a long poll and the slack
        (2, Pause(), 5, 7.601, True),
        (2, Exit(graceful=True), 5, 5, False),
        (1, Exit(graceful=True), 5, 5, False),
        (3, Exit(graceful=True), 5, 5, True),
        (2, LinkCut(link="data"), 5, 5, False),
        (2, LinkCut(link="data", peer=3), 5, 5, True),
        (2, LinkCut(link="control"), 5, 5, True),
        (2, LinkDelay(link="data", delay_ms=50), 1.9, 1.9, False),  # eight round trips and the slack
        (2, LinkDelay(link="data", delay_ms=50), 1.9, 1.901, True),
    ],
)
def test_a_fault_delays_only_the_fetches_that_it_affects(node, effect, healed_s, fetched_s, violated):
    script = following()
    during(script, node, effect, healed_s)
    script.at(fetched_s)
    script.fetch(2, epoch=0)
    assert script.breaks(FETCHES, "delayed") == violated


@pytest.mark.parametrize(("node", "fetched_s", "violated"), [(1, 7.6, False), (1, 7.601, True), (3, 5, True)])
def test_no_fetch_is_due_while_the_leader_is_down(node, fetched_s, violated):
    script = following()
    script.exit(node)
    script.at(5)
    script.start(node)
    script.at(fetched_s)
    script.fetch(2, epoch=0)
    assert script.breaks(FETCHES, "delayed") == violated


@pytest.mark.parametrize(
    ("node", "effect", "link", "connected_s", "fetched_s", "violated"),
    [
        (1, Pause(), (2, 1, "data"), 1, 7.6, False),
        (1, Pause(), (2, 1, "data"), 1, 7.601, True),
        (1, Pause(), (2, 1, "data"), 1.2, 5, True),
        (1, Pause(), (2, 1, ""), 1, 5, True),
        (1, Pause(), (2, 3, "data"), 1, 5, True),
        (1, Pause(), (3, 1, "data"), 1, 5, True),
        (3, Pause(), (2, 1, "data"), 1, 5, True),
        (1, LinkCut(link="zookeeper"), (2, 1, "data"), 1, 5, True),
    ],
)
def test_a_paused_leader_excuses_only_a_follower_that_is_connecting(
    node, effect, link, connected_s, fetched_s, violated
):
    script = following()
    script.fault(effect, node=node)
    script.at(connected_s)
    script.connect(*link)
    script.at(5)
    script.heal(node)
    script.at(fetched_s)
    script.fetch(2, epoch=0)
    assert script.breaks(FETCHES, "delayed") == violated


@pytest.mark.parametrize(("closed_s", "violated"), [(1.05, True), (1.051, False)])
def test_a_short_attempt_to_connect_excuses_nothing(closed_s, violated):
    script = following()
    script.fault(Pause(), node=1)
    script.connect(2, 1, "data")
    script.at(closed_s)
    script.reconnect(2, 1)
    script.at(2)
    script.heal(1)
    assert script.breaks(FETCHES, "delayed") == violated


@pytest.mark.parametrize(("responded_s", "violated"), [(1.55, True), (1.551, False)])
def test_an_overdue_response_gives_the_follower_time_to_recover(responded_s, violated):
    script = following()
    call = script.fetch(2, epoch=0)
    script.at(responded_s)
    call.respond(fetched(E.NONE))
    script.at(3)
    assert script.breaks(FETCHES, "delayed") == violated


@pytest.mark.parametrize(("epoch", "fetched_s", "violated"), [(0, 1.999, True), (0, 2, False), (1, 1, False)])
def test_only_a_new_epoch_ends_a_backoff_early(epoch, fetched_s, violated):
    script = following()
    script.fetch(2, epoch=0).respond(fetched(E.NOT_LEADER_OR_FOLLOWER))
    if epoch:
        script.role(2, epoch=epoch)
    script.at(fetched_s)
    script.fetch(2, epoch=epoch)
    assert script.breaks(FETCHES, "no-backoff") == violated


@pytest.mark.parametrize(("node", "healed_s", "violated"), [(2, 2, False), (2, 1.999, True), (1, 2, True)])
def test_only_a_fault_on_its_disk_lets_a_follower_drop_records(node, healed_s, violated):
    script = following()
    call = script.fetch(2, epoch=0)
    during(script, node, Halt(), healed_s)
    script.at(2)
    call.respond(fetched(E.NONE, records=batch()))
    script.fetch(2, epoch=0)
    assert script.breaks(FETCHES, "not-appended") == violated


# --- flushes and checkpoints


@pytest.mark.parametrize(
    ("node", "healed_s", "flushed_s", "violated"),
    [(2, 1, 2.001, False), (2, 1, 2.002, True), (1, 5, 5.001, False), (1, 5, 5.002, True), (2, 5, 5, True)],
)
def test_only_its_own_pause_delays_a_brokers_flush(node, healed_s, flushed_s, violated):
    script = following(config={"log.flush.interval.ms": 1000})
    script.append(1, batch())
    during(script, node, Pause(), healed_s)
    script.at(flushed_s)
    script.disk(1, "flush", f"t-0/{SEGMENT}")
    assert script.breaks(FLUSHES, "flush.ms") == violated


@pytest.mark.parametrize(
    ("cut", "appended_s", "violated"), [(2, 1.05, False), (2, 1.051, True), (1, 6, False), (1, 6.002, True)]
)
def test_a_stricter_flush_config_applies_once_the_broker_could_read_it(cut, appended_s, violated):
    script = following()
    script.configure({"flush.messages": "1"})
    during(script, cut, LinkCut(link="zookeeper"), min(5, appended_s))
    script.at(appended_s)
    script.append(1, batch())
    script.at(9)
    assert script.breaks(FLUSHES, "flush.messages") == violated


@pytest.mark.parametrize(
    ("paused_s", "flushed_s", "violated"), [(1.5, 5.001, False), (1.5, 5.002, True), (2.1, 5.001, True)]
)
def test_a_pause_also_delays_the_flush_of_an_older_config(paused_s, flushed_s, violated):
    script = following(config={"log.flush.interval.ms": 1000})
    script.configure({"flush.ms": "0"})
    script.append(1, batch())
    script.at(paused_s)
    during(script, 1, Pause(), 5)
    script.at(flushed_s)
    script.disk(1, "flush", f"t-0/{SEGMENT}")
    assert script.breaks(FLUSHES, "flush.ms") == violated


@pytest.mark.parametrize(("node", "appended_s", "violated"), [(1, 1.05, False), (1, 1.051, True), (2, 1.05, True)])
def test_a_pause_excuses_only_the_broker_that_may_have_the_older_config(node, appended_s, violated):
    script = following(config={"log.flush.interval.ms": 1000})
    script.configure({"flush.ms": "0"})
    script.at(appended_s)
    script.append(1, batch())
    script.at(1.5)
    during(script, node, Pause(), 5)
    script.disk(1, "flush", f"t-0/{SEGMENT}")
    assert script.breaks(FLUSHES, "flush.ms") == violated


@pytest.mark.parametrize(("config", "violated"), [("corrupt", False), ({}, True)])
def test_no_flush_is_due_with_a_corrupt_config(config, violated):
    script = following(config={"log.flush.interval.messages": 1})
    script.configure(config)
    script.append(1, batch())
    script.at(9)
    assert script.breaks(FLUSHES, "flush.messages") == violated
    assert ("1 append (t-0), because a config znode was corrupt" in script.unchecked(FLUSHES)) != violated


@pytest.mark.parametrize(("error", "violated"), [("", True), ("the disk failed", False)])
def test_only_a_clean_shutdown_must_flush(error, violated):
    script = following()
    script.append(1, batch())
    script.event("node.stopping", 1, node=1, error=error)
    assert script.breaks(FLUSHES, "shutdown") == violated


@pytest.mark.parametrize(
    ("node", "effect", "healed_s", "ended_s", "violated"),
    [
        (3, Pause(), 1, 2.01, False),
        (3, Pause(), 1, 2.011, True),
        (1, Pause(), 5, 5.01, False),
        (1, Pause(), 5, 5.011, True),
        (1, Exit(graceful=True), 5, 5, False),
        (1, LinkCut(link="zookeeper"), 5, 5, True),
    ],
)
def test_a_checkpoint_is_due_while_the_broker_runs(node, effect, healed_s, ended_s, violated):
    script = Script(config={"replica.high.watermark.checkpoint.interval.ms": 1000})
    script.role(1)
    script.create_log(1)
    during(script, node, effect, healed_s)
    script.at(ended_s)
    assert script.breaks(CHECKPOINTS, "delayed") == violated


@pytest.mark.parametrize("damaged", [False, True])
def test_a_restart_loses_the_high_watermark_only_with_a_damaged_checkpoint(damaged):
    script = following()
    script.append(1, batch())
    script.disk(1, "write", CHECKPOINT, b"0\n1\nt 0 1\n")
    script.exit(1)
    if damaged:
        script.disk(1, "lose", CHECKPOINT)
    script.start(1)
    script.role(1, epoch=1)
    script.disk(1, "write", CHECKPOINT, b"0\n1\nt 0 0\n")
    assert script.breaks(CHECKPOINTS, "high-watermark") != damaged
