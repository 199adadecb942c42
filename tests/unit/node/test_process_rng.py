"""The random streams of a node's real processes."""

from pytest_kcontroller.node.process import rng_of
from pytest_kcontroller.node.settings import NodeSettings


def first_topic_id(node, history):
    settings = NodeSettings(node_id=node, zookeeper="localhost:2181", listen="localhost:9092", history=history)
    return rng_of(settings).stream("topic-ids").random()


def test_no_two_processes_generate_the_same_topic_ids():
    processes = [(1, "h/node-1.jsonl"), (1, "h/node-1.2.jsonl"), (1, "h/node-1.3.jsonl"), (2, "h/node-2.jsonl")]
    assert len({first_topic_id(*process) for process in processes}) == len(processes)
    assert first_topic_id(1, "h/node-1.jsonl") == first_topic_id(1, None)
