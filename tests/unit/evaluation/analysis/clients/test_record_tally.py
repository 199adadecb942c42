"""How the checks of one record invariant become its verdict."""

from kcontroller_chaos.analysis.clients.records.tally import Tally
from pytest_kcontroller.model.cluster import TopicPartition
from tests.tools.named_rows import table

TP = TopicPartition("t", 0)
VERDICTS = {
    "no check": (Tally(), "never exercised", "nothing to check: idle"),
    "checks": (Tally(checks=2), "held", ""),
    "all skipped": (Tally(skipped={"deleted": [TP]}), "never exercised", "nothing to check: t-0 (deleted)"),
    "some skipped": (Tally(checks=2, skipped={"deleted": [TP]}), "held", "not checked: t-0 (deleted)"),
    "doubt": (Tally(checks=2, undecided="unread", excused=["wipe"]), "unknown", "unread"),
    "excuse": (
        Tally(checks=2, excused=["wipe"]),
        "never exercised",
        "an allowed loss of data prevents the check: wipe",
    ),
}


@table("tally,outcome,seen", VERDICTS)
def test_verdict_without_a_violation(tally, outcome, seen):
    verdict = tally.verdict("idle")
    assert (verdict.verdict, verdict.seen) == (outcome, seen)


def test_first_doubt_and_every_skip_are_kept():
    tally = Tally()
    for why in ("first", "second"):
        tally.doubt(why)
        tally.skip(TP, why)
    assert tally == Tally(undecided="first", skipped={"first": [TP], "second": [TP]})


def test_first_violation_is_the_witness_despite_a_doubt():
    tally = Tally(checks=2, undecided="unread")
    tally.violate(TP, 0, "lost", node=1)
    tally.violate(TP, 1, "moved", node=2)
    verdict = tally.verdict("")
    assert (verdict.verdict, verdict.seen, verdict.where) == ("violated", "t-0: lost (and 1 more)", "t-0, offset 0")
    assert verdict.witness == {"topic": "t", "partition": 0, "offset": 0, "node": 1, "count": 2}


def test_single_violation_without_an_offset():
    tally = Tally(checks=1)
    tally.violate(TP, -1, "lost")
    verdict = tally.verdict("")
    assert (verdict.seen, verdict.where) == ("t-0: lost", "t-0")
