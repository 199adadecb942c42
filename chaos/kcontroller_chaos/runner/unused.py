"""Notes on the campaign keys that have no effect with a run's options."""

from __future__ import annotations

import json
from collections.abc import Iterator

from kcontroller_chaos.backends import Backend
from kcontroller_chaos.campaign.file import Campaign
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.model.selection import ALL_REASONS
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.plugin.options import Choice, split_choice

NONE_CHOSEN = "has no effect, because no"


def unused_keys(campaign: Campaign, settings: ClusterSettings, backend: Backend) -> Iterator[str]:
    """Yields the notes. `settings` are the campaign's, with the run's options applied."""
    own = campaign.cluster
    notes: list[str] = []
    for reason, choice in campaign.catalogue.plugins.expand_selectors(own.selectors).items():
        key = reason if reason in own.selectors else ALL_REASONS
        notes += dropped_options(f"selectors.{key}", choice, settings.selectors.get(reason, choice), campaign.file)
    yield from dict.fromkeys(notes)
    if own.assignment is not None:
        yield from dropped_options("assignment", own.assignment, settings.strategy, campaign.file)
    if own.kafka_release is not None and campaign.program is None and not backend.releases:
        yield f"`kafka_release` has no effect on backend {backend.name}, which runs the built-in nodes"
    if settings.peer_proxies:
        from pytest_kcontroller.infra.jvm.java import peer_proxy_warning  # a simulated run needs no Java

        if warning := peer_proxy_warning():
            yield warning

    if campaign.thresholds.choices_differed and not load_plugins(settings.plugins).chosen_reasons(settings.selectors):
        yield f"`choices_differed` {NONE_CHOSEN} selector is chosen; pass --selector"


def dropped_options(key: str, replaced: Choice, choice: Choice, source: str) -> Iterator[str]:
    """Yields a note if `choice` names the same plugin as the choice that it replaces, but lacks some of its options."""
    name, options = split_choice(choice)
    former_name, former_options = split_choice(replaced)
    if name != former_name or not (dropped := sorted(former_options.keys() - options.keys())):
        return
    pairs = (
        f"{option}={json.dumps(value, separators=(',', ':'))}" for option, value in (former_options | options).items()
    )
    yield (
        f"`{key}` is overridden, so {name} does not get the options of {source}: {', '.join(dropped)}; "
        f"to keep them, write '{name}:{','.join(pairs)}'"
    )
