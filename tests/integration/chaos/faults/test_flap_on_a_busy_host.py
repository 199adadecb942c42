"""A flap is observed even if the engine is starved of CPU, and cuts the links one after another."""

from itertools import count

import pytest

from kcontroller_chaos.faults import flap
from pytest_kcontroller import Chaos

pytestmark = [pytest.mark.simulated, pytest.mark.kcontroller(nodes=3, backend="sim")]


@pytest.mark.parametrize("gap_ms", [5, 10, 50])
def test_links_that_are_cut_in_turn_are_observed(chaos: Chaos, monkeypatch: pytest.MonkeyPatch, gap_ms: int) -> None:
    def in_turn(change):
        async def changed(on, link_streams, toxic):
            for one in link_streams:
                await change(on, [one], toxic)
                await on.clock.sleep_us(gap_ms * 1000)

        return changed

    monkeypatch.setattr(flap, "cpu_wait_s", count().__next__)
    monkeypatch.setattr(flap, "impair", in_turn(flap.impair))
    monkeypatch.setattr(flap, "restore", in_turn(flap.restore))
    assert chaos.inject("flap", target="node:0", mode="data").observed()
