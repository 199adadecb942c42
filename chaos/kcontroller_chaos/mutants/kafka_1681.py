"""KAFKA-1681: a new controller does not resume topic deletions (before Kafka 0.9)."""

from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.seams import Mutant, unchanged

SEAM = "controller.resume-deletions-at-start"


async def do_not_resume(term: Term) -> None:
    """Resumes no topic deletions, so they wait for another deletion or a broker start."""
    if not term.context.deletions.queued:
        unchanged(SEAM)


MUTANT = Mutant(
    name="KAFKA-1681",
    description="A topic deletion interrupted by a failover does not resume until another topic is deleted.",
    source="https://issues.apache.org/jira/browse/KAFKA-1681",
    replacements=((SEAM, do_not_resume),),
    breaks=("deleted-topics-are-gone",),
)
