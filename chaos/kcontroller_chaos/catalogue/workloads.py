"""The workload kinds in the catalogue: validates the classes of plugins, and builds workloads from a file's keys."""

import inspect
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.catalogue.key import WORKLOAD_TYPES, InvalidKeyError, Key, check_values, parameters
from kcontroller_chaos.workloads import Workload
from kcontroller_chaos.workloads.workload import field_names
from pytest_kcontroller.cluster.capabilities import Capability
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.plugin.failures import INTERRUPTS
from pytest_kcontroller.plugin.misspellings import misspelt_override
from pytest_kcontroller.runtime.loading import load_with_timeout
from pytest_kcontroller.utils.text import safe_repr

RESERVED_KINDS = ("admin", "none")
"""The kinds of `[[workload]]` entries that are not client workloads."""
_RESERVED_KEYS = ("kind", "action", "at_s")
_NAME = re.compile(r"[a-z][a-z0-9_]*")


@dataclass(frozen=True, slots=True)
class WorkloadKind:
    plugin: str
    declared: type[Workload]

    @property
    def keys(self) -> tuple[Key, ...]:
        return parameters(self.declared, WORKLOAD_TYPES)

    def workload(self, arguments: Mapping[str, Any]) -> Workload:
        """Returns the workload with these keys and defaults for the rest. Raises InvalidKeyError."""
        values = check_values(self.declared.kind, self.keys, arguments)
        values = {**self.call(lambda: self.declared.implied_keys(values)), **values}
        names = field_names(self.declared)
        return self.call(lambda: self.declared(**{names[key]: value for key, value in values.items()}))

    def call[T](self, plugin_code: Callable[[], T]) -> T:
        """Calls a method of the workload while a file is loaded. Raises InvalidKeyError if it raises or hangs."""
        try:
            return load_with_timeout(self.declared.__module__, plugin_code)
        except INTERRUPTS:
            raise
        except BaseException as error:
            what = f"{self.declared.kind} (plugin {self.plugin}) rejected its keys: {safe_repr(error)}"
            raise InvalidKeyError(self.declared.kind, "kind", what, "") from error


def workload_kinds(offered: Sequence[tuple[str, Any]]) -> dict[str, WorkloadKind]:
    """Returns the kinds by name, given (plugin, class) pairs. Raises UsageError, naming the plugin."""
    kinds: dict[str, WorkloadKind] = {}
    for plugin, offer in offered:
        if problem := _problem(offer) or misspelt_override(offer, Workload):
            name = offer.__qualname__ if isinstance(offer, type) else safe_repr(offer)
            raise UsageError(f"the plugin {plugin} provides an invalid workload: {name} {problem}")
        if offer.kind in kinds:
            raise UsageError(
                f"two plugins provide the workload {offer.kind!r}: {kinds[offer.kind].plugin} and {plugin}",
                hint="load only one of them, or rename one",
            )
        kinds[offer.kind] = WorkloadKind(plugin, offer)
    return {name: kinds[name] for name in sorted(kinds)}


def _problem(offer: Any) -> str | None:
    if not isinstance(offer, type) or not issubclass(offer, Workload):
        return "is not a subclass of kcontroller_chaos.workloads.Workload"
    kind = getattr(offer, "kind", None)
    needs = getattr(offer, "needs", None)
    if not isinstance(kind, str) or not _NAME.fullmatch(kind):
        return f"needs a `kind` of lowercase letters, digits and underscores: {kind!r}"
    if kind in RESERVED_KINDS:
        return f"has the reserved kind {kind!r}"
    if "__dataclass_params__" not in vars(offer):
        return "is not decorated with @dataclass(frozen=True, kw_only=True)"
    if not isinstance(needs, tuple) or not all(isinstance(need, Capability) for need in needs):
        return f"has `needs` = {safe_repr(needs)}, expected a tuple of Capability"
    if offer.run is Workload.run or not inspect.iscoroutinefunction(offer.run):
        return "needs a method `async def run(self, on)`"
    try:
        names = [key.name for key in parameters(offer, WORKLOAD_TYPES)]
    except Exception as error:  # noqa: BLE001 - the field's metadata is plugin code
        return f"has a field that cannot be a key: {error}"
    reserved = [name for name in names if name in _RESERVED_KEYS]
    return f"has a field `{reserved[0]}`, which is a reserved key of [[workload]]" if reserved else None
