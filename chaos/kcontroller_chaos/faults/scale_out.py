"""The `scale_out` fault, which starts one copy of a `command` workload later than the others.

Evidence: the copy is ready and, if the workload has a consumer group, a new member has got its assignment.
"""

from dataclasses import dataclass

from kcontroller_chaos.faults._applications import ApplicationFault


@dataclass(frozen=True, slots=True, kw_only=True)
class ScaleOut(ApplicationFault):
    """Starts the targeted copy of a `command` workload, which does not start with the others. It then stays."""

    kind = "scale_out"
    example = """\
[[faults]]
kind = "scale_out"
target = "workload:command-0/1"
at_s = 1

[[workload]]
kind = "command"
command = "{python} -m billing {bootstrap}"
processes = 2
"""
