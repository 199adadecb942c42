"""A fault on links is observed while the node at the other end waits for its former session to expire."""

import asyncio
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.runner.run import Options, run_once
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

CAMPAIGN = """
campaign = {{ name = "registering", duration_s = 25 }}
cluster = {{ nodes = 3, session_timeout_ms = {session_ms} }}
faults = [
    {{ kind = "bounce", target = "node:2", at_s = 0.5 }},
    {{ kind = "{kind}", mode = "control", target = "node:0", at_s = 0.8, duration_s = 20 }},
]
"""


@pytest.mark.parametrize("session_ms", [2000, exhaustive(18_000)])
@pytest.mark.parametrize("kind", ["flap", "latency", "limit_data"])
def test_the_fault_is_observed_on_the_other_links(kind: str, session_ms: int, tmp_path: Path) -> None:
    (file := tmp_path / "c.toml").write_text(CAMPAIGN.format(kind=kind, session_ms=session_ms))
    result = asyncio.run(run_once(load_campaign(file), 1, Options(out=tmp_path, backend="sim")))
    assert result.verdict == "held", result.details["parts"]
