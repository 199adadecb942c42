"""Puts the cluster's settings into a controller-only node's responses. Only Kafka's brokers know them all.

Sources: kafka.server.ConfigHelper, org.apache.kafka.server.config.ServerTopicConfigSynonyms (3.9).
"""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from typing import cast

from pytest_kcontroller.broker.clients.configs import Resource, Source
from pytest_kcontroller.model.topic_config import TOPIC_KEYS
from pytest_kcontroller.runtime.ports import ConnectionClosedError
from pytest_kcontroller.runtime.timeouts import within
from pytest_kcontroller.wire.client import RequestClient
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import (
    ApiKey,
    CreatableTopicConfigs,
    CreateTopicsRequest,
    CreateTopicsResponse,
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResourceResult,
    DescribeConfigsResponse,
    DescribeConfigsResult,
)
from pytest_kcontroller.wire.server import Handler

CREATION_TIMEOUT_S = 5.0
"""The longest delay of a CreateTopics response for the sake of the topics' configs."""
DESCRIBE_TIMEOUT_US = 60_000_000
_FIRST_CREATION_WITH_CONFIGS = 5
_IDS = ("broker.id", "node.id")
_HOUR_MS = 3_600_000
_FALLBACKS: Mapping[str, Mapping[str, int]] = {
    "retention.ms": {"log.retention.minutes": 60_000, "log.retention.hours": _HOUR_MS},
    "segment.ms": {"log.roll.hours": _HOUR_MS},
    "segment.jitter.ms": {"log.roll.jitter.hours": _HOUR_MS},
    "flush.ms": {"log.flush.scheduler.interval.ms": 1},
}
"""Topic config -> the settings that apply while its synonym is unset, in order, with their units in milliseconds."""

_Settings = dict[str, DescribeConfigsResourceResult]


class ClusterConfigs:
    """Wraps the node's handlers. `find_broker` returns the id of a broker that responds, and a new client for it."""

    def __init__(
        self,
        node: int,
        handlers: Mapping[int, Handler],
        find_broker: Callable[[], Awaitable[tuple[int, RequestClient]]],
    ) -> None:
        self._name = str(node)
        self._handlers = handlers
        self._find_broker = find_broker

    def handlers(self) -> Mapping[int, Handler]:
        return {**self._handlers, ApiKey.DESCRIBE_CONFIGS: self._describe, ApiKey.CREATE_TOPICS: self._create}

    async def _describe(self, request: DescribeConfigsRequest) -> DescribeConfigsResponse:
        """Serves a request that names this node. Raises ConnectionClosedError if no broker responds."""
        results: list[DescribeConfigsResult] = []
        for resource in request.resources:
            if resource.resource_name == self._name and resource.resource_type != Resource.TOPIC:
                result = await self._describe_own(replace(request, resources=[resource]))
            else:
                result = await self._ask_broker(resource, documented=request.include_documentation)
            for entry in result.configs:
                entry.is_default = entry.config_source == Source.DEFAULT
                if not request.include_synonyms:
                    entry.synonyms = []
            results.append(result)
        return DescribeConfigsResponse(throttle_time_ms=0, results=results)

    async def _describe_own(self, request: DescribeConfigsRequest) -> DescribeConfigsResult:
        """Returns a broker's settings, with this node's id and dynamic configs in place of that broker's."""
        response = cast(DescribeConfigsResponse, await self._handlers[ApiKey.DESCRIBE_CONFIGS](request))
        (own,) = response.results
        if own.error_code == ErrorCode.NOT_CONTROLLER:
            raise ConnectionClosedError("the node has no ZooKeeper session")
        if own.error_code != ErrorCode.NONE:
            return own
        settings = await self._settings(documented=request.include_documentation)
        settings |= {entry.name: entry for entry in own.configs if entry.config_source == Source.BROKER}
        for name in _IDS:
            if name in settings:
                settings[name] = replace(settings[name], value=self._name, synonyms=[])
        wanted = request.resources[0].configuration_keys
        own.configs = [entry for name, entry in settings.items() if not wanted or name in wanted]
        return own

    async def _create(self, request: CreateTopicsRequest) -> CreateTopicsResponse:
        """If no broker responds, the topics still exist, and only their configs have an error (KIP-525)."""
        response = cast(CreateTopicsResponse, await self._handlers[ApiKey.CREATE_TOPICS](request))
        created = [topic for topic in response.topics if topic.configs]
        if not created or request.version < _FIRST_CREATION_WITH_CONFIGS:
            return response
        try:
            async with within(CREATION_TIMEOUT_S):
                settings = await self._settings(documented=False)
        except TimeoutError, ConnectionClosedError:
            for topic in created:
                topic.configs = []
                topic.topic_config_error_code = ErrorCode.BROKER_NOT_AVAILABLE
        else:
            for topic in created:
                topic.configs = [_inherit(config, settings) for config in topic.configs or ()]
        return response

    async def _settings(self, *, documented: bool) -> _Settings:
        result = await self._ask_broker(None, documented=documented)
        if result.error_code != ErrorCode.NONE:
            raise ConnectionClosedError(f"a broker did not describe its settings: {result.error_message}")
        return {entry.name: _without_override(entry) for entry in result.configs}

    async def _ask_broker(self, resource: DescribeConfigsResource | None, *, documented: bool) -> DescribeConfigsResult:
        """Has any broker describe `resource`, or itself if that is None."""
        broker, client = await self._find_broker()
        itself = DescribeConfigsResource(
            resource_type=Resource.BROKER, resource_name=str(broker), configuration_keys=None
        )
        request = DescribeConfigsRequest(
            resources=[resource or itself], include_synonyms=True, include_documentation=documented
        )
        try:
            response = await client.request(request, timeout_us=DESCRIBE_TIMEOUT_US)
        finally:
            client.close()
        return response.results[0]


def _without_override(entry: DescribeConfigsResourceResult) -> DescribeConfigsResourceResult:
    """Returns a broker's setting without the dynamic config that only this broker has."""
    if entry.config_source != Source.BROKER:
        return entry
    shared = [synonym for synonym in entry.synonyms if synonym.source != Source.BROKER]
    value = next((synonym.value for synonym in shared if synonym.name == entry.name), None)
    source = shared[0].source if shared else Source.DEFAULT
    return replace(entry, value=value, config_source=source, synonyms=shared)


def _inherit(config: CreatableTopicConfigs, settings: _Settings) -> CreatableTopicConfigs:
    """Returns a topic's config with the brokers' value, unless the topic sets it."""
    if config.config_source == Source.TOPIC:
        return config
    fallbacks = _FALLBACKS.get(config.name, {})
    for name in (TOPIC_KEYS[config.name].synonym, *fallbacks):
        setting = settings.get(name)
        if setting is None or setting.value is None:
            continue
        value = setting.value
        if name in fallbacks:
            value = str(max(-1, int(value) * fallbacks[name]))  # -1 is unlimited
        return replace(config, value=value, config_source=setting.config_source)
    return config
