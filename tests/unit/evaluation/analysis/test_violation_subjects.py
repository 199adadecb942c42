"""What a witness is about, and how two subjects relate."""

import pytest

from kcontroller_chaos.analysis.subjects import Subject, subjects_of
from kcontroller_chaos.analysis.violations import Violation
from tests.tools.histories.cluster_verdicts import state_path

T0 = Subject("t", 0)


def nodes(*ids):
    return Subject(node_set=frozenset(ids))


WITNESSES = {
    "none": (None, [Subject()]),
    "topic": ({"topic": "t"}, [Subject("t")]),
    "partition by number": ({"topic": "t", "partition": 0}, [T0]),
    "partition by name": ({"topic": "t", "partition": "t-0"}, [T0]),
    "metadata of a partition": ({"what": "t-0"}, [T0]),
    "other metadata": ({"what": "brokers"}, [Subject()]),
    "list of partitions": ({"partitions": ["t-0", 5, "all", "a-b-1"]}, [T0, Subject("a-b", 1)]),
    "count of partitions": ({"partitions": 3}, [Subject()]),
    "state znode": ({"path": state_path()}, [T0]),
    "config znode": ({"path": "/config/topics/t"}, [Subject("t")]),
    "partition and its topic's znode": ({"partition": "t-0", "path": "/brokers/topics/t"}, [T0]),
    "other znode": ({"path": "/lock"}, [Subject(path="/lock")]),
    "path that is no text": ({"path": 5}, [Subject()]),
    "process and broker": ({"node": "node-1.2", "broker": 3}, [nodes(1, 3)]),
}


@pytest.mark.parametrize(("witness", "expected"), WITNESSES.values(), ids=WITNESSES)
def test_the_witness_names_the_subject(witness, expected):
    assert subjects_of(Violation(witness=witness, seen="u-9 is offline"), from_text=False) == expected


TEXTS = {
    "witness first": ({"partition": "t-0"}, "u-1", "u-2"),
    "then the place": (None, "t-0", "u-2"),
    "then the message": (None, "node-1", "t-0 is offline"),
}


@pytest.mark.parametrize(("witness", "where", "seen"), TEXTS.values(), ids=TEXTS)
def test_the_text_of_a_users_rule_can_name_the_partition(witness, where, seen):
    assert subjects_of(Violation(witness=witness, where=where, seen=seen), from_text=True) == [T0]


RELATIONS = {
    "nothing named": (Subject(), Subject(), []),
    "same partition": (T0, T0, ["overlaps", "covers"]),
    "topic and its partition": (Subject("t"), T0, ["overlaps", "covers"]),
    "another topic": (T0, Subject("u", 0), ["conflicts_with"]),
    "partition and node": (T0, nodes(1), []),
    "node and partition": (nodes(1), T0, []),
    "same znode": (Subject(path="/a"), Subject(path="/a"), ["covers"]),
    "another znode": (Subject(path="/a"), Subject(path="/b"), ["conflicts_with"]),
    "same node": (nodes(1), nodes(1), ["overlaps", "covers"]),
    "one of two nodes": (nodes(1), nodes(1, 2), ["overlaps"]),
    "another node": (nodes(1), nodes(2), ["conflicts_with"]),
}


@pytest.mark.parametrize(("subject", "other", "expected"), RELATIONS.values(), ids=RELATIONS)
def test_relations(subject, other, expected):
    assert [name for name in ("conflicts_with", "overlaps", "covers") if getattr(subject, name)(other)] == expected
