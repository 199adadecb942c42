"""Formats values consistently for the terminal, HTML, Markdown and XML."""

import json
import math
import re
from collections import Counter
from collections.abc import Callable
from typing import Any

from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.utils.text import printable

#: A command that is cut does not work, and the options of a plugin can be long.
MAX_COMMAND = 20_000
_SELECTOR = f"({'|'.join(ElectionReason)})=((?:(?! · ).)+?)"
#: Matches the part of a setup's label that names a selector for every election reason, such as
#: `controlled_shutdown=mine, offline=mine, preferred=mine, reassigned=mine`.
#: It only shortens labels. To find a run's selectors, read the column `selectors`.
_EVERY_REASON = re.compile(", ".join([_SELECTOR] * len(ElectionReason)) + "(?= · |$)")


def shorten(text: str, max_length: int) -> str:
    """Returns one printable line of at most `max_length` characters. Cuts the middle, as names differ at their ends."""
    line = printable(text)
    if len(line) <= max_length:
        return line
    head = (max_length - 1) // 2
    return f"{line[:head]}…{line[len(line) - (max_length - 1 - head) :]}"


def shorten_words(text: str, max_length: int) -> str:
    """Like `shorten`, but for a sentence: cuts its end, between two words if possible."""
    line = printable(text)
    if len(line) <= max_length:
        return line
    end = line.rfind(" ", max_length // 2, max_length - 1)
    return f"{line[:end]} …" if end > 0 else f"{line[: max_length - 1]}…"


def rounded_beside(value: float, bound: float) -> float:
    """Rounds a fraction to four significant digits, unless that would change how it compares with the bound."""
    rounded = round(value) if abs(value) >= 1000 else float(f"{value:.4g}")
    on_same_side = (rounded - bound) * (value - bound) > 0
    return rounded if on_same_side else value


def seconds(us: float | None) -> str:
    """Formats microseconds as `0.41 s`, `36.0 s` or `41 min`."""
    if us is None:
        return ""
    if math.isinf(us):
        return "no end seen"
    value = us / 1_000_000
    if value < 0.1:
        return f"{us / 1000:.0f} ms"
    if value >= 120:
        return f"{value / 60:.0f} min"
    return f"{value:.2f} s" if value < 10 else f"{value:.1f} s"


def milliseconds(us: float | None) -> str:
    """Formats a short delay as `3.1 ms` or `0.41 s`."""
    if us is None:
        return ""
    return f"{us / 1000:.1f} ms" if us < 100_000 else seconds(us)


def run_time(us: int | None) -> str:
    """Formats a run time as `3.567 s`."""
    return "" if us is None else f"{us / 1_000_000:.3f} s"


def capitalize_first(text: str) -> str:
    """Capitalises the first letter only, so that names keep their case."""
    return f"{text[:1].upper()}{text[1:]}"


def fault_name(name: str) -> str:
    """Takes a text that starts with a kind of fault. In Kafka, "partition" alone means a part of a topic."""
    return f"network {name}" if re.match("partition([: ]|$)", name) else name


def with_setup(title: str, label: str) -> str:
    """Returns `Records with sim`, or only the title if the setup needs no label."""
    return f"{title} with {shorten(label, 100)}" if label else title


def with_selector_once(setup: str) -> str:
    """If every election reason has a selector, names the one that most of them share as `all=NAME`."""

    def merge(match: re.Match[str]) -> str:
        choices = dict(zip(match.groups()[::2], match.groups()[1::2], strict=True))
        ((shared, count),) = Counter(choices.values()).most_common(1)
        others = [f"{reason}={choice}" for reason, choice in choices.items() if choice != shared]
        return ", ".join([f"all={shared}", *others]) if count > 1 else match[0]

    return _EVERY_REASON.sub(merge, setup)


def without_options(setup: str) -> str:
    """Replaces each plugin's table in the name of a setup with the plugin's name."""
    return _replace_tables(setup, lambda table: str(table.get("name")))


def with_plain_options(setup: str) -> str:
    """Replaces each plugin's table in the name of a setup with words, such as `demote (brokers: 0 1, strict: true)`."""

    def describe(table: dict[str, Any]) -> str:
        name = table.pop("name", "")
        options = {key: value for key, value in table.items() if not key.startswith("$")}
        return f"{name} {shorten(_plain(options), 80)}" if options else str(name)

    return _replace_tables(with_selector_once(setup), describe)


def _plain(value: object) -> str:
    if isinstance(value, dict):
        return "(" + ", ".join(f"{key}: {_plain(inner)}" for key, inner in value.items()) + ")"
    if isinstance(value, list):
        return " ".join(map(_plain, value)) or "none"
    return value if isinstance(value, str) else json.dumps(value)


def _replace_tables(text: str, describe: Callable[[dict[str, Any]], str]) -> str:
    done = ""
    while (start := text.find('{"')) >= 0:
        try:
            table, end = json.JSONDecoder().raw_decode(text, start)
            done += text[:start] + describe(table)
        except ValueError, RecursionError:  # a program's command can contain anything
            break
        text = text[end:]
    return done + text
