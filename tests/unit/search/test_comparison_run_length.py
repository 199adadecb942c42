"""A win in average imbalance must hold when both runs of each pair have the same length."""

import pytest

from kcontroller_chaos.comparison.run_length import Ending, withhold_by_length
from kcontroller_chaos.comparison.statistics import compare_figure
from kcontroller_chaos.evaluation.documents import FinalBroker
from kcontroller_chaos.figures import Figure

SEEDS = range(12)
BROKERS = [
    FinalBroker(id=broker, rack=None, live=True, drained=False, leaders=count, preferred=count, replicas=count)
    for broker, count in enumerate((4, 0))
]
"""The final imbalance is 2."""


@pytest.mark.parametrize(
    ("b", "b_us", "better"), [(1.0, 100, None), (1.4, 100, None), (0.9, 100, "B"), (1.0, 200, "B"), (1.7, 400, "A")]
)
def test_only_a_win_that_the_length_explains_is_withheld(b: float, b_us: int, better: str | None) -> None:
    a = 1.0 if b_us == 400 else 1.5
    result = compare_figure(Figure("leader_imbalance", "", ""), dict.fromkeys(SEEDS, (a, b)), 0.05)
    endings = [dict.fromkeys(SEEDS, Ending(us, BROKERS)) for us in (300 if b_us == 400 else 200, b_us)]
    assert result.better is not None
    assert withhold_by_length([result], *endings)[0].better == better
