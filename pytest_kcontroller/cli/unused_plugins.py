"""Notes on the modules of `--plugin` that provide something which no run of the command uses."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import filterfalse
from typing import Any

from pytest_kcontroller.cli.output.failures import print_note
from pytest_kcontroller.utils.wording import abridge
lazy from kcontroller_chaos.campaign.file import Campaign
lazy from kcontroller_chaos.runner.run import cluster_settings
lazy from kcontroller_chaos.search import RunSpec
lazy from pytest_kcontroller.plugin.assigning import DEFAULT_STRATEGY
lazy from pytest_kcontroller.plugin.manager import Offers, Plugins, selector_name, split_choice

Offer = tuple[str, str]
"""The kind and the name of something that a plugin provides."""

_SELECTOR = "selector"
_STRATEGY = "strategy"
_HOW_TO_USE = {
    _SELECTOR: "pass --selector all={}",
    _STRATEGY: "pass --assignment {}",
    "mutant": "pass --mutant {}",
    "fault": 'add [[faults]] with kind = "{}"',
    "workload": 'add [[workload]] with kind = "{}"',
}


def note_unused_in_runs(specs: Sequence[RunSpec], *, judges_usage: bool = True) -> None:
    """Prints the notes for a command's campaigns or variants, which all have the same plugins.

    A command that `judges_usage` fails instead for a module that has only selectors and strategies.
    """
    if not specs[0].plugins:
        return
    used: set[Offer] = set()
    for spec in specs:
        campaign = spec.load_campaign()
        for variant in (campaign, *campaign.alternatives):
            used.update(_used_by(variant, spec))
    catalogue = campaign.catalogue
    offers = _offers(catalogue.plugins)
    offers |= {("fault", name): kind.plugin for name, kind in catalogue.kinds.items()}
    offers |= {("workload", name): kind.plugin for name, kind in catalogue.workloads.items()}
    modules = specs[0].plugins
    if judges_usage:
        modules = tuple(filterfalse(catalogue.plugins.only_choices_of, modules))
    _print_notes(catalogue.plugins, modules, offers, used)


def note_unused_in_cluster(
    plugins: Plugins, modules: Sequence[str], selectors: Mapping[str, Any], strategy: Any
) -> None:
    """Prints the notes for a command that starts nodes without a campaign."""
    offers = {offer: plugin for offer, plugin in _offers(plugins).items() if offer[0] in (_SELECTOR, _STRATEGY)}
    _print_notes(plugins, modules, offers, set(_chosen(plugins, selectors, strategy)))


def _offers(plugins: Plugins) -> dict[Offer, str]:
    kinds: dict[str, Offers[Any]]
    kinds = {_SELECTOR: plugins.selectors, _STRATEGY: plugins.assignments, "mutant": plugins.mutants}
    return {(kind, name): offers.plugin_of(name) for kind, offers in kinds.items() for name in offers.names}


def _chosen(plugins: Plugins, selectors: Mapping[str, Any], strategy: Any) -> Iterator[Offer]:
    selectors = plugins.expand_selectors(selectors)
    yield from ((_SELECTOR, selector_name(selectors, reason)) for reason in plugins.chosen_reasons(selectors))
    yield _STRATEGY, split_choice(strategy or DEFAULT_STRATEGY)[0]


def _used_by(campaign: Campaign, spec: RunSpec) -> Iterator[Offer]:
    settings = cluster_settings(campaign, spec)
    yield from _chosen(campaign.catalogue.plugins, settings.selectors, settings.strategy)
    yield from (("mutant", name) for name in (spec.mutant, *settings.kafka_compat) if name)
    yield from (("fault", name) for name in campaign.fault_names)
    yield from (("workload", entry.workload.kind) for entry in campaign.client_workloads)


def _print_notes(plugins: Plugins, modules: Iterable[str], offers: Mapping[Offer, str], used: set[Offer]) -> None:
    """A module may be a library. So one used selector or strategy is enough for these, and anything used for the rest."""
    for module in dict.fromkeys(modules):
        own = [offer for offer, plugin in offers.items() if plugin == plugins.name_of(module)]
        unused = [offer for offer in own if offer[0] in (_SELECTOR, _STRATEGY)] or own
        if unused and used.isdisjoint(unused):
            names = abridge([f"the {kind} {name}" for kind, name in unused])
            kind, name = unused[0]
            print_note(f"--plugin {module} provides {names}, which nothing chooses; {_HOW_TO_USE[kind].format(name)}")
