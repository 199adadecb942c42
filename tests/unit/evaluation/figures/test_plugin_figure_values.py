"""What a plugin's `measure` may return. A failure leaves only its own figure unmeasured."""

import sys
from fractions import Fraction

import pytest

from kcontroller_chaos.evaluation.measuring import MAX_VALUE, measure_plugin_figures
from kcontroller_chaos.figures import Figure
from tests.tools.histories.cluster_verdicts import cluster
from tests.tools.histories.events import history

SOUND = Figure("sound", "sound", "s", measure=lambda _: 1)


def measured(measure):
    return measure_plugin_figures(cluster(), [Figure("mine", "mine", "s", measure=measure), SOUND])


@pytest.mark.parametrize(("returned", "stored"), [(None, None), (3, 3), (Fraction(1, 2), 0.5), (MAX_VALUE, MAX_VALUE)])
def test_a_number_is_stored_as_a_type_of_json(returned, stored):
    values, notes = measured(lambda _: returned)
    assert values["mine"] == stored
    assert type(values["mine"]) is type(stored)
    assert notes == []


FAILURES = {
    "boolean": (lambda _: True, "not a finite number"),
    "text": (lambda _: "3", "not a finite number"),
    "NaN": (lambda _: float("nan"), "not a finite number"),
    "too large": (lambda _: -10 * MAX_VALUE, "beyond 1e+100"),
    "exception": (lambda _: 1 / 0, "raised ZeroDivisionError"),
    "exit": (lambda _: sys.exit(1), "raised SystemExit"),
}


@pytest.mark.parametrize(("measure", "text"), FAILURES.values(), ids=FAILURES)
def test_a_failure_gets_a_note(measure, text):
    values, (note,) = measured(measure)
    assert values == {"mine": None, "sound": 1}
    assert text in note


@pytest.mark.parametrize("run", [history(), cluster(log_error="damaged")], ids=["no start", "no log"])
def test_nothing_is_measured_without_a_start_and_a_log(run):
    assert measure_plugin_figures(run, [SOUND]) == ({"sound": None}, [])
