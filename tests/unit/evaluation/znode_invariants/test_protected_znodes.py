"""Which lock protects a znode in `only_owner_writes`, and who owns it at a write."""

import pytest

from kcontroller_chaos.znode_invariants import only_owner_writes
from tests.tools.histories.events import HELD, UNKNOWN, VIOLATED
from tests.tools.histories.service_events import LEADER, OWNS, create, delete, printed, put, reader, run_of, txn


def evaluate(path, written_path, *events):
    (invariant,) = only_owner_writes(path, written_path)
    return invariant.evaluate(run_of(*events))


WRITE_AND_RELEASE = txn(5, "0xa", "multi", {"type": "set", "path": "/data"}, {"type": "delete", "path": LEADER})
READERS = [reader(1, "0xa", 0), reader(2, "0xb", 1), reader(3, "0xb", 2)]
WRITERS = {
    "in the releasing transaction": ([OWNS, WRITE_AND_RELEASE], HELD),
    "after the release": ([OWNS, delete(5, "0xa", LEADER), put(5.001, "0xa", "/data")], VIOLATED),
    "the oldest of three owners": ([*READERS, put(5, "0xa", "/data")], HELD),
}


@pytest.mark.parametrize(("events", "verdict"), WRITERS.values(), ids=WRITERS)
def test_the_owners_at_a_write(events, verdict):
    assert evaluate(LEADER, "/data", *events)["verdict"] == verdict


def test_a_name_that_identifies_only_a_part_of_a_lock_does_not_select_it():
    locks = [create(1, "0xa", "/locks/a/1"), create(2, "0xb", "/locks/b/1")]
    assert evaluate("/locks/*/*", "/data/*", *locks, put(3, "0xa", "/data/a"))["verdict"] == UNKNOWN


def test_a_write_may_be_the_set_up_of_a_lock_without_an_owner_yet():
    writes = [put(2, "0xb", "/data/x"), put(3, "0xb", "/data/y")]
    result = evaluate("/my/*", "/data/*", OWNS, *writes, create(4, "0xb", "/my/other"))
    assert result["verdict"] == UNKNOWN
    assert "/data/x" in result["seen"]


def test_a_writer_that_owns_none_of_the_locks_is_a_violation():
    result = evaluate("/my/*", "/data", OWNS, create(2, "0xa", "/my/other"), put(3, "0xb", "/data"))
    assert "but the owner was node 0" in result["seen"]
    assert result["witness"] == {"zxid": hex(3000), "session": "0xb", "path": "/data", "owner": "0xa"}


def test_wildcards_correspond_at_different_depths():
    locks = [create(1, "0xa", "/my/locks/a"), create(2, "0xb", "/my/locks/b")]
    assert evaluate("/my/locks/*", "/data/*", *locks, put(3, "0xa", "/data/b"))["verdict"] == VIOLATED


UNCHECKED = {
    "nothing": ([], []),
    "another client": ([put(3, "0xf", "/data/leader")], ["the writes of clients that are not nodes (1)"]),
    "a lock with only followers": (
        [printed(1, 1, follows="/my/other"), put(3, "0xb", "/data/other")],
        ["/data/other (its lock never had an owner)"],
    ),
}


@pytest.mark.parametrize(("events", "notes"), UNCHECKED.values(), ids=UNCHECKED)
def test_the_writes_that_a_verdict_does_not_cover(events, notes):
    result = evaluate("/my/*", "/data/*", OWNS, put(2, "0xa", "/data/leader"), *events)
    assert result["verdict"] == HELD
    assert result.get("unchecked", []) == notes
