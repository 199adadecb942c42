"""Parses the options `--brokers` and `--racks`."""

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from pytest_kcontroller.cli.output.failures import note_override
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model import lookalike_racks
from pytest_kcontroller.utils.text import clean_pasted, safe_repr
from pytest_kcontroller.utils.text_files import MIB, read_text

MAX_BROKER_ID = 2**31 - 1
MAX_RANGE = 10_000
RACKS_HINT = "write 1001=eu-west-1a,1002=eu-west-1b, or name a file with such pairs or kafka-broker-api-versions output"

_RANGE = re.compile(r"([0-9]{1,10})(?:-([0-9]{1,10}))?")
_PAIR = re.compile(r"""["']?([0-9]{1,10})["']? *[=: ] *(?:"([^"]+)"|'([^']+)'|([^\s,="']+))(?:[\s,]+|\Z)""")
_API_VERSIONS = re.compile(r"\(id: ([0-9]{1,10}) rack: (.*?)(?: isFenced: (\w+))?\) ->( ERROR)?")


def parse_brokers(text: str) -> list[int]:
    """Returns the sorted ids in a list such as `1,2,5-8`. Raises UsageError."""
    brokers: list[int] = []
    for word in re.split(r"[\s,\[\]]+", clean_pasted(text).strip("[], \n")):
        found = _RANGE.fullmatch(word)
        ids = range(int(found[1]), int(found[2] or found[1]) + 1) if found else range(0)
        if not 0 < len(ids) <= MAX_RANGE or ids[-1] > MAX_BROKER_ID:
            what = f"{safe_repr(word)} is not a broker id or a range of ids"
            raise UsageError(what, where="--brokers", hint="for example 1,2,5-8")
        if repeated := set(brokers).intersection(ids):
            raise UsageError(f"broker {min(repeated)} is listed twice", where="--brokers", hint="list each broker once")
        brokers += ids
    return sorted(brokers)


def combine_brokers(texts: Sequence[str]) -> list[int]:
    """Adds up the values of `--brokers`. If they do not form one list, as when they overlap, the last value wins."""
    try:
        return parse_brokers(",".join(texts))
    except UsageError as error:
        problem = error.what
    brokers = parse_brokers(texts[-1])
    note_override("--brokers", ",".join(texts[:-1]), texts[-1], problem)
    return brokers


class Racks(NamedTuple):
    by_broker: dict[int, str]
    live_brokers: dict[str, set[int]]
    """The name of each output of `kafka-broker-api-versions` -> the brokers that it lists, except fenced ones."""
    silent_brokers: set[int]
    """Those of them that are registered, but for which the tool printed an error."""


def parse_racks(options: Iterable[str], flag: str = "--racks") -> Racks:
    """Returns each broker's rack from texts, or from the files that they name. Raises UsageError.

    Accepts pairs such as `1=a`, `1:a` or `1 a`, a JSON object or TOML inline table of them, and the output of
    `kafka-broker-api-versions`. That output need not have a rack.
    """
    racks: dict[int, str] = {}
    live_brokers: dict[str, set[int]] = {}
    silent_brokers: set[int] = set()
    for option in options:
        is_file = os.path.exists(option)  # noqa: PTH110 - Path.exists raises if the text is too long for a file name
        text, where = (read_text(Path(option), max_bytes=16 * MIB), option) if is_file else (option, flag)
        text = clean_pasted(text)
        entries = _API_VERSIONS.findall(text)
        silent_brokers.update(int(broker) for broker, _, _, error in entries if error)
        listed = [(broker, rack.strip()) for broker, rack, _, _ in entries]
        pairs = [pair for pair in listed or _pairs(text, where) if pair[1] != "null"]
        if listed:
            unfenced = (int(broker) for broker, _, fenced, _ in entries if fenced != "true")
            live_brokers.setdefault(where, set()).update(unfenced)
        elif not pairs:
            raise UsageError("no broker has a rack", where=where, hint=RACKS_HINT)
        for broker, rack in pairs:
            if racks.setdefault(int(broker), rack) != rack:
                what = f"broker {broker} has two racks, {racks[int(broker)]!a} and {rack!a}"
                raise UsageError(what, where=where, hint="give each broker one rack")
        if alike := lookalike_racks.describe_lookalikes(racks.values()):
            raise UsageError(alike, where=where, hint=lookalike_racks.HINT)
    return Racks(racks, live_brokers, silent_brokers)


def _pairs(text: str, where: str) -> Iterator[tuple[str, str]]:
    text = re.sub(r"(?m)^\s*#.*", "", text).strip().removeprefix("{").removesuffix("}").strip()
    position = 0
    while position < len(text):
        if (found := _PAIR.match(text, position)) is None:
            rest = text[position:].partition("\n")[0]
            raise UsageError(f"{safe_repr(rest)} is neither ID=RACK nor a file", where=where, hint=RACKS_HINT)
        yield found[1], (found[2] or found[3] or found[4]).strip()
        position = found.end()
