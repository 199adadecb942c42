"""The published JSON schema accepts every valid campaign file."""

import datetime
import json
import tomllib
from pathlib import Path
from typing import Any

import jsonschema
import pytest

from kcontroller_chaos.campaign.keys import faults_section
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.key import parameters
from kcontroller_chaos.catalogue.kind import Kind
from tests.tools.campaign_reference import json_schema

BUILTIN = load_catalogue(installed=False)
SCHEMA = jsonschema.Draft202012Validator(json_schema(BUILTIN))
CAMPAIGNS = Path(__file__).parents[3] / "chaos/campaigns"
FILES = sorted(CAMPAIGNS.rglob("*.toml"))


def errors(document: dict[str, Any]) -> list[str]:
    """Converts to JSON first, where a date is a string."""
    as_json = json.loads(json.dumps(document, default=datetime.date.isoformat))
    return [f"{error.json_path}: {error.message}" for error in SCHEMA.iter_errors(as_json)]


@pytest.mark.parametrize("file", FILES, ids=lambda file: str(file.relative_to(CAMPAIGNS)))
def test_accepts_shipped_campaigns(file: Path) -> None:
    assert errors(tomllib.loads(file.read_text())) == []


@pytest.mark.parametrize("kind", BUILTIN.kinds.values(), ids=BUILTIN.kinds)
def test_accepts_defaults_choices_and_bounds_of_every_mode(kind: Kind) -> None:
    for one in kind.classes:
        for key in parameters(one):
            for value in (key.default, *key.choices, key.minimum, key.maximum):
                if value not in (None, ""):
                    fault = {"kind": kind.name, key.name: value}
                    assert errors({"campaign": {"name": "x", "duration_s": 1}, "faults": [fault]}) == []


@pytest.mark.parametrize("seeds", ["3", "1..20", "1,4,7", "1..3, 7", [4, 1]])
def test_accepts_every_seed_syntax(seeds: object) -> None:
    assert errors({"campaign": {"name": "x", "duration_s": 1, "seeds": seeds}}) == []


@pytest.mark.parametrize("seeds", ["1..", "", "x", [], [-1]])
def test_rejects_invalid_seeds(seeds: object) -> None:
    assert errors({"campaign": {"name": "x", "duration_s": 1, "seeds": seeds}}) != []


def test_shared_key_describes_each_kind() -> None:
    (key,) = (key for key in faults_section(BUILTIN).keys if key.name == "delay_ms")
    assert (key.default, key.minimum, key.maximum) == (None, 0, 86_400_000)
    assert key.help == (
        "for hold_request: on Kafka: how long each request waits; 0 means until the healing (default 0); "
        "for late_ephemerals: delay between the end of the session and the deletion (default 1000); "
        "for latency: delay in each direction (default 200); "
        "for slow_close: delay before the other end sees the close (default 500)"
    )
    (key,) = (key for key in BUILTIN.kinds["slow_close"].keys if key.name == "direction")
    assert "from-node" in key.choices  # one of its two modes has no such direction
