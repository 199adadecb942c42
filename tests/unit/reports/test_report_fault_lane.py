"""Labels in a timeline's fault lane do not overlap, and accessible labels have no control characters."""

from itertools import combinations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_reports.output.drawing import FaultStyles, figure, svg
from kcontroller_reports.output.gantt import FaultLayout
from kcontroller_reports.output.timelines import Fault

LETTER_IN = 0.068
"""The average width of a letter, in inches."""
RUN_US = 10_000_000


def healed_kill(number: int, from_us: int, lasts_us: int, name: str) -> Fault:
    return Fault(from_us, min(from_us + lasts_us, RUN_US), f"{name}-{number}", "kill", "", number, "healed", None)


@pytest.mark.slow
@given(
    st.lists(
        st.tuples(st.integers(0, RUN_US), st.integers(0, RUN_US), st.text("ab", min_size=1, max_size=40)), max_size=25
    )
)
def test_labels_and_bars_do_not_overlap(specs: list[tuple[int, int, str]]) -> None:
    faults = [healed_kill(number, *one) for number, one in enumerate(sorted(specs))]
    places = FaultLayout(0, RUN_US)
    shown = []
    for one, (row, named) in zip(faults, places.place(faults), strict=True):
        if named:
            begin, end = places.bar(one)
            text, side = places.label(one)
            width = len(text) * LETTER_IN * places.inch_us
            wide = {"right": (begin, end + width), "left": (begin - width, end), "inside": (begin, end)}
            shown.append((row, wide[side]))
    assert len({row for row, _ in shown}) <= 6
    for (row, mine), (other, theirs) in combinations(shown, 2):
        assert row != other or mine[1] <= theirs[0] or theirs[1] <= mine[0]


def test_label_goes_where_it_fits() -> None:
    places = FaultLayout(0, RUN_US)
    assert places.label(healed_kill(1, 0, RUN_US, "whole")) == ("whole-1, kill (node 1)", "inside")
    assert places.label(healed_kill(1, 0, 1, "brief")) == ("brief-1, kill (node 1)", "right")
    assert places.label(healed_kill(1, RUN_US - 1, 1, "late")) == ("late-1, kill (node 1)", "left")


def test_aria_label_has_no_control_characters() -> None:
    with figure(2, 1, left=0.5) as axes:
        assert 'aria-label="a\\x1bb"' in svg(axes, label="a\x1bb")


def test_builtin_fault_style_is_independent_of_other_faults() -> None:
    builtin = list(load_catalogue(installed=False).kinds)
    together = FaultStyles(builtin)
    for kind in builtin:
        alone = FaultStyles([kind])
        message = f"{kind} is not among the known kinds of drawing.py"
        assert (alone.name(kind), alone.hatch(kind)) == (together.name(kind), together.hatch(kind)), message
    assert len({(together.name(kind), together.hatch(kind)) for kind in builtin}) == len(builtin)
