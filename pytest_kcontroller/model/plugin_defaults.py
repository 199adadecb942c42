"""The defaults that selectors and strategies get. A stored run keeps those of its release."""

from contextlib import AbstractContextManager
from dataclasses import dataclass

from pytest_kcontroller.per_thread import PerThread


@dataclass(frozen=True, slots=True)
class PluginDefaults:
    take_turns: bool
    """The `take_turns` of a strategy that does not set it."""
    equal_ranks_follow_kafka: bool
    """Whether a `RankingSelector` gives Kafka's result in a preferred election whose candidates all rank equally."""
    undeclared_log_ends_raise: bool
    """Whether reading `log_ends` without `needs_log_ends` raises. Otherwise they are empty."""
    iterating_undeclared_config_raises: bool
    """Whether iterating over `config` without `needs_config` raises, as a lookup does. Otherwise it finds nothing."""
    misspellings_raise: bool
    """Whether a selector or strategy with a misspelt attribute is refused.

    A misspelt `kcontroller_check` always is, because a replay without the rule would look like a fix.
    """


BY_RELEASE = {
    "1.3": PluginDefaults(
        take_turns=False,
        equal_ranks_follow_kafka=False,
        undeclared_log_ends_raise=False,
        iterating_undeclared_config_raises=False,
        misspellings_raise=False,
    ),
    "2.0": PluginDefaults(
        take_turns=True,
        equal_ranks_follow_kafka=True,
        undeclared_log_ends_raise=True,
        iterating_undeclared_config_raises=True,
        misspellings_raise=True,
    ),
}
"""The values of the setting `plugin_defaults`."""
CURRENT_RELEASE = "2.0"

_in_effect = PerThread(BY_RELEASE[CURRENT_RELEASE])


def plugin_defaults() -> PluginDefaults:
    return _in_effect.get()


def defaults_of(release: str) -> AbstractContextManager[None]:
    """Applies a release's defaults to every plugin that this thread calls, even to one that another plugin wraps."""
    return _in_effect.holding(BY_RELEASE[release])
