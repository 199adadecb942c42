"""KAFKA-4443: a new controller announces leaders before live brokers (before Kafka 0.10.2; also KAFKA-3042)."""

from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.seams import Mutant


async def machines_first(term: Term) -> None:
    """Sends UpdateMetadata last. A newly started broker does not know its leaders yet, and so never follows them."""
    await term.replicas.start()
    await term.partitions.start()
    await term.requests.update_metadata(term.context.registered_ids())


MUTANT = Mutant(
    name="KAFKA-4443",
    description="A new controller sends LeaderAndIsr before newly started brokers know the live brokers.",
    source="https://issues.apache.org/jira/browse/KAFKA-4443",
    replacements=(("controller.start-machines", machines_first),),
    breaks=("replicas-hosted-after-healing",),
)
