"""Names groups of setups by the settings that they share, or that distinguish them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from kcontroller_reports.aggregates.groups import grouped
from kcontroller_reports.aggregates.summary import Setup
from kcontroller_reports.formatting import shorten
from pytest_kcontroller.model.wording import abridge, inflect

_BETWEEN = " · "
#: What leads to each default placement. A run with `striped` may have racks too.
_DEFAULTS = {"assignment rack-aware": "with racks", "assignment striped": "other runs"}
_SHOWN_CAMPAIGNS = 3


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
        names = [_name_default(setting, setup, alike) if setting in _DEFAULTS else setting for setting in own]
        if len(by_choice) == 1 and len(own) == 1 and own[0] in _DEFAULTS:
            return names[0]  # every setup has the same choices
        return _BETWEEN.join(filter(None, (chosen, *names)))

    return tuple(replace(setup, label=label(setup) if len(setups) > 1 else "") for setup in setups)


def _name_default(setting: str, setup: Setup, alike: Sequence[Setup]) -> str:
    """Names a default placement by its campaigns, and by their racks too if a campaign also has the other placement."""
    if not setup.campaigns:
        return setting
    others = (other for other in alike if setting not in other.label.split(_BETWEEN))
    is_split = any(set(setup.campaigns) & set(other.campaigns) for other in others)
    campaigns = name_campaigns(setup.campaigns)
    return f"{campaigns} ({_DEFAULTS[setting]})" if is_split else campaigns


def name_campaigns(names: Sequence[str]) -> str:
    """Returns `campaign a` or `campaigns a, b`."""
    listed = abridge([shorten(name, 40) for name in names], limit=_SHOWN_CAMPAIGNS)
    return f"{inflect(len(names), 'campaign', 'campaigns')} {listed}"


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
