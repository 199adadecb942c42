"""Notes on the campaign keys that have no effect with a run's options."""

from collections.abc import Iterator

from kcontroller_chaos.backends import Backend
from kcontroller_chaos.campaign.file import Campaign
from pytest_kcontroller.cluster.base import ClusterSettings


def unused_keys(campaign: Campaign, settings: ClusterSettings, backend: Backend) -> Iterator[str]:
    """Yields the notes. `settings` are the campaign's, with the run's options applied."""
    own = campaign.cluster
    if own.kafka_release is not None and campaign.program is None and not backend.releases:
        yield f"`kafka_release` has no effect on backend {backend.name}, which runs the built-in nodes"
    if settings.peer_proxies:
        from pytest_kcontroller.infra.jvm.java import peer_proxy_warning  # a simulated run needs no Java

        if warning := peer_proxy_warning():
            yield warning
