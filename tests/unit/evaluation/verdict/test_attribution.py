"""The border between a violation that follows from a known failure and one that does not."""

import pytest

from kcontroller_chaos.analysis.consequences import FOLLOWS_FROM, SAME_AS, STALLED_CONTROLLER
from kcontroller_chaos.analysis.violations import Violation, first_of
from kcontroller_chaos.checking import LIVENESS
from kcontroller_chaos.evaluation import attribution
from kcontroller_chaos.evaluation.attribution import Attribution, attribute
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant, kcontroller_invariants

A0 = {"topic": "a", "partition": 0}
BUILTIN, PLUGIN = "kcontroller_chaos.invariants.example", "mine"


@pytest.fixture(autouse=True)
def tables(monkeypatch):
    """The sign `after NAME` gives a violation that cause, and `as NAME` makes it the same defect."""
    names = ("old", "old:x", "old:y", "old:BUG-1", "new", "another", STALLED_CONTROLLER)
    for table, word in (("FOLLOWS_FROM", "after"), ("SAME_AS", "as")):
        rows = {f"{one}:{word} {name}": (name,) for one in ("new", "next") for name in names}
        monkeypatch.setattr(attribution, table, rows)


def on(witness, same_as=(), signs=(), **fields):
    return Violation(checks=1, witness=witness, signs=(*signs, *(f"as {name}" for name in same_as)), **fields)


def after(witness, *causes, **fields):
    return on(witness, signs=[f"after {name}" for name in causes or ("old",)], **fields)


def attributions(violations, module=BUILTIN, bugs=()):
    """`violations` maps the name of each invariant to its violations. The campaign expects `old`."""
    invariants = []
    for name, found in violations.items():
        members = {"name": name, "kind": LIVENESS, "expected": "", "check": lambda *_, found=found: first_of(found, 1)}
        invariants.append(type("Rule", (Invariant,), members | {"__module__": module if name == "old" else BUILTIN})())
    history = History(())
    return attribute(history, invariants, [one.evaluate(history) for one in invariants], ["old"], bugs)


def follows(cause, violation, module=BUILTIN):
    return "new" in attributions({"old": [cause], "new": [violation]}, module)


@pytest.mark.parametrize(
    ("cause", "inside", "outside"),
    [
        (on(A0), after(A0), after({"topic": "a", "partition": 1})),
        (on(A0), after(A0), after({"topic": "b", "partition": 0})),
        (on(A0), after(A0), after(A0, "another")),
        (on({"topic": "a"}), after({"path": "/admin/delete_topics/a"}), after({"path": "/admin/delete_topics/ab"})),
        (on({"path": "/brokers/topics/a/partitions/0/state"}), after(A0), after({"topic": "a", "partition": 10})),
        (on({"partitions": ["b-1", "a-0"]}), after(A0), after({"topic": "b", "partition": 0})),
        (on(A0 | {"node": "node-1.2"}), after(A0 | {"node": 1}), after(A0 | {"node": 2})),
        (on({"node": 1}), after(A0, nodes=(0, 1)), after(A0)),
        (on({}), after({"node": 1}), after(A0)),
        (on(A0 | {"t_us": 50}), after(A0, span=(40, 60)), after(A0, span=(10, 40))),
        (on(A0, span=(10, 50)), after(A0, span=(40, 60)), after(A0, span=(60, 70))),
        (on({}, aspect="x"), after({}, "old:x"), after({}, "old:y")),
        (
            on({}, stall=(10, 50)),
            after(A0, STALLED_CONTROLLER, span=(20, 90)),
            after(A0, STALLED_CONTROLLER, span=(60, 90)),
        ),
        (on(A0), on({"topic": "b"}, same_as=("old",)), on({"topic": "b"}, same_as=("another",))),
    ],
)
def test_a_violation_follows_only_from_a_declared_cause_with_its_subject_and_time(cause, inside, outside):
    assert (follows(cause, inside), follows(cause, outside)) == (True, False)


@pytest.mark.parametrize(
    ("cause", "inside", "outside"),
    [
        (on(A0), after(A0, "another"), after({"topic": "a", "partition": 1}, "another")),
        (on(A0), after(A0, "another"), on(A0)),
        (on({}, where="a-0 on node-1"), after(A0, "another"), after({}, "another")),
        (on({"node": 1}), after({"node": 1}, "another"), after(A0, "another", nodes=(1, 2))),
        (on({"path": "/admin/x"}), after({"path": "/admin/x"}, "another"), after({"path": "/admin/y"}, "another")),
    ],
)
def test_a_plugins_failure_covers_only_the_subject_that_it_names(cause, inside, outside):
    assert (follows(cause, inside, PLUGIN), follows(cause, outside, PLUGIN)) == (True, False)


def test_a_plugins_failure_without_a_subject_covers_nothing():
    assert not any(follows(on({}), after(witness), PLUGIN) for witness in ({}, A0, {"node": 0}))


def test_every_violation_of_both_invariants_counts():
    b0, unrelated = {"topic": "b", "partition": 0}, after({"topic": "c", "partition": 0})
    result = attributions({"old": [on(A0), on(b0)], "new": [after(A0), after(b0), unrelated]})
    assert result == {"new": Attribution(["old"], 2, unrelated)}


def test_only_an_attributed_violation_explains_further_ones():
    b0 = {"topic": "b", "partition": 0}
    result = attributions(
        {"old": [on(A0)], "new": [after(A0), after(b0)], "next": [after(A0, "new"), after(b0, "new")]}
    )
    assert result["next"] == Attribution(["old"], 1, after(b0, "new"))


def test_the_symptom_of_a_bug_needs_that_bug_to_be_enabled():
    violations = {"new": [on(A0, same_as=("old:BUG-1",))]}
    assert attributions(violations, bugs=["BUG-1"]) == {"new": Attribution(["old"], 1, None)}
    assert attributions(violations, bugs=["BUG-2"]) == {}


def test_the_tables_name_only_built_in_invariants():
    named = {name for table in (FOLLOWS_FROM, SAME_AS) for key, row in table.items() for name in (key, *row)}
    stored = {cls.name for cls in kcontroller_invariants()}
    assert {name.partition(":")[0] for name in named} - stored == {STALLED_CONTROLLER}
