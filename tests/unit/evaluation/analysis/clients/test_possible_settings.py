"""Which values of a setting the nodes may have used. A node has 2 s to read a change."""

from kcontroller_chaos.analysis.clients.records.settings import Settings, can_delay
from kcontroller_chaos.analysis.faults import attempts
from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.effects import DataLoss, Exit, Halt, LinkCut, Pause
from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.kafka_config import UNCLEAN_LEADER_ELECTION
from tests.tools.histories.cluster_zxids import made, write
from tests.tools.histories.events import S, action, at, fault, history
from tests.tools.histories.record_runs import UNCLEAN, Run
from tests.tools.named_rows import table

DEFAULT = "brokers/<default>"


def config(at_s, value, entity="topics/t"):
    """None stands for a znode that is not JSON, and a string for the value of the setting."""
    values = {UNCLEAN: value} if isinstance(value, str) else value
    data = "{" if value is None else {"version": 1, "config": values}
    return write(at_s, "0x9", ops={f"/config/{entity}": data}) | {"t_us": at_s * S}


def notify(at_s, entity):
    return made(at_s, "0x9", "/config/changes/config_change_0", version=2, entity_path=entity) | {"t_us": at_s * S}


def settings(*events, created_s=1):
    created = made(created_s, "0x9", "/brokers/topics/t", partitions={"0": [1]}) | {"t_us": created_s * S}
    ordered = sorted([*events, created], key=lambda event: event["t_us"])
    return Settings(history(at(0, "run.config", scale=1, config={}), *ordered, at(60, "run.ended")))


ENABLED = config(10, "true")
BY_DEFAULT = config(10, "true", DEFAULT)
VALUES = {
    "before the change": ([ENABLED], 9.9, {False}),
    "within the clocks' slack": ([ENABLED], 9.95, {False, True}),
    "while it is read": ([ENABLED], 12, {False, True}),
    "afterwards": ([ENABLED], 12.1, {True}),
    "set with the topic": ([config(1, "true")], 2, {True}),
    "default from just before the topic": ([config(0, "true", DEFAULT), notify(1, DEFAULT)], 2, {False, True}),
    "removed": ([ENABLED, config(20, {})], 30, {False}),
    "corrupt znode": ([ENABLED, config(20, None)], 30, {True}),
    "notified default": ([BY_DEFAULT, notify(11, DEFAULT)], 30, {True}),
    "only the topic was notified": ([BY_DEFAULT, notify(11, "topics/t")], 30, {False, True}),
    "broker without the setting": ([config(10, {}, "brokers/1")], 30, {False}),
    "a topic's former value is no default": ([ENABLED, notify(11, DEFAULT), config(20, {})], 30, {False}),
}


@table("events,at_s,values", VALUES)
def test_possible_values(events, at_s, values):
    t_us = round(at_s * S)
    assert settings(*events).possible(UNCLEAN_LEADER_ELECTION, "t", t_us, t_us) == values


CERTAIN = {
    "until it is disabled": ([ENABLED, config(20, "false")], [(10 * S, 20 * S)]),
    "not while it is corrupt": ([ENABLED, config(20, None), config(30, "true")], [(10 * S, 20 * S), (30 * S, FOREVER)]),
    "invalid default": ([ENABLED, config(20, "maybe", DEFAULT)], [(10 * S, 20 * S)]),
    "empty default": ([ENABLED, config(20, {}, DEFAULT)], [(10 * S, FOREVER)]),
    "from the notification": ([BY_DEFAULT, notify(15, DEFAULT), config(20, "maybe")], [(15 * S, 20 * S)]),
}


@table("events,spans", CERTAIN)
def test_setting_is_certainly_enabled(events, spans):
    assert list(settings(*events).certainly_enabled(UNCLEAN_LEADER_ELECTION, "t").spans) == spans


def request(at_s, step, name="elect_unclean"):
    return at(at_s, f"admin.{step}", op="admin-0", action=name)


REQUESTS = {
    "none": ([], False),
    "unanswered": ([request(10, "invoke")], True),
    "within the clocks' slack": ([request(20.05, "invoke")], True),
    "later": ([request(20.1, "invoke")], False),
    "failed 2 s before": ([request(10, "invoke"), request(18, "fail")], True),
    "ended earlier": ([request(10, "invoke"), request(17.9, "ok")], False),
    "another action": ([request(10, "invoke", "elect_preferred")], False),
    "fault without declared effects": (fault(15, 25, effects=None), True),
    "fault with them": (fault(15, 25, Pause()), False),
    "a test drives the cluster": ([action(10, "create_topic")], True),
}


@table("events,allowed", REQUESTS)
def test_request_for_an_unclean_election_at_20_seconds(events, allowed):
    assert settings(*events).allows_unclean_election("t", 20 * S) is allowed


CLEANUP = {
    "defaults": ({}, {"cleanup.policy": "delete"}, (False, False, False)),
    "compaction": ({"log.cleanup.policy": "delete"}, {"cleanup.policy": "compact,delete"}, (True, False, False)),
    "retention of the brokers": ({"log.retention.ms": 1}, {}, (False, True, False)),
    "tombstones of the topic": ({}, {"delete.retention.ms": "0"}, (False, False, True)),
    "tombstones of the brokers": ({"log.cleaner.delete.retention.ms": 0}, {}, (False, False, True)),
}


@table("static,topic,removes", CLEANUP)
def test_settings_that_remove_records(static, topic, removes):
    found = Settings(Run(static, topic).history())
    assert (found.may_compact("t"), found.limits_retention("t"), found.limits_tombstones("t")) == removes


def test_corrupt_config_enables_no_compaction():
    assert not settings(config(10, None)).may_compact("t")


DELAYS = {
    "no effects": ([], True),
    "crash": ([Exit(), DataLoss(), Halt()], False),
    "graceful stop": ([Exit(graceful=True)], True),
    "replication is cut": ([LinkCut(link="data")], False),
    "ZooKeeper is cut too": ([LinkCut(link="data"), LinkCut(link="zookeeper")], True),
    "pause": ([Pause()], True),
}


@table("effects,delays", DELAYS)
def test_faults_that_can_delay_a_config(effects, delays):
    (period,) = attempts(history(*fault(10, 20, *effects)))
    assert can_delay(period) is delays


@table("schema,allowed", {"settings were not always recorded": (4, True), "defaults apply": (5, False)})
def test_old_run_without_settings_may_have_allowed_unclean_elections(schema, allowed):
    unrecorded = History((), (), None, (), schema)
    recorded = History(tuple(Run({}).events), (), None, (), schema)
    assert Settings(unrecorded).allows_unclean_election("t", S) is allowed
    assert not Settings(recorded).allows_unclean_election("t", S)
