"""The verdict of a plugin's own rule on a plan."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from pytest_kcontroller.errors import ExitCode
from pytest_kcontroller.runtime.own_rule import METHOD, Ruling
from pytest_kcontroller.utils.text import printable
from pytest_kcontroller.utils.wording import pluralize

_MAX_LISTED = 5
_FRAME = re.compile(r'^  File "(.+)", line (\d+), in .+\n    (.+)', re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Finding:
    topic: str
    problem: str
    traceback: str

    def describe(self) -> str:
        """Adds the failed line to a generic problem, such as a crash or an assertion without a message."""
        text = f"topic {self.topic!r}: {self.problem}"
        frames = _FRAME.findall(self.traceback)
        if METHOD not in self.problem or not frames:
            return text
        file, number, source = frames[-1]
        return f"{text} at {file}:{number}: {source}"


@dataclass(slots=True)
class PlanVerdict:
    requests: int = 0
    breaches: list[Finding] = field(default_factory=list)
    undecided: list[Finding] = field(default_factory=list)

    def add(self, topic: str, ruling: Ruling) -> None:
        self.requests += 1
        if ruling.problem:
            findings = self.breaches if ruling.decided else self.undecided
            findings.append(Finding(topic, ruling.problem, ruling.traceback))

    @property
    def status(self) -> ExitCode:
        if self.breaches:
            return ExitCode.VIOLATED
        return ExitCode.UNKNOWN if self.undecided else ExitCode.OK

    def lines(self) -> list[str]:
        """Describes the findings, with the breaches last."""
        total = pluralize(self.requests, "request")
        return [
            *_describe(
                f"the strategy's own rule gave no verdict in {len(self.undecided)} of {total}", self.undecided, 1
            ),
            *_describe(f"the plan breaks the strategy's own rule in {len(self.breaches)} of {total}", self.breaches),
        ]


class OrderVerdict(PlanVerdict):
    """The verdict of a selector's rule. `requests` are elections, and `undecided` has one finding for each batch."""

    def lines(self) -> list[str]:
        total = pluralize(self.requests, "election")
        return [
            *_describe("the selector's own rule gave no verdict", self.undecided, 1),
            *_describe(f"the plan breaks the selector's own rule in {len(self.breaches)} of {total}", self.breaches),
        ]


def _describe(heading: str, findings: Sequence[Finding], limit: int = _MAX_LISTED) -> list[str]:
    if not findings:
        return []
    ending = ", such as:" if len(findings) > limit else ":"
    listed = [printable(f"  {finding.describe()}") for finding in findings[:limit]]
    return [heading + ending, *listed]
