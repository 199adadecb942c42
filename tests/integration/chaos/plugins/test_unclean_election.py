"""The results of docs/2-other-uses/comparing.md, on one simulated seed."""

from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.campaign import load_campaign
from kcontroller_chaos.campaign.builtin import builtin_campaigns
from kcontroller_chaos.search import InProcessExecutor, RunSpec
from kcontroller_chaos.search.compared_variants import variant_spec

pytestmark = [pytest.mark.simulated, pytest.mark.slow]

CAMPAIGN = "builtin:all-replicas-dead"
UNCLEAN = {"config.unclean.leader.election.enable": "true"}
LONGEST = UNCLEAN | {"selectors.offline": "longest-log"}
SILENT_REPLICA = """
[[faults]]
kind = "partition"
mode = "control"
target = "node:3"
at_s = 15
duration_s = 6
"""


def figures(file: str | Path, settings: dict[str, str]) -> dict[str, Any]:
    spec = RunSpec.from_file(file, backend="sim")
    spec = variant_spec(spec, load_campaign(Path(file)), settings, "variant")
    (run,) = InProcessExecutor().run([spec])
    assert run.verdict == "held", run
    return run.details["figures"]


@pytest.fixture(scope="module")
def unclean() -> dict[str, Any]:
    return figures(CAMPAIGN, UNCLEAN)


def test_unclean_election_trades_records_for_availability(unclean: dict[str, Any]) -> None:
    clean = figures(CAMPAIGN, {})
    assert clean["records_lost"] == 0 < unclean["records_lost"]
    assert unclean["client_unavailable_s"] + 5 < clean["client_unavailable_s"]


@pytest.mark.exhaustive
def test_longest_log_loses_fewer_records_in_the_same_time(unclean: dict[str, Any]) -> None:
    longest = figures(CAMPAIGN, LONGEST)
    assert 0 < longest["records_lost"] < unclean["records_lost"]
    assert longest["client_unavailable_s"] == pytest.approx(unclean["client_unavailable_s"], abs=0.5)


def test_a_silent_replica_delays_the_election_by_the_timeout(unclean: dict[str, Any], tmp_path: Path) -> None:
    """The controller cannot reach node 3, which has the longer log, so node 2 leads both partitions."""
    file = tmp_path / "silent.toml"
    file.write_text(builtin_campaigns()[CAMPAIGN].read_text() + SILENT_REPLICA)
    silent = figures(file, LONGEST)
    assert silent["records_lost"] > unclean["records_lost"]
    assert silent["client_unavailable_s"] == pytest.approx(unclean["client_unavailable_s"] + 1, abs=0.6)
