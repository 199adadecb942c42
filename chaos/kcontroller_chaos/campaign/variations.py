"""`[vary.GROUP.OPTION]`: parts of a campaign that differ by seed. A seed merges one option of each group into the file.

docs/3-reference/campaigns.md (Vary the cluster by seed) has the rules for choosing and merging.
"""

import hashlib
from bisect import bisect_right
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from itertools import accumulate
from typing import Any

from kcontroller_chaos.campaign.keys import CLUSTER, VARIED_SECTIONS, VARY, WEIGHT
from kcontroller_chaos.campaign.misplaced import with_place
from kcontroller_chaos.campaign.tables import InvalidEntryError
from kcontroller_chaos.catalogue import load_catalogue
from pytest_kcontroller.utils.suggestions import nearest

Document = Mapping[str, Any]
Choices = Mapping[str, str]
"""The name of the chosen option, by group."""
ONLY_WITH = "only_with"
_ARRAYS = ("topics", "workload", "faults")
"""The sections that are arrays of tables."""
_RUN_WIDE = ("layout", "layout_configs", "kafka_compat")
"""The keys of `[cluster]` that are resolved once for all seeds."""


@dataclass(frozen=True, slots=True)
class Variations:
    """A parsed campaign file, split into its `[vary]` tables and the rest."""

    base: Document = field(default_factory=dict)
    groups: Mapping[str, Mapping[str, Document]] = field(default_factory=dict)

    @classmethod
    def of(cls, document: Document) -> Variations:
        """Checks the shape of `[vary]`, but not the values that its options set. Raises InvalidEntryError."""
        if not isinstance(groups := document.get(VARY, {}), dict):
            raise InvalidEntryError(VARY, 0, "", f"`{VARY}` is not a table", f"write [{VARY}.GROUP.OPTION]")
        earlier: list[str] = []
        for group, options in groups.items():
            if not isinstance(options, dict) or not options:
                raise InvalidEntryError(VARY, 0, group, "this group has no options", f"write [{VARY}.{group}.OPTION]")
            for name, option in options.items():
                _check_option(group, name, option)
                if ONLY_WITH in option and (wanted := option[ONLY_WITH]) not in earlier:
                    what = f"{wanted!r} is not an option of an earlier group"
                    hint = nearest(str(wanted), earlier) if earlier else "move this group below the other one"
                    raise _option_error(group, name, what, hint, ONLY_WITH)
            earlier += (f"{group}.{name}" for name in options)
        return cls({name: value for name, value in document.items() if name != VARY}, groups)

    def choices(self, seed: int) -> dict[str, str]:
        """Returns the seed's options. Stored runs replay by this function, so its results must never change."""
        chosen: dict[str, str] = {}
        for group, declared in self.groups.items():
            met = (None, *(f"{other}.{name}" for other, name in chosen.items()))
            if not (options := {name: option for name, option in declared.items() if option.get(ONLY_WITH) in met}):
                continue
            bounds = list(accumulate(option.get(WEIGHT.name, WEIGHT.default) for option in options.values()))
            number = int.from_bytes(hashlib.sha256(f"{seed}/{VARY}/{group}".encode()).digest())
            chosen[group] = list(options)[bisect_right(bounds, number % bounds[-1])]
        return chosen

    def document(self, choices: Choices) -> dict[str, Any]:
        """Returns a campaign without `[vary]`, with these options merged in."""
        document = dict(self.base)
        for group, name in choices.items():
            option = self.groups[group][name]
            document = merged(document, {key: value for key, value in option.items() if key in VARIED_SECTIONS})
        return document

    @contextmanager
    def relocating(self, group: str, name: str) -> Iterator[None]:
        """Attributes an InvalidEntryError to the option `name`."""
        try:
            yield
        except InvalidEntryError as error:
            raise self.relocated(error, group, name) from error.__cause__

    def relocated(self, error: InvalidEntryError, group: str, name: str) -> InvalidEntryError:
        """Moves an error from the merged campaign to the option `name`, or to the faulty key if the option sets it."""
        own = self.groups[group][name].get(error.section)
        index = 0
        if own and isinstance(own, list):  # merging gives the entries of an array of tables other positions
            entry = self.document({group: name})[error.section][error.index]
            positions = (
                n
                for n, own_entry in enumerate(own)
                if own_entry is entry or (_name(own_entry) and _name(own_entry) == _name(entry))
            )
            own = None if (index := next(positions, -1)) < 0 else own[index]
        if not isinstance(own, dict) or error.key not in own:
            return _option_error(group, name, f"`{error.place}`: {error.what}", error.hint)
        section = f"{VARY}.{group}.{name}.{error.section}"
        return InvalidEntryError(section, index, error.key, error.what, error.hint, inner=error.inner)


def format_choices(choices: Choices) -> str:
    return ", ".join(f"{group}={option}" for group, option in choices.items())


def _option_error(group: str, option: str, what: str, hint: str, key: str = "") -> InvalidEntryError:
    return InvalidEntryError(f"{VARY}.{group}", 0, option, what, hint, inner=key)


def _check_option(group: str, name: str, option: object) -> None:
    error = partial(_option_error, group, name)
    header = f"[{VARY}.{group}.OPTION]"
    if not isinstance(option, dict):
        raise error(
            "this option is not a table", f"write {header} and the keys that it sets, such as cluster.nodes = 3"
        )
    known = (WEIGHT.name, ONLY_WITH, *VARIED_SECTIONS)
    for key, value in option.items():
        if key not in known and name in VARIED_SECTIONS:
            raise error("the option's name is missing", f"write {header}, and {name}.{key} below it")
        if key not in known:
            hint = (
                f"write cluster.{key}"
                if any(cluster_key.name == key for cluster_key in CLUSTER.keys)
                else with_place(nearest(key, known), key, load_catalogue())
            )
            raise error(f"an option cannot set `{key}`", hint, key)
        if key in _ARRAYS and isinstance(value, dict):
            raise error(f"`{key}` is not an array of tables", f"write [[{VARY}.{group}.{name}.{key}]]", key)
    if isinstance(cluster := option.get("cluster"), dict) and (fixed := [key for key in _RUN_WIDE if key in cluster]):
        key = f"cluster.{fixed[0]}"
        raise error(f"an option cannot set `{key}`", "set it in [cluster], for all seeds", key)
    if isinstance(head := option.get("campaign"), dict) and (fixed := [key for key in head if key != "duration_s"]):
        key = f"campaign.{fixed[0]}"
        raise error(f"an option cannot set `{key}`", "in [campaign], only `duration_s` can vary", key)
    if (problem := WEIGHT.check(option.get(WEIGHT.name, WEIGHT.default))) is not None:
        raise error(*problem, WEIGHT.name)


def merged(base: Any, change: Any) -> Any:
    """Merges tables, and extends lists of names or tables. Any other value, such as a list of numbers, is replaced."""
    if isinstance(base, dict) and isinstance(change, dict):
        return base | {key: merged(base.get(key), value) for key, value in change.items()}
    if not (
        isinstance(base, list)
        and isinstance(change, list)
        and all(isinstance(addition, str | dict) for addition in change)
    ):
        return change
    result = list(base)
    for entry in change:
        same = [index for index, other in enumerate(result) if _name(entry) and _name(other) == _name(entry)]
        if same:
            result[same[0]] = merged(result[same[0]], entry)
        else:
            result.append(entry)
    return result


def _name(entry: object) -> object:
    return entry.get("name") if isinstance(entry, dict) else None
