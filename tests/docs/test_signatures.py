"""The signatures in handwritten tables match the code: parameter names, order and keyword-only parameters."""

import inspect
import re
from collections.abc import Iterator
from inspect import Parameter

import pytest
from pages import ROOT, section

from pytest_kcontroller.fixtures.brokers.kafka_release import KafkaRelease, ReleaseBroker

CALLED = {"`kafka_release`": (KafkaRelease, ReleaseBroker)}
"""Maps a section of docs/2-other-uses/kafka-releases.md to the classes that it describes."""
POSITIONAL = Parameter.POSITIONAL_OR_KEYWORD


def signatures(title: str) -> Iterator[tuple[str, str, inspect.Signature]]:
    """Yields each signature's text, name and parsed form. Example calls are skipped."""
    rows = re.findall(r"^\| (`.*?`) \|", section(ROOT / "docs/2-other-uses/kafka-releases.md", title), re.MULTILINE)
    for row in rows:
        for written, name, arguments in re.findall(r"`((\w+)\((.*?)\))`", row):
            try:
                yield written, name, inspect.signature(eval(f"lambda self, {arguments}: None"))
            except SyntaxError:
                continue


def agree(documented: inspect.Signature, member: object) -> bool:
    """True if every documented parameter matches the code and no required one is missing."""
    assert callable(member)
    takes = inspect.signature(member).parameters
    by_place = [name for name, one in documented.parameters.items() if one.kind is POSITIONAL]
    return (
        by_place == list(takes)[: len(by_place)]
        and all(
            (real := takes.get(name)) is not None and real.kind is one.kind and one.default in (one.empty, real.default)
            for name, one in documented.parameters.items()
        )
        and all(
            name in documented.parameters
            for name, real in takes.items()
            if real.kind is POSITIONAL and real.default is real.empty
        )
    )


@pytest.mark.parametrize("title", CALLED)
def test_documented_signatures_match_the_code(title: str) -> None:
    found = [
        (written, documented, [member for kind in CALLED[title] if (member := getattr(kind, name, None)) is not None])
        for written, name, documented in signatures(title)
    ]
    assert len(found) >= 5
    assert [
        written for written, documented, members in found if not any(agree(documented, member) for member in members)
    ] == []
