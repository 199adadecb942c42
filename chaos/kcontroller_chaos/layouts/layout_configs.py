"""Selects the topic configs of a layout that a run applies, and names the others."""

from kcontroller_chaos.layouts.layout import Layout
from pytest_kcontroller.model.kafka_names import KAFKA_4_TOPIC_NAMES
from pytest_kcontroller.model.topic_config import NO_EFFECT, TOPIC_KEYS, find_invalid_in_any_release
from pytest_kcontroller.utils.wording import abridge


def select_configs(layout: Layout, *, apply: bool) -> tuple[dict[str, dict[str, str]], list[str]]:
    """Returns the configs to set, by topic, and notes. `apply` is the value of `layout_configs`."""
    names = sorted({name for configs in layout.configs.values() for name in configs})
    effective = [name for name in names if name in TOPIC_KEYS and TOPIC_KEYS[name].help != NO_EFFECT]
    if not apply:
        return {}, _note("`layout_configs = false` leaves out these topic configs", effective)
    selected: dict[str, dict[str, str]] = {}
    rejected: dict[str, None] = {}
    for topic, configs in layout.configs.items():
        selected[topic] = valid = dict(configs)
        for name in configs:
            if name not in TOPIC_KEYS and name not in KAFKA_4_TOPIC_NAMES:
                rejected[name] = None
                del valid[name]
        while (invalid := find_invalid_in_any_release(valid)) is not None:
            rejected[f"{invalid.name}={valid.pop(invalid.name)}"] = None
    inert = sorted({name for configs in selected.values() for name in configs}.difference(effective))
    return selected, [
        *_note("these topic configs cannot be applied", list(rejected)),
        *_note("these topic configs have an effect only on Apache Kafka's brokers", inert),
    ]


def _note(what: str, names: list[str]) -> list[str]:
    return [f"{what}: {abridge(names, limit=len(TOPIC_KEYS), count_format=',')}"] if names else []
