"""junit.xml: one test case per run, so that a CI server shows campaigns as it shows tests.

The file is valid against junit-10.xsd, the schema that pytest and Jenkins's xUnit plugin use.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from itertools import groupby
from pathlib import PurePath
from xml.etree import ElementTree

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.summary import Run, Summary
from kcontroller_reports.output.overview import replay_command
from kcontroller_reports.tables import PARTS
from pytest_kcontroller.model.text import printable

#: The child element of a test case, by verdict. A run that held has none, and a known failure is skipped, like an xfail.
_ELEMENTS: dict[str, str] = {Outcome.VIOLATED: "failure", Outcome.ENVIRONMENT: "error", Outcome.UNKNOWN: "error"}
_ATTRIBUTES = {"failure": "failures", "error": "errors", "skipped": "skipped"}


def junit_xml(summary: Summary) -> bytes:
    """Returns the file, with one suite per campaign. Control characters are escaped, because XML cannot hold them."""
    labels = {setup.name: setup.label for setup in summary.setups}
    root = ElementTree.Element("testsuites", {"name": "kcontroller", **_totals(summary.runs)})
    del root.attrib["skipped"]  # the schema allows it on suites only
    for campaign, runs in groupby(summary.runs, key=lambda run: run.campaign):
        group = list(runs)
        suite = ElementTree.SubElement(root, "testsuite", {"name": printable(campaign), **_totals(group)})
        for run, name in zip(group, _names(group, labels), strict=True):
            _case(suite, run, name)
    ElementTree.indent(root)
    return bytes(ElementTree.tostring(root, encoding="utf-8", xml_declaration=True)) + b"\n"


def _names(runs: Sequence[Run], labels: Mapping[str, str]) -> list[str]:
    """Returns unique test case names, because CI servers keep only one case of each name.

    A seed that ran more than once gets its setup added, and then its run id and directory if that is not enough.
    """
    names = [run.run if run.seed is None else f"seed-{run.seed}" for run in runs]
    suffixes: tuple[Callable[[Run], str], ...] = (
        lambda run: labels[run.setup],
        lambda run: run.run,
        lambda run: run.directory,
    )
    for suffix_of in suffixes:
        counts = Counter(names)
        pairs = [(name, suffix_of(run)) for name, run in zip(names, runs, strict=True)]
        names = [f"{name} ({suffix})" if counts[name] > 1 and suffix else name for name, suffix in pairs]
    return names


def _totals(runs: Sequence[Run]) -> dict[str, str]:
    counts = {name: sum(_element(run) == element for run in runs) for element, name in _ATTRIBUTES.items()}
    return {"tests": str(len(runs)), **{name: str(count) for name, count in counts.items()}, "time": _seconds(runs)}


def _element(run: Run) -> str | None:
    return "skipped" if run.known else _ELEMENTS.get(run.verdict)


def _seconds(runs: Sequence[Run]) -> str:
    return f"{sum(run.duration_us or 0 for run in runs) / 1e6:.3f}"


def _case(suite: ElementTree.Element, run: Run, name: str) -> None:
    campaign, duration = printable(run.campaign), _seconds([run])
    case = ElementTree.SubElement(suite, "testcase", classname=campaign, name=printable(name), time=duration)
    if (element := _element(run)) is not None:
        reason = printable(f"known: {run.known}" if run.known else run.reason or "no reason was recorded")
        outcome = ElementTree.SubElement(case, element, message=reason)
        if element != "skipped":
            outcome.set("type", run.verdict)
        command = replay_command(run.directory, run.seed)
        outcome.text = reason if command is None else f"{reason}\n{printable(command)}"
    facts = {
        "kc.seed": "" if run.seed is None else str(run.seed),
        "kc.schedule": str(PurePath(run.directory) / "schedule.jsonl"),
        **{f"kc.verdict.{part}": run.parts[part] or Outcome.UNKNOWN for part in PARTS},
    }
    output = ElementTree.SubElement(case, "system-out")  # the schema allows no properties in a test case
    output.text = "".join(f"{key}={printable(value)}\n" for key, value in facts.items())
