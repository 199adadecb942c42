"""Finds the keys with which a campaign asks for Apache Kafka's brokers.

This reads the bare text, because the backend must be known first: it decides some defaults of the campaign.
"""

from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any

from kcontroller_chaos.campaign.keys import ORIGIN
from kcontroller_chaos.campaign.origin import has_marks_of_shrinking
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.security import PLAINTEXT
from pytest_kcontroller.utils.text_files import decode, parse_toml

_LABEL = Path("campaign.toml")


@lru_cache(maxsize=32)
def asks_for_kafka(text: str) -> bool:
    """Whether the campaign has `[drills]`, or it or any option of its `[vary]` sets `kafka_release` or `security`."""
    try:
        document = parse_toml(decode(text.encode(errors="surrogateescape"), _LABEL), _LABEL)
    except UsageError:  # loading the campaign reports it
        return False
    if "system" in document:
        return False
    if has_marks_of_shrinking(text, document) and ORIGIN not in document["campaign"]:
        return False  # before 3.0.0, no key chose the backend
    if "drills" in document:
        return True

    options = [option for group in _table(document.get("vary")).values() for option in _table(group).values()]
    clusters = [_table(_table(variant).get("cluster")) for variant in (document, *options)]
    return any("kafka_release" in cluster or cluster.get("security", PLAINTEXT) != PLAINTEXT for cluster in clusters)


def _table(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}
