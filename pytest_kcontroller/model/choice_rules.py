"""The rules on one result of a selector. The contract, `run-selector` and every run apply them."""

from collections.abc import Iterator
from typing import Any

from pytest_kcontroller.model import policies
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView, default_recipients
from pytest_kcontroller.model.selection import rejection_reason

SAFETY = "safety"
AVAILABILITY = "availability"
ISR = "isr"
RECIPIENTS = "recipients"

ELECTION_RULES = {
    ElectionReason.OFFLINE: AVAILABILITY,
    ElectionReason.PREFERRED: policies.PREFERRED_ELECTION,
    ElectionReason.REASSIGNED: policies.REASSIGNED_ELECTION,
    ElectionReason.CONTROLLED_SHUTDOWN: policies.SHUTDOWN_ELECTION,
}
"""The rule that forbids declining a clean election.

Three are policies, because the `offline` selector still decides for a partition that has no leader.
"""


def choice_problems(
    choice: Any, builtin: LeaderChoice | None, view: PartitionView, reason: ElectionReason, *, defines_preferred: bool
) -> Iterator[tuple[str, str]]:
    """Yields (rule, problem) for each rule that applies to a result. The problem is empty if the rule holds.

    `builtin` is the result of the built-in selector for the same view.
    """
    clean = builtin if builtin is not None and builtin.leader in view.isr else None
    election_rule = policies.UNCLEAN_ELECTION if clean is None else ELECTION_RULES[reason]
    if choice is None:
        may_keep = reason is ElectionReason.OFFLINE or (defines_preferred and reason is ElectionReason.PREFERRED)
        needless = may_keep and view.brokers.live(view.leader)
        if builtin is not None and not needless:
            state = "and unclean elections are allowed" if clean is None else "and in sync"
            yield election_rule, f"no leader is elected, although broker {builtin.leader} is live {state}"
        return

    rejection = rejection_reason(choice, view, reason)
    yield SAFETY, rejection or ""
    if rejection is not None:
        return
    if builtin is not None:
        yield election_rule, ""
    if choice.leader in view.isr:
        yield ISR, "; ".join(_isr_problems(choice, clean, view))
    yield RECIPIENTS, "; ".join(_recipient_problems(choice, view, reason))


def _isr_problems(choice: LeaderChoice, builtin: LeaderChoice | None, view: PartitionView) -> Iterator[str]:
    """`builtin` is None in a preferred election whose preferred replica cannot lead."""
    live = [replica for replica in view.assignment.replicas if view.brokers.live(replica)]
    if lost := [replica for replica in live if replica in view.isr and replica not in choice.isr]:
        yield f"the ISR loses {lost}, which are live and in sync"
    if builtin is not None and (stale := [replica for replica in choice.isr if replica not in builtin.isr]):
        yield f"the ISR keeps {stale}, which are not live"


def _recipient_problems(choice: LeaderChoice, view: PartitionView, reason: ElectionReason) -> Iterator[str]:
    if not choice.recipients:  # the controller uses the default
        return
    default = default_recipients(view.assignment, view.brokers, reason)
    if missing := [broker for broker in default if view.brokers.registered(broker) and broker not in choice.recipients]:
        yield f"brokers {missing} are not notified of the new leader"
    if outsiders := [broker for broker in choice.recipients if broker not in (*view.assignment.replicas, *view.isr)]:
        yield f"brokers {outsiders} are notified, but have no replica"
