"""A deliberate difference passes on either side, and excuses nothing beyond its cause."""

import tempfile
from copy import deepcopy
from functools import cache
from pathlib import Path
from types import SimpleNamespace

import pytest

from kcontroller_chaos.conformance import causes
from kcontroller_chaos.conformance.checking import Controller
from kcontroller_chaos.conformance.comparison import compare
from kcontroller_chaos.conformance.deliberate import DELIBERATE
from kcontroller_chaos.conformance.differences import Aspect
from kcontroller_chaos.conformance.player import written
from kcontroller_chaos.conformance.recordings import Recording, builtin_recordings, read_recordings
from kcontroller_chaos.conformance.situation import ELECTION, Situation

CITED = sorted({name for one in DELIBERATE for name in one.recordings})


@cache
def plays(name):
    """Returns Kafka's recording and the built-in controller's."""
    (kafka,) = read_recordings(names=[name])
    with tempfile.TemporaryDirectory() as directory:
        log = Controller().play(kafka.up_to(len(kafka.log) - 1).scenario, Path(directory) / "cluster")
    for entry, recorded in zip(log, kafka.log, strict=True):
        for key in entry.keys() - recorded.keys():  # older recordings lack the optional results
            del entry[key]
    return kafka, Recording(kafka.scenario, "built-in", log)


def test_exactly_the_differences_with_a_recording_excuse_something():
    assert [one.situation for one in DELIBERATE if bool(one.recordings) != (one.scopes.__name__ != "<lambda>")] == []


@pytest.mark.slow
def test_kafka_passes_its_own_recordings_even_where_it_never_settles():
    for recording in builtin_recordings():
        comparison = compare(recording, recording.log)
        assert (comparison.differences, set(comparison.excused) - {causes.SETTLING}) == ([], set()), recording.name


@pytest.mark.slow
@pytest.mark.parametrize("name", CITED)
def test_either_behaviour_passes(name):
    kafka, builtin = plays(name)
    assert [compare(kafka, side.log, builtin.log).differences for side in (kafka, builtin)] == [[], []]


@pytest.mark.slow
@pytest.mark.parametrize("name", CITED)
def test_a_cause_is_recognised_on_either_side(name):
    kafka, builtin = plays(name)
    if kafka.log[-1].get("restless"):
        kafka = kafka.up_to(len(kafka.log) - 2)
    comparison = compare(builtin, kafka.log)
    assert comparison.differences == []
    assert comparison.excused == compare(kafka, builtin.log).excused


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cause", "name", "expected"),
    [
        # Each recording also has steps that only resemble the cause.
        (causes.election_without_state, "1018", {29: [ELECTION]}),  # earlier elections of partitions with a state
        (causes.deleted_while_moved, "short-moves", {}),  # the reassignment has completed
        (causes.deleted_while_moved, "seed-49", {13: ["/brokers/topics/t0"]}),
        (
            causes.moved_without_state,
            "never-led-cancelled",
            {2: ["t0-0"], 4: ["t0-0"], 5: ["t0-0"]},
        ),  # 3 changes nothing
        (causes.failover_with_such_a_move, "never-led", {5: [causes.SETTLING]}),
        (causes.failover_with_such_a_move, "never-led-cancelled", {}),  # the partition has got a leader
        (causes.plan_with_duplicates, "rejections", {3: ["t0-1"]}),
        (causes.leader_dropped, "cancellations", {9: ["t0-0"], 10: ["t0-1"], 12: ["t0-2"]}),  # 7 drops a follower
        (causes.in_sync_replicas_dropped, "cancellations", {12: ["t0-2"]}),
        (causes.target_elected, "leaderless-moves", {8: ["t1-0"]}),
        (causes.target_elected, "cancellations", {}),  # elections within the ISR
        (causes.target_cannot_lead, "unavailable-target", {3: ["t0-0"], 4: ["t0-0"], 5: ["t0-0", "t0-1"]}),
        (causes.target_cannot_lead, "leaderless-moves", {}),  # no old replica can lead either
        (causes.rejected_alter_partition, "rejections", {2: ["t0-0"]}),
        (causes.rejected_alter_partition, "cancellations", {}),
    ],
)
def test_a_cause_is_present_only_at_its_steps(cause, name, expected):
    kafka, builtin = plays(name)
    found, before = {}, (Situation(), Situation())
    for number, (step, *entries) in enumerate(zip(kafka.scenario.steps, kafka.log, builtin.log, strict=False)):
        after = tuple(side.after(step, entry) for side, entry in zip(before, entries, strict=True))
        if scopes := sorted(set(cause(causes.Moment(step, tuple(entries), before, after)))):
            found[number] = scopes
        before = after
    assert found == expected


def with_metadata(name, step, partition, **fields):
    """Compares Kafka's recording with the built-in controller's log, after changing one stub's metadata in it."""
    kafka, builtin = plays(name)
    log = deepcopy(builtin.log)
    log[step]["cache"]["101"][partition] |= fields
    return [(one.step, one.partition) for one in compare(kafka, log).differences]


