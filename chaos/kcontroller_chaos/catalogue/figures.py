"""Validates the figures that plugins provide."""

import re
from collections.abc import Sequence
from typing import Any

from kcontroller_chaos.figures import Figure
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text import safe_repr

_NAME = re.compile(r"[a-z][a-z0-9_]{0,63}")
_MAX_TEXT = 100


def plugin_figures(offered: Sequence[tuple[str, Any]]) -> tuple[Figure, ...]:
    """Returns the figures of the (plugin, object) pairs. Raises UsageError for an invalid one or a duplicate."""
    plugin_of: dict[str, str] = {}
    for plugin, offer in offered:
        if problem := _problem(offer):
            raise UsageError(f"the plugin {plugin} provides an invalid figure: {problem}")
        if offer.name in plugin_of:
            raise UsageError(
                f"two plugins provide the figure {offer.name!r}: {plugin_of[offer.name]} and {plugin}",
                hint="load only one of them, or rename one",
            )
        plugin_of[offer.name] = plugin
    return tuple(offer for _, offer in offered)


def _problem(offer: Any) -> str:
    if not isinstance(offer, Figure):
        return f"{safe_repr(offer)} is not a kcontroller_chaos.figures.Figure"
    figure: Any = offer  # its fields may have any type
    if not isinstance(figure.name, str) or not _NAME.fullmatch(figure.name):
        return f"the name {safe_repr(figure.name)} must match {_NAME.pattern}"
    for key, text in (("label", figure.label), ("unit", figure.unit)):
        if not isinstance(text, str) or not text.isprintable() or len(text) > _MAX_TEXT:
            return f"`{key}` of {figure.name} must be one line of at most {_MAX_TEXT} printable characters"
    if not figure.label.strip():
        return f"`label` of {figure.name} is empty"
    if not isinstance(figure.lower_is_better, bool):
        return f"`lower_is_better` of {figure.name} must be True or False; pass the function as `measure=`"
    return "" if callable(figure.measure) else f"`measure` of {figure.name} must be a function of the history"
