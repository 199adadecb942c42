"""Admin actions as campaign entries, as generator output and as methods of kcluster."""

import json
import random  # noqa: TID251 - any stream will do
from pathlib import Path

import pytest

from kcontroller_chaos.admin import (
    ACTIONS,
    GENERATED,
    AdminAction,
    CancelReassignment,
    CreateTopic,
    DeleteTopic,
    Reassign,
    Situation,
)
from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.actions import keys_of
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.fixtures.cluster.kcluster import KCluster

HEAD = '[campaign]\nname = "x"\nduration_s = 20\n'
ENTRY = '[[workload]]\nkind = "admin"\naction = "{}"\nat_s = 1\n'
CATALOGUE = load_catalogue()
EARLIER = Reassign(topic="a", partition=1, replicas=(0, 2))


def situation(*before: AdminAction) -> Situation:
    at = Situation(number=7, nodes=3, up=2, topics={"a": 2, "b": 4}, deleted=("c",), standing={"s": 3})
    for action in before:
        at.add(action)
    return at


SITUATION = situation(EARLIER)
SEEDS = range(50)


def generated(kind: str, at: Situation = SITUATION) -> list[AdminAction]:
    return [ACTIONS[kind].generate_random(at, random.Random(seed)) for seed in SEEDS]


@pytest.mark.parametrize("kind", GENERATED)
def test_generated_action_round_trips_and_has_a_kcluster_method(kind: str) -> None:
    assert all(key.help for key in keys_of(kind))
    assert not {key.name for key in keys_of(kind)} & {"op", "action", "error", "kind", "at_s"}
    for admin in generated(kind):
        action = Action(id="one", definition=admin, stream="s", at_us=5)
        assert Action.of_entry(json.loads(json.dumps(action.entry)), CATALOGUE) == action
        assert admin.check_cluster_size(SITUATION.nodes) is None
    assert kind.startswith(("request_", "legacy_", "withdraw_")) or callable(getattr(KCluster, kind))


def test_file_entries_become_actions(tmp_path: Path) -> None:
    file = tmp_path / "campaign.toml"
    create, delete = (ENTRY.format(kind) + 'topic = "t"\n' for kind in ("create_topic", "delete_topic"))
    file.write_text(HEAD + create + delete)
    campaign = load_campaign(file)
    assert [spec.admin_action for spec in campaign.workload] == [CreateTopic(topic="t"), DeleteTopic(topic="t")]
    assert campaign.partitions == {"t": 1}, "deleted topics count too"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (ENTRY.format("delete_topik"), "campaign.toml:6: `workload.action`: 'delete_topik' is not known\n  -> did you"),
        (ENTRY.format("delete_topic"), "`workload.topic`: the key `topic` is missing"),
        (ENTRY.format("delete_topic") + 'topic = "t"\npartitions = 2\n', "delete_topic has no key `partitions`"),
        (ENTRY.format("delete_topic") + 'topik = "t"\n', "unknown key `topik`\n  -> did you mean `topic`"),
        (ENTRY.format("delete_topic") + "topic = 3\n", "3 is not a string"),
        (ENTRY.format("create_topic") + 'topic = "t"\nreplication_factor = 4\n', "4 replicas do not fit on 3 nodes"),
        (ENTRY.format("reassign") + 'topic = "t"\nreplicas = [0, 3]\n', "there is no node 3"),
        (ENTRY.format("reassign") + 'topic = "t"\nreplicas = [1, 1]\n', "[1, 1] names a node twice"),
        (
            ENTRY.format("add_node") + "partitions = 2\n",
            "add_node has no key `partitions`\n  -> `partitions` belongs to",
        ),
        (ENTRY.format("create_topic").replace("at_s = 1\n", ""), "the key `at_s` is missing"),
    ],
)
def test_invalid_entry_reports_line_and_key(tmp_path: Path, text: str, message: str) -> None:
    file = tmp_path / "campaign.toml"
    file.write_text(HEAD + text)
    with pytest.raises(UsageError) as raised:
        load_campaign(file)
    assert message in str(raised.value)
    assert "campaign.toml:" in str(raised.value)


def test_reassigns_any_topic_and_usually_cancels_the_latest() -> None:
    reassignments = [one for one in generated("reassign") if isinstance(one, Reassign)]
    assert {one.topic for one in reassignments} == {"a", "b", "s"}
    assert {one.whole_topic for one in reassignments} == {True, False}
    assert {node for one in reassignments for node in one.replicas} == {0, 1, 2}, "dead ones too"
    last = reassignments[0]
    cancelled = [CancelReassignment.generate_random(situation(EARLIER, last), random.Random(s)) for s in SEEDS]
    of_last = [(one.topic, one.partition) == (last.topic, last.partition) for one in cancelled]
    assert len(SEEDS) > sum(of_last) > len(SEEDS) / 2
    assert not CancelReassignment.possible(situation())


def test_deletes_only_existing_topics_and_may_recreate_them() -> None:
    nothing = Situation(number=0, nodes=3, up=3)
    assert not DeleteTopic.possible(nothing)
    assert {one.parameters["topic"] for one in generated("delete_topic")} == {"a", "b"}
    assert {one.parameters["topic"] for one in generated("create_topic")} == {"drawn-7", "c"}
    assert max(one.parameters["replication_factor"] for one in generated("create_topic")) == SITUATION.up
    assert DeleteTopic(topic="a").topics_after(SITUATION.topics) == {"b": 4}
    assert CreateTopic(topic="c", partitions=3).topics_after(SITUATION.topics) == {"a": 2, "b": 4, "c": 3}
