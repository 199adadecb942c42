"""Describes the caller's plugins, which the container compares with its own."""

import importlib.metadata
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from kcontroller_chaos.catalogue.loading import catalogue_of
from kcontroller_chaos.catalogue.missing import ATTRIBUTES
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.plugin.installed import entry_points
from pytest_kcontroller.plugin.manager import Plugins, new_manager, register, third_party_sources


def plugin_distributions() -> set[str]:
    points = (*entry_points(), *importlib.metadata.entry_points(group="pytest11"))
    return {point.dist.name for point in points if point.dist}


def installed_invariants() -> Iterator[dict[str, Any]]:
    for source in third_party_sources():
        with suppress(UsageError):  # the plugin may load only on Linux
            manager = new_manager()
            register(manager, source)
            for invariant in catalogue_of(Plugins(manager)).invariants:
                yield {"plugin": source.name} | {name: getattr(invariant, name) for name in ATTRIBUTES}
