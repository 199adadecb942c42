"""The `evict` fault, which ends the membership of a user's consumers.

Evidence: the coordinator confirms that it has removed a member.
"""

from dataclasses import dataclass

from kcontroller_chaos.faults._applications import ApplicationFault


@dataclass(frozen=True, slots=True, kw_only=True)
class Evict(ApplicationFault):
    """Removes all members from a `command` workload's consumer group, as Kafka does when their sessions expire."""

    kind = "evict"
    example = """\
[[faults]]
kind = "evict"
at_s = 1

[[workload]]
kind = "command"
command = "{python} -m billing {bootstrap}"
"""
