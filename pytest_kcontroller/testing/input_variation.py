"""Adds the inputs to a contract's case that only some plugins read, so that the others do not pay for them."""

import random  # noqa: TID251 - seeded below
from collections import Counter
from collections.abc import Collection, Sequence

from pytest_kcontroller.model.cluster import NO_LEADER
from pytest_kcontroller.model.cluster_view import Input
from pytest_kcontroller.model.kafka_config import MIN_INSYNC_REPLICAS, UNCLEAN_LEADER_ELECTION
from pytest_kcontroller.testing.names import Names
from pytest_kcontroller.testing.rules import Case, compact

_Partitions = dict[int, tuple[list[int], int]]

_CONFIGS = {
    MIN_INSYNC_REPLICAS.name: ("1", "2", "3", "8"),
    UNCLEAN_LEADER_ELECTION.name: ("false", "true"),
    "cleanup.policy": ("delete", "compact", "compact,delete"),
    "retention.ms": ("-1", "60000", "604800000"),
    "retention.bytes": ("-1", str(2**40)),
}
_TOPICS = ("audit", "eu.payments.v2", "__consumer_offsets")


def vary_election(case: Case, inputs: Collection[Input], names: Names) -> Case:
    """Returns the case with values for `inputs` that agree with its partition. They depend only on the arguments."""
    rng = random.Random(repr(case))
    brokers = [*case["replicas"], *case.get("other_brokers", ())]
    varied = dict(case)
    if Input.CONFIG in inputs:
        varied["config"] = _config(rng)
        if case["reason"] == "offline" and not case.get("unclean_allowed"):
            varied["config"].pop(UNCLEAN_LEADER_ELECTION.name, None)
    if Input.CONTROLLER in inputs:
        varied["controller"] = rng.choice([*brokers, max(brokers) + 1])
        if varied["controller"] not in brokers:
            varied["other_brokers"] = [*case.get("other_brokers", ()), varied["controller"]]
    if Input.OUT_OF_SYNC in inputs:
        counts = Counter(replica for replica in case["replicas"] if replica not in case["isr"])
        counts.update({broker: rng.choice((0, 0, 1, 2, 500)) for broker in brokers})
        varied["out_of_sync"] = dict(+counts)
    if Input.TOPICS in inputs:
        own = {number: _led(rng, replicas) for number, replicas in case.get("existing", {}).items()}
        topics = _other_topics(rng, case, brokers, names) | ({case.get("topic", "orders"): own} if own else {})
        leaders = Counter(leader for topic in topics.values() for _, leader in topic.values())
        if case["leader"] != NO_LEADER:
            leaders[case["leader"]] += 1
        varied |= {"topics": topics, "leaders": dict(leaders)}
    return varied


def vary_request(case: Case, inputs: Collection[Input], names: Names) -> Case:
    """Like `vary_election`. An empty cluster stays empty, because some rules apply only there."""
    rng = random.Random(repr(case))
    varied = dict(case)
    if Input.CONFIG in inputs:
        varied["config"] = _config(rng)
    if Input.TOPICS in inputs and "replicas" in case:
        brokers = case["brokers"]
        dead = max(brokers) + 1
        topics = _other_topics(rng, case, [*brokers, dead], names)
        first = case.get("first_partition", 0)
        to_place = range(first, first + case["partitions"])
        kept = [(replicas, replicas[0]) for n, replicas in case.get("existing", {}).items() if n not in to_place]
        partitions = [*kept, *(placed for topic in topics.values() for placed in topic.values())]
        varied |= compact(topics=topics)
        varied["replicas"] = dict(Counter(b for replicas, _ in partitions for b in replicas if b in brokers))
        varied["leaders"] = dict(Counter(leader for _, leader in partitions if leader in brokers))
    return varied


def _config(rng: random.Random) -> dict[str, str]:
    return {key: rng.choice(values) for key, values in _CONFIGS.items() if rng.randrange(2)}


def _other_topics(rng: random.Random, case: Case, brokers: list[int], names: Names) -> dict[str, _Partitions]:
    own = case.get("topic", "orders")
    candidates = [name for name in dict.fromkeys((*names.topics.all, *_TOPICS)) if name != own]
    topics = {}
    for name in rng.sample(candidates, min(len(candidates), rng.randrange(4))):
        factor = rng.randint(1, min(len(brokers), 3))
        topics[name] = {number: _led(rng, rng.sample(brokers, factor)) for number in range(rng.choice((1, 2, 5)))}
    return topics


def _led(rng: random.Random, replicas: Sequence[int]) -> tuple[list[int], int]:
    return list(replicas), rng.choice((replicas[0], replicas[0], *replicas, NO_LEADER))
