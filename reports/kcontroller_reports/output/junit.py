"""junit.xml: one test case per run, so that a CI server shows campaigns as it shows tests.

The file is valid against junit-10.xsd, the schema that pytest and Jenkins's xUnit plugin use.
"""

import shutil
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from pathlib import PurePath
from tempfile import SpooledTemporaryFile
from typing import IO
from xml.etree import ElementTree

from kcontroller_chaos.checking import Outcome
from kcontroller_reports.aggregates.history.shortfalls import Shortfall
from kcontroller_reports.aggregates.history.values import Missing
from kcontroller_reports.aggregates.run import Run
from kcontroller_reports.aggregates.summary import Setup
from kcontroller_reports.output.commands import replay_command
from kcontroller_reports.output.history_text import missing_text
from kcontroller_reports.output.shortfall_text import shortfall_line
from kcontroller_reports.tables import PARTS
from pytest_kcontroller.utils.text import printable

#: The child element of a test case, by verdict. A run that held has none, and a known failure is skipped, like an xfail.
_ELEMENTS: dict[str, str] = {Outcome.VIOLATED: "failure", Outcome.ENVIRONMENT: "error", Outcome.UNKNOWN: "error"}
_ATTRIBUTES = {"failure": "failures", "error": "errors", "skipped": "skipped"}
_IN_MEMORY_BYTES = 1024 * 1024


def write_junit(
    file: IO[bytes],
    setups: Sequence[Setup],
    runs: Iterable[Run],
    missing: Sequence[Missing] = (),
    shortfalls: Sequence[Shortfall] = (),
) -> None:
    """Writes one suite per campaign, in one pass over `runs`, which are ordered by campaign and seed.

    An element's totals precede its children, so the children wait in a temporary file. Control characters are escaped,
    because XML cannot hold them.
    """
    labels = {setup.name: setup.label for setup in setups}
    totals = Counter[str]()
    with SpooledTemporaryFile(_IN_MEMORY_BYTES) as suites:
        for campaign, group in groupby(runs, key=lambda run: run.campaign):
            totals += _write_suite(suites, campaign, _named(group, labels))
        failing = [shortfall.missing for shortfall in shortfalls]
        skipped = [("batch", missing_text(gap)) for gap in missing if gap not in failing]
        totals += _write_messages(suites, "missing runs", "skipped", skipped)
        without_case = (shortfall for shortfall in shortfalls if shortfall.kind != "unfinished")
        errors = [(shortfall.kind, shortfall_line(shortfall)) for shortfall in without_case]
        totals += _write_messages(suites, "incomplete night", "error", errors)
        attributes = _attributes("kcontroller", totals)
        del attributes["skipped"]  # the schema allows it on suites only
        file.write(b"<?xml version='1.0' encoding='utf-8'?>\n")
        _write_element(file, "", "testsuites", attributes, suites)


def _write_suite(file: IO[bytes], campaign: str, runs: Iterable[tuple[Run, str]]) -> Counter[str]:
    totals = Counter[str]()
    with SpooledTemporaryFile(_IN_MEMORY_BYTES) as cases:
        for run, name in runs:
            totals.update({"tests": 1, "us": run.duration_us or 0, _element(run) or "passed": 1})
            cases.write(_case(run, name))
        _write_element(file, "  ", "testsuite", _attributes(printable(campaign), totals), cases)
    return totals


def _write_messages(file: IO[bytes], title: str, element: str, messages: Sequence[tuple[str, str]]) -> Counter[str]:
    """Writes a suite with a case for each name and message, unless there is none."""
    if not messages:
        return Counter()
    totals = Counter({"tests": len(messages), element: len(messages)})
    suite = ElementTree.Element("testsuite", _attributes(title, totals))
    for number, (name, message) in enumerate(messages, 1):
        case = ElementTree.SubElement(suite, "testcase", classname=title, name=f"{name}-{number}", time="0.000")
        outcome = ElementTree.SubElement(case, element, message=printable(message))
        if element == "error":
            outcome.set("type", Outcome.UNKNOWN)
    ElementTree.indent(suite, level=1)
    file.write(f"  {ElementTree.tostring(suite, encoding='unicode')}\n".encode(errors="xmlcharrefreplace"))
    return totals


def _write_element(file: IO[bytes], indent: str, tag: str, attributes: dict[str, str], children: IO[bytes]) -> None:
    start = ElementTree.tostring(ElementTree.Element(tag, attributes), encoding="unicode").removesuffix(" />")
    file.write(f"{indent}{start}>\n".encode(errors="xmlcharrefreplace"))
    children.seek(0)
    shutil.copyfileobj(children, file)
    file.write(f"{indent}</{tag}>\n".encode())


def _named(runs: Iterable[Run], labels: Mapping[str, str]) -> Iterator[tuple[Run, str]]:
    """Gives a campaign's runs unique names, because CI servers keep only one case of each name.

    A seed that ran more than once gets its setup added, and then its run id and directory if that is not enough.
    """
    suffixes: tuple[Callable[[Run], str], ...] = (
        lambda run: labels[run.setup],
        lambda run: run.run,
        lambda run: run.directory,
    )
    seedless = set[str]()  # damaged runs come first, and their ids may look like the names of seeds
    for name, same in groupby(runs, key=lambda run: run.run if run.seed is None else f"seed-{run.seed}"):
        group = list(same)
        names = [name] * len(group)
        for suffix_of in suffixes:
            counts = Counter(names)
            pairs = zip(names, map(suffix_of, group), strict=True)
            names = [
                f"{name} ({more})" if (counts[name] > 1 or name in seedless) and more else name for name, more in pairs
            ]
        if group[0].seed is None and name.startswith("seed-"):
            seedless.update(names)
        yield from zip(group, names, strict=True)


def _attributes(name: str, totals: Counter[str]) -> dict[str, str]:
    counts = {attribute: str(totals[element]) for element, attribute in _ATTRIBUTES.items()}
    return {"name": name, "tests": str(totals["tests"]), **counts, "time": _seconds(totals["us"])}


def _element(run: Run) -> str | None:
    return "skipped" if run.known or run.not_applicable else _ELEMENTS.get(run.verdict)


def _seconds(us: int) -> str:
    return f"{us / 1e6:.3f}"


def _case(run: Run, name: str) -> bytes:
    campaign = printable(run.campaign)
    duration = _seconds(run.duration_us or 0)
    case = ElementTree.Element("testcase", classname=campaign, name=printable(name), time=duration)
    if (element := _element(run)) is not None:
        reason = run.not_applicable or run.reason or "no reason was recorded"
        reason = printable(f"known: {run.known}" if run.known else reason)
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
    ElementTree.indent(case, level=2)
    return f"    {ElementTree.tostring(case, encoding='unicode')}\n".encode(errors="xmlcharrefreplace")
