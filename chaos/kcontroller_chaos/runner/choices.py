"""Applies a run's `--selector` and `--assignment` to the choices of its campaign file."""

from collections.abc import Mapping

from kcontroller_chaos.campaign.file import Campaign
from pytest_kcontroller.plugin.manager import default_selector
from pytest_kcontroller.plugin.options import Choice, with_options_of


def chosen_selectors(campaign: Campaign, overrides: Mapping[str, Choice], *, exact: bool = False) -> dict[str, Choice]:
    """Returns the selectors by reason. Unless `exact`, an override also gets the file's options for its selector.

    A replay applies the result to the campaign again, so it covers all of the campaign's reasons.
    """
    plugins = campaign.catalogue.plugins
    own = plugins.expand_selectors(campaign.cluster.selectors)
    defaults: dict[str, Choice] = {reason: default_selector(reason) for reason in own}
    chosen = plugins.expand_selectors(plugins.override_selectors(campaign.cluster.selectors, overrides))
    if not exact:
        chosen |= with_selector_options(plugins.expand_selectors(overrides), own)
    return defaults | chosen


def with_selector_options(overrides: Mapping[str, Choice], own: Mapping[str, Choice]) -> dict[str, Choice]:
    """Both are by reason. An override gets the options that `own` has for its reason, or else for another one."""
    return {reason: with_options_of(choice, own.get(reason), *own.values()) for reason, choice in overrides.items()}


def chosen_strategy(campaign: Campaign, override: Choice | None, *, exact: bool = False) -> Choice | None:
    """Unless `exact`, an override also gets the file's options for its strategy."""
    own: Choice | None = campaign.cluster.assignment
    if not override:
        return own
    return override if exact else with_options_of(override, own)
