"""What the data and the type of a znode prove for `value_never_decreases` and `one_owner`."""

import pytest

from kcontroller_chaos.znode_invariants import one_owner, value_never_decreases
from tests.tools.histories.events import UNKNOWN, VIOLATED
from tests.tools.histories.service_events import LEADER, OWNS, delete, directory, follows, leads, put, run_of, txn

VALUES = {
    "a deletion has no value": ("", [put(1, "0xa", LEADER, "1"), delete(2, "0xa", LEADER)], "only one value"),
    "binary data has no field": ("epoch", [put(1, "0xa", LEADER, "\0\0\0\2")], "1 value is not an integer"),
    "a znode without data": ("", [put(1, "0xa", LEADER, None)], "1 value is not an integer"),
    "a JSON string": ("", [put(1, "0xa", LEADER, '"2"'), put(2, "0xa", LEADER, '"1"')], "wrote 1 after 2"),
    "the first of two doubts": (
        "",
        [put(1, "0xa", LEADER, "1"), put(2, "0xa", LEADER, "x"), put(3, "0xa", LEADER, "y")],
        f"at zxid {2000:#x} has no integer",
    ),
}


@pytest.mark.parametrize(("field", "events", "text"), VALUES.values(), ids=VALUES)
def test_which_data_is_an_integer(field, events, text):
    (invariant,) = value_never_decreases(LEADER, field=field)
    assert text in invariant.evaluate(run_of(*events))["seen"]


CONTAINER = txn(1, "0xa", "create-container", {"type": "create-container", "path": LEADER, "data": "x"})
PERSISTENT = {
    "a container with data": ([CONTAINER], UNKNOWN),
    "a node only follows it": ([directory(LEADER), follows(0, 2)], UNKNOWN),
    "a node claims it": ([directory(LEADER), leads(0, 2)], VIOLATED),
    "it was ephemeral before": ([OWNS, delete(2, "0xa", LEADER), directory(LEADER, 3)], VIOLATED),
}


@pytest.mark.parametrize(("events", "verdict"), PERSISTENT.values(), ids=PERSISTENT)
def test_a_persistent_znode_is_a_violation_only_if_it_stands_for_a_leader(events, verdict):
    owner, _ = one_owner(LEADER)
    assert owner.evaluate(run_of(*events))["verdict"] == verdict
