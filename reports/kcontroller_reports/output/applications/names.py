"""Calls an application by its command line, where a run has only the id of its workload."""

import re
from collections.abc import Sequence
from dataclasses import replace

from kcontroller_reports.formatting import shorten_words
from kcontroller_reports.output.timelines import Application, Fault, Timeline

_DIRECTORY = re.compile(r"(?<![^ =])[^ =]*/(?=[^ /]+)")
_WORKLOAD = re.compile(r"(?:the workload |workload:)(?P<id>[\w-]+)(?:/(?P<copy>\d+))?")
_LETTERS = 32


def short_name(application: Application, letters: int = _LETTERS) -> str:
    """Returns the start of its command line, without directories."""
    return shorten_words(_DIRECTORY.sub("", application.command[:2_000]), letters)


def with_names(text: str, applications: Sequence[Application], quote: str = "`") -> str:
    """Replaces `workload:ID` and `the workload ID` in the text."""
    names = {application.workload: short_name(application) for application in applications}

    def name(match: re.Match[str]) -> str:
        if match["id"] not in names:
            return match[0]
        copy = f"copy {match['copy']} of " if match["copy"] else ""
        return f"{copy}{quote}{names[match['id']]}{quote}"

    return _WORKLOAD.sub(name, text)


def with_named_faults(timeline: Timeline) -> list[Fault]:
    return [replace(fault, workload=with_names(fault.workload, timeline.applications, "")) for fault in timeline.faults]