def test_the_recording_checks_a_partition_until_it_diverges_and_the_others_to_the_end():
    assert with_metadata("cancellations", 8, "t0-0", le=99) == [(8, "t0-0")]
    assert with_metadata("cancellations", 9, "t0-0", le=99) == []
    assert with_metadata("cancellations", 15, "t0-0", le=99) == []
    assert with_metadata("cancellations", 15, "t0-3", le=99) == [(15, "t0-3")]


@pytest.mark.parametrize(
    ("name", "step", "partition", "third"),
    [
        ("cancellations", 8, "t0-0", False),
        ("cancellations", 9, "t0-0", True),
        ("cancellations", 15, "t0-0", True),
        ("cancellations", 15, "t0-3", False),
        ("never-led", 5, "t0-0", True),  # Kafka never settles
    ],
)
def test_a_diverged_scope_is_compared_with_the_built_in_controller(name, step, partition, third):
    kafka, builtin = plays(name)
    log = deepcopy(builtin.log)
    log[step]["cache"]["101"][partition] = {"leader": 999}
    comparison = compare(kafka, log, builtin.log)
    assert ([one.step for one in comparison.differences], comparison.third_behaviour) == ([step], third)


def test_a_diverged_partition_cannot_mix_both_behaviours():
    kafka, builtin = plays("cancellations")
    log = [*builtin.log[:9], builtin.log[9] | {"got": kafka.log[9]["got"]}]
    assert compare(kafka, log, builtin.log).third_behaviour


def test_never_settling_is_excused_only_as_recorded_and_without_a_crash():
    kafka, builtin = plays("never-led")
    crashed = [*kafka.log[:-1], kafka.log[-1] | {"exited": [1, 2]}]
    assert compare(kafka, kafka.log).differences == []
    assert [one.aspect for one in compare(kafka, crashed).differences] == [Aspect.SETTLING]
    assert [one.aspect for one in compare(builtin, kafka.log).differences] == [Aspect.SETTLING]


@pytest.mark.parametrize("path", ["/brokers/topics/t0", "/brokers/topics/t0/partitions/0/state"])
def test_an_empty_write_is_logged_and_a_version_check_is_not(path):
    ops = [SimpleNamespace(type=kind, path=path, data=None) for kind in ("check", "set")]
    assert written([SimpleNamespace(rejected=False, ops=ops)]) == {path: [{"invalid": ""}]}


def test_a_cause_without_a_difference_excuses_no_later_step():
    kafka, _ = plays("cancellations")
    log = deepcopy(kafka.log)
    log[13]["cache"]["101"]["t0-0"]["le"] = 99
    assert [one.step for one in compare(kafka, log).differences] == [13]


def test_a_rejected_alter_partition_excuses_only_the_offline_replicas():
    assert with_metadata("rejections", 2, "t0-0", offline=[102]) == []
    assert with_metadata("rejections", 1, "t0-0", offline=[102]) == [(1, "t0-0")]
    assert with_metadata("rejections", 2, "t0-0", leader=102) == [(2, "t0-0")]


@pytest.mark.parametrize("restless", [(True, False), (False, True), (True, True)])
def test_never_settling_without_a_cause_is_a_difference(restless):
    kafka, _ = plays("short-moves")
    recorded, actual = ([kafka.log[0], kafka.log[1] | {"restless": flag}] for flag in restless)
    (difference,) = compare(Recording(kafka.scenario, "kafka", recorded), actual).differences
    assert (difference.step, difference.aspect) == (1, Aspect.SETTLING)


@pytest.mark.parametrize(
    ("step", "change", "aspect"),
    [
        (1, lambda entry: entry["brokers"]["101"].update({"103": None}), Aspect.BROKERS),
        (1, lambda entry: entry.update(exited=[1]), Aspect.EXITED),
        (2, lambda entry: entry.update(ans="ConnectionClosedError"), Aspect.RESPONSE),
        (2, lambda entry: entry.update(ans=["move", 0, [["t0", 0, 39]]]), Aspect.PARTITION_RESPONSE),
        (2, lambda entry: entry["znodes"].pop("/brokers/topics/t0"), Aspect.ASSIGNMENT),
        (2, lambda entry: (values := entry["znodes"]["/brokers/topics/t0"]).append(values[-1]), Aspect.REWRITES),
        (2, lambda entry: entry["znodes"].pop("/brokers/topics/t0/partitions/0/state"), Aspect.STATE),
        (2, lambda entry: entry["got"]["103"].pop(), Aspect.REQUESTS),
        (4, lambda entry: entry["plan"].clear(), Aspect.PLAN),
        (6, lambda entry: entry["nodes"]["/admin/delete_topics"].append("t0"), Aspect.ZNODE),
    ],
)
def test_every_result_is_compared(step, change, aspect):
    kafka, _ = plays("short-moves")
    log = deepcopy(kafka.log)
    change(log[step])
    first = compare(kafka, log).differences[0]
    assert (first.step, first.aspect) == (step, aspect)
