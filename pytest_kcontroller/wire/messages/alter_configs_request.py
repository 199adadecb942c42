# Generated from wire/schemas by `make generated`. Do not edit.
"""AlterConfigsRequest (API key 33)."""

from dataclasses import dataclass
from struct import Struct

from pytest_kcontroller.wire.message import Entry, Layout, Request, Write
from pytest_kcontroller.wire.messages.alter_configs_response import AlterConfigsResponse
from pytest_kcontroller.wire.primitives import (
    NO_TAGS,
    NULL,
    NULL_STRING,
    plain_string,
    read_array,
    read_nullable,
    read_plain_array,
    read_plain_nullable,
    read_plain_string,
    read_string,
    skip_tagged_fields,
    string,
    write_array,
    write_plain_array,
)

_b = Struct(">b")
_t = Struct(">?")
_tB = Struct(">?B")


@dataclass(slots=True, kw_only=True, repr=False)
class LegacyAlterableConfig(Entry):
    """A struct of the AlterConfigs API."""

    name: str
    value: str | None


@dataclass(slots=True, kw_only=True, repr=False)
class LegacyAlterConfigsResource(Entry):
    """A struct of the AlterConfigs API."""

    resource_type: int
    resource_name: str
    configs: list[LegacyAlterableConfig]


@dataclass(slots=True, kw_only=True, repr=False)
class AlterConfigsRequest(Request[AlterConfigsResponse]):
    """Client to broker: replace all settings of topics and brokers."""

    API_KEY = 33
    resources: list[LegacyAlterConfigsResource]
    validate_only: bool


def _encode_legacy_alterable_config_v0(m: LegacyAlterableConfig, write: Write) -> None:
    write(plain_string(m.name))
    if m.value is None:
        write(NULL_STRING)
    else:
        write(plain_string(m.value))


def _decode_legacy_alterable_config_v0(data: bytes, at: int) -> tuple[LegacyAlterableConfig, int]:
    m = object.__new__(LegacyAlterableConfig)
    m.encoded = None
    m.name, at = read_plain_string(data, at)
    m.value, at = read_plain_nullable(NULL_STRING, read_plain_string, data, at)
    return m, at


def _encode_legacy_alter_configs_resource_v0(m: LegacyAlterConfigsResource, write: Write) -> None:
    write(_b.pack(m.resource_type))
    write(plain_string(m.resource_name))
    write_plain_array(m.configs, _encode_legacy_alterable_config_v0, write)


def _decode_legacy_alter_configs_resource_v0(data: bytes, at: int) -> tuple[LegacyAlterConfigsResource, int]:
    m = object.__new__(LegacyAlterConfigsResource)
    m.encoded = None
    (m.resource_type,) = _b.unpack_from(data, at)
    at += 1
    m.resource_name, at = read_plain_string(data, at)
    m.configs, at = read_plain_array(_decode_legacy_alterable_config_v0, data, at)
    return m, at


def _encode_alter_configs_request_v0(m: AlterConfigsRequest, write: Write) -> None:
    write_plain_array(m.resources, _encode_legacy_alter_configs_resource_v0, write)
    write(_t.pack(m.validate_only))


def _decode_alter_configs_request_v0(data: bytes, at: int) -> tuple[AlterConfigsRequest, int]:
    m = object.__new__(AlterConfigsRequest)
    m.resources, at = read_plain_array(_decode_legacy_alter_configs_resource_v0, data, at)
    (m.validate_only,) = _t.unpack_from(data, at)
    at += 1
    return m, at


def _encode_legacy_alterable_config_v2(m: LegacyAlterableConfig, write: Write) -> None:
    write(string(m.name))
    if m.value is None:
        write(NULL)
    else:
        write(string(m.value))
    write(NO_TAGS)


def _decode_legacy_alterable_config_v2(data: bytes, at: int) -> tuple[LegacyAlterableConfig, int]:
    m = object.__new__(LegacyAlterableConfig)
    m.encoded = None
    m.name, at = read_string(data, at)
    m.value, at = read_nullable(read_string, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_legacy_alter_configs_resource_v2(m: LegacyAlterConfigsResource, write: Write) -> None:
    write(_b.pack(m.resource_type))
    write(string(m.resource_name))
    write_array(m.configs, _encode_legacy_alterable_config_v2, write)
    write(NO_TAGS)


def _decode_legacy_alter_configs_resource_v2(data: bytes, at: int) -> tuple[LegacyAlterConfigsResource, int]:
    m = object.__new__(LegacyAlterConfigsResource)
    m.encoded = None
    (m.resource_type,) = _b.unpack_from(data, at)
    at += 1
    m.resource_name, at = read_string(data, at)
    m.configs, at = read_array(_decode_legacy_alterable_config_v2, data, at)
    at = at + 1 if data[at] == 0 else skip_tagged_fields(data, at)
    return m, at


def _encode_alter_configs_request_v2(m: AlterConfigsRequest, write: Write) -> None:
    write_array(m.resources, _encode_legacy_alter_configs_resource_v2, write)
    write(_tB.pack(m.validate_only, 0))


def _decode_alter_configs_request_v2(data: bytes, at: int) -> tuple[AlterConfigsRequest, int]:
    m = object.__new__(AlterConfigsRequest)
    m.resources, at = read_array(_decode_legacy_alter_configs_resource_v2, data, at)
    m.validate_only, tags = _tB.unpack_from(data, at)
    at = at + 2 if tags == 0 else skip_tagged_fields(data, at + 1)
    return m, at


LegacyAlterableConfig.LAYOUTS = {
    0: Layout(_encode_legacy_alterable_config_v0, _decode_legacy_alterable_config_v0),
    1: Layout(_encode_legacy_alterable_config_v0, _decode_legacy_alterable_config_v0),
    2: Layout(_encode_legacy_alterable_config_v2, _decode_legacy_alterable_config_v2),
}
LegacyAlterableConfig.NEWEST_VERSION = 2
LegacyAlterConfigsResource.LAYOUTS = {
    0: Layout(_encode_legacy_alter_configs_resource_v0, _decode_legacy_alter_configs_resource_v0),
    1: Layout(_encode_legacy_alter_configs_resource_v0, _decode_legacy_alter_configs_resource_v0),
    2: Layout(_encode_legacy_alter_configs_resource_v2, _decode_legacy_alter_configs_resource_v2),
}
LegacyAlterConfigsResource.NEWEST_VERSION = 2
AlterConfigsRequest.LAYOUTS = {
    0: Layout(_encode_alter_configs_request_v0, _decode_alter_configs_request_v0),
    1: Layout(_encode_alter_configs_request_v0, _decode_alter_configs_request_v0),
    2: Layout(_encode_alter_configs_request_v2, _decode_alter_configs_request_v2),
}
