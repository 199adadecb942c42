"""Names groups of setups by the settings that they share, or that distinguish them."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.summary import Setup

_BETWEEN = " · "


def chosen_settings(setup: Setup) -> str:
    """Returns the label without what nobody chose: the commit, the plugins' versions and the default placement."""
    unchosen = ["commit ", "plugins "]
    if setup.key and f"{_BETWEEN}assignment " not in setup.key:
        unchosen.append("assignment ")
    return _BETWEEN.join(setting for setting in setup.label.split(_BETWEEN) if not setting.startswith(tuple(unchosen)))


def with_chosen_labels(setups: Sequence[Setup]) -> tuple[Setup, ...]:
    """Labels each setup by its chosen settings. Setups that share those also keep what distinguishes them."""
    by_choice = grouped(setups, chosen_settings)

    def label(setup: Setup) -> str:
        chosen = chosen_settings(setup)
        alike = by_choice[chosen]
        shared = shared_settings(other.label for other in alike).split(_BETWEEN)
        own = [setting for setting in setup.label.split(_BETWEEN) if setting not in shared]
        return _BETWEEN.join(filter(None, (chosen, *own)))

    return tuple(replace(setup, label=label(setup) if len(setups) > 1 else "") for setup in setups)


def shared_settings(names: Iterable[str]) -> str:
    """Returns the settings that all of these names or labels have."""
    first, *others = (name.split(_BETWEEN) for name in names)
    return _BETWEEN.join(setting for setting in first if all(setting in other for other in others))


def own_settings(name: str, others: Iterable[str]) -> str:
    """Returns the backend, and the settings that one of the `others` with this backend lacks."""
    backend, *settings = name.split(_BETWEEN)
    similar = [other for other in others if other.partition(_BETWEEN)[0] == backend]
    shared = shared_settings([name, *similar]).split(_BETWEEN)
    return _BETWEEN.join([backend, *(setting for setting in settings if setting not in shared)])
