"""Lists the plugins, invariants and limits that the user named for a run. `evaluation.usage` checks their use."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial

from kcontroller_chaos.campaign.builtin import PREFIX
from kcontroller_chaos.campaign.file import Campaign
from kcontroller_chaos.catalogue.invariants import from_entries, to_entries
from kcontroller_chaos.evaluation.usage import Kind, Named, NamedEntry
from kcontroller_chaos.runner.choices import chosen_selectors, chosen_strategy
from pytest_kcontroller.model.history import PluginChosen
from pytest_kcontroller.plugin.assigning import DEFAULT_STRATEGY
from pytest_kcontroller.plugin.options import Choice, split_choice

_Entry = tuple[Kind, Sequence[str]]


def named_in(
    campaign: Campaign, selectors: Mapping[str, Choice], assignment: Choice | None, modules: Sequence[str]
) -> Named | None:
    """Takes the choices that override the file's, and the modules of `--plugin`. Returns None if the user named nothing.

    The content of a built-in or shrunk campaign does not count, because the user did not write it.
    """
    is_own_file = not campaign.file.startswith(PREFIX) and not campaign.is_shrunk
    found: list[_Entry] = []
    for variant in (campaign, *campaign.alternatives) if is_own_file else (campaign,):
        found += _plugins(variant, selectors, assignment, is_own_file=is_own_file)
    if is_own_file:
        found += _checks(campaign)
    if not campaign.is_shrunk:
        found += _needing_choices(campaign, selectors, assignment, modules)

    entries = []
    for kind, names in dict.fromkeys(found):
        is_accepted = any(name in campaign.may_be_unused for name in names)
        entries.append(NamedEntry(kind=kind, names=list(names), may_be_unused=is_accepted))
    return Named(seeds=len(campaign.seeds), entries=entries) if entries else None


def _plugins(
    campaign: Campaign, selectors: Mapping[str, Choice], assignment: Choice | None, *, is_own_file: bool
) -> Iterator[_Entry]:
    """Leaves out a choice that is overridden, and the built-in defaults, whose calls no run counts."""
    stated = [*selectors.values(), assignment]
    if is_own_file:
        stated += [*campaign.cluster.selectors.values(), campaign.cluster.assignment]
    names = {split_choice(choice)[0] for choice in stated if choice}
    if not names:
        return
    for event in _chosen(campaign, selectors, assignment):
        if event.plugin in names:
            yield "assignment" if event.reason is None else "selector", (event.plugin,)


def _chosen(campaign: Campaign, selectors: Mapping[str, Choice], assignment: Choice | None) -> list[PluginChosen]:
    strategy = chosen_strategy(campaign, assignment) or DEFAULT_STRATEGY
    events = campaign.catalogue.plugins.chosen(chosen_selectors(campaign, selectors), strategy)
    return [event for event in events if isinstance(event, PluginChosen)]


def _needing_choices(
    campaign: Campaign, selectors: Mapping[str, Choice], assignment: Choice | None, modules: Sequence[str]
) -> Iterator[_Entry]:
    """Leaves out what only another option of `[vary]` chooses, because that depends on the seed."""
    if not modules and not campaign.thresholds.choices_differed:
        return
    here = _chosen(campaign, selectors, assignment)
    elsewhere = [event for other in campaign.alternatives for event in _chosen(other, selectors, assignment)]

    def is_decided(satisfies: Callable[[PluginChosen], bool]) -> bool:
        return any(map(satisfies, here)) or not any(map(satisfies, elsewhere))

    plugins = campaign.catalogue.plugins
    for module in modules:
        offers = plugins.only_choices_of(module)
        if offers and is_decided(partial(_is_among, offers)):
            yield "module", (plugins.name_of(module), *offers)
    if campaign.thresholds.choices_differed and is_decided(lambda event: event.reason is not None):
        yield "threshold", ("choices_differed",)


def _is_among(names: Sequence[str], event: PluginChosen) -> bool:
    return event.plugin in names


def _checks(campaign: Campaign) -> Iterator[_Entry]:
    for table in to_entries(campaign.own_invariants):
        yield "invariant", tuple(invariant.name for invariant in from_entries([table]))
    stated = campaign.variations.base.get("thresholds", {})
    for limit in campaign.limits:
        if limit.name in stated:
            yield "limit", (limit.name,)
