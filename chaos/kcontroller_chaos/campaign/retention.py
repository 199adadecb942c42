"""Rejects broker settings with which Kafka deletes a workload's records, because the checks would report them as lost."""

from collections.abc import Mapping, Sequence
from typing import Any

from kcontroller_chaos.admin.set_config import SetConfig
from kcontroller_chaos.campaign.specs import AdminSpec, TopicSpec, WorkloadSpec
from kcontroller_chaos.campaign.tables import InvalidEntryError
from pytest_kcontroller.model.topic_config import TOPIC_KEYS, format_config
from pytest_kcontroller.utils.text import int_or_none

_UNITS_MS = {"log.retention.hours": 3_600_000, "log.retention.minutes": 60_000, "log.retention.ms": 1}
"""A later setting overrides an earlier one."""
_KEEPING = {"cleanup.policy": '"delete"', "retention.bytes": "-1", "retention.ms": "-1"}
"""The topic configs that delete records, each with the TOML value that keeps them."""


def check_records_stay(
    config: Mapping[str, Any],
    topics: Sequence[TopicSpec],
    actions: Sequence[AdminSpec],
    workloads: Sequence[WorkloadSpec],
    longest_s: float,
) -> None:
    """Raises InvalidEntryError if `config` has a cleanup setting, and records can be deleted within `longest_s`."""
    setting = next((name for name in config if name.startswith(("log.retention.", "log.cleanup."))), None)
    if setting is None:
        return
    defaults = {name: config.get(TOPIC_KEYS[name].synonym, "") for name in _KEEPING}
    for name, unit in _UNITS_MS.items():
        if name in config:
            count = int_or_none(str(config[name]).strip())  # None for -1, which means no limit
            defaults["retention.ms"] = -1 if count is None else count * unit
    used = {tp.topic for workload in workloads for tp in workload.partitions}
    changes = [spec.admin_action for spec in actions if isinstance(spec.admin_action, SetConfig)]
    for topic in (topic for topic in topics if topic.name in used):
        values = [*(defaults | dict(topic.config)).items()]
        values += [
            (change.setting.removeprefix("log."), change.value)
            for change in changes
            if change.topic in ("", topic.name)
        ]
        for name, value in values:
            if _deletes(name, format_config(value).strip(), longest_s):
                what = f"with {name} = {value}, Kafka can delete records of {topic.name!r} that a workload checks"
                hint = f'set "{name}" = {_KEEPING[name]} in the `config` of that topic'
                raise InvalidEntryError("cluster", 0, "config", what, hint, inner=setting)


def _deletes(name: str, value: str, longest_s: float) -> bool:
    number = int_or_none(value)
    if name == "cleanup.policy":
        return "compact" in value
    if number is None:
        return False
    return name == "retention.bytes" or (name == "retention.ms" and number < longest_s * 1000)
