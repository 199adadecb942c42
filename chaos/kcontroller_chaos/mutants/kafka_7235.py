"""KAFKA-7235: the controller compares brokers by id only, and so misses a fast restart (before Kafka 2.2)."""

from collections.abc import Mapping

from pytest_kcontroller.model.cluster import Broker
from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "controller.bounced-brokers"


def ignore_bounces(before: Mapping[int, Broker], now: Mapping[int, Broker]) -> list[int]:
    if not original(SEAM)(before, now):
        unchanged(SEAM)
    return []


MUTANT = Mutant(
    name="KAFKA-7235",
    description="A broker that restarts between two reads of /brokers/ids gets no requests and hosts no replicas.",
    source="https://issues.apache.org/jira/browse/KAFKA-7235",
    replacements=((SEAM, ignore_bounces),),
    breaks=("replicas-hosted-after-healing", "metadata-agrees-after-healing"),
)
