"""Renders the page's templates. Every string that a template prints is made printable and escaped."""

import re
from functools import cache
from typing import Any

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup

from kcontroller_reports.formatting import (
    MAX_COMMAND,
    capitalize_first,
    fault_name,
    milliseconds,
    run_time,
    seconds,
    shorten,
    shorten_words,
    with_plain_options,
)
from pytest_kcontroller.utils.text import printable

_CODE = re.compile("`([^`]+)`")


def render(template: str, /, **values: Any) -> str:
    return _environment().get_template(template).render(**values)


@cache
def _environment() -> Environment:
    environment = Environment(
        loader=PackageLoader("kcontroller_reports"),
        autoescape=True,
        undefined=StrictUndefined,
        finalize=_finalize,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
    )
    environment.filters |= {
        "seconds": seconds,
        "ms": milliseconds,
        "run_time": run_time,
        "plain_options": with_plain_options,
        "fault_name": fault_name,
        "svg": Markup,
        "shorten": shorten,
        "shorten_words": shorten_words,
        "prose": _prose,
        "lines": _lines,
        "uncut": lambda command: Markup.escape(printable(command, MAX_COMMAND)),
    }
    environment.filters["sentence"] = capitalize_first
    return environment


def _lines(text: object) -> Markup:
    """Escapes the content of an element, and keeps its line breaks, even if `printable` has already replaced them."""
    return Markup("<br>").join(printable(str(text)).split(printable("\n")))


def _prose(text: object) -> Markup:
    """Like `_lines`, and shows text between backticks as code."""
    return Markup(_CODE.sub(r"<code>\1</code>", str(_lines(text))))


def _finalize(value: Any) -> Any:
    return printable(value) if isinstance(value, str) and not isinstance(value, Markup) else value
