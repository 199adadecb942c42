"""Finds which of a run's selectors and assignment came from flags, and not from its campaign file.

run.json has only the merged choices. But its `plan.batch` is a hash of the job's flags (`search/batch_plan.py`), so the
subset of the choices that gives this hash is the one that was passed.
"""

import json
from collections.abc import Iterator, Mapping
from functools import lru_cache
from itertools import combinations, product
from typing import Any

from kcontroller_chaos.history.batch_id import batch_id
from pytest_kcontroller.model.election import ElectionReason
from pytest_kcontroller.model.selection import ALL_REASONS
from pytest_kcontroller.utils.text import json_or_none

ASSIGNMENT = "assignment"
#: SQL for what a run row records about the command that started it.
INVOCATION = """struct(info.plan.batch, info.plan.campaigns, info.plan.shards, info.backend, info.mutant, info.noop_fault,
    info.selectors, info.assignment, info.controllers, info.versions.zookeeper AS zookeeper, info.versions.kafka AS release,
    coalesce(info.plugins, map_keys(info.plugin_versions)) AS plugins)"""
Flags = tuple[tuple[str, str], ...]
"""Pairs of an election reason, `all` or `assignment`, and a plugin's name or its table as JSON."""


@lru_cache(maxsize=1024)
def passed_flags(invocation: str | None) -> Flags | None:
    """Takes INVOCATION as JSON. Returns None if the run cannot tell, as when `campaign run` did not start it."""
    run = json.loads(invocation or "{}")
    if not run.keys() >= {"batch", "campaigns", "shards"}:
        return None
    for flags in _possible_flags(run):
        for spelling in dict.fromkeys((flags, _without_options(flags))):
            if run["batch"] in _batch_ids(run, spelling):
                return flags
    return None


def _without_options(flags: Flags) -> Flags:
    """A flag that has only a name gets its options from the campaign file."""
    named = []
    for key, choice in flags:
        table = json_or_none(choice)
        named.append((key, str(table.get("name")) if isinstance(table, dict) else choice))
    return tuple(named)


def _possible_flags(run: Mapping[str, Any]) -> Iterator[Flags]:
    recorded = {**run.get("selectors", {}), ASSIGNMENT: run.get(ASSIGNMENT)}
    choices = [(str(key), recorded[key]) for key in (*ElectionReason, ASSIGNMENT) if recorded.get(key)]
    selectors = sorted({choice for key, choice in choices if key != ASSIGNMENT})
    for size in range(len(choices) + 1):
        for flags in combinations(choices, size):
            yield flags
            yield from (((ALL_REASONS, choice), *flags) for choice in selectors)


def _batch_ids(run: Mapping[str, Any], flags: Flags) -> Iterator[str]:
    """Yields an id for each way in which the run's other settings may have been passed."""
    selectors = {key: json_or_none(choice) if choice.startswith("{") else choice for key, choice in flags}
    assignment = selectors.pop(ASSIGNMENT, None)
    images, releases, counts = ({None, run.get(name)} for name in ("zookeeper", "release", "controllers"))
    plugin_lists: list[list[str]] = [run.get("plugins", []), []]
    for image, release, controllers, plugins in product(images, releases, counts, plugin_lists):
        options = {
            **run,
            "selectors": selectors,
            "assignment": assignment,
            "plugins": plugins,
            "zookeeper_image": image,
            "kafka_release": release,
            "controllers": controllers,
        }
        yield batch_id(run["campaigns"], [options] * len(run["campaigns"]), run["shards"])
