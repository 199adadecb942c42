"""A run's notes list the rejected requests, which change no verdict."""

from kcontroller_chaos.evaluation.coverage import Plan
from kcontroller_chaos.evaluation.refusals import MAX_LISTED
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import named
from tests.tools.histories.cluster_zxids import GOOD, node


def test_notes_list_each_reason_once_up_to_a_limit() -> None:
    refused = [node(100 + n, "node.refused-request", why=f"reason {n // 2}") for n in range(2 * (MAX_LISTED + 3))]
    plain, noted = (
        evaluate_history(History(events), Plan(), [named("nodes-stay-up")], run={"started": "2026-01-01"})
        for events in (GOOD, (*GOOD, *refused))
    )
    assert (noted["overall"], noted["invariants"]) == (plain["overall"], plain["invariants"])
    *listed, more = (note for note in noted["notes"] if note not in plain["notes"])
    assert [note.rpartition(": ")[2] for note in listed] == [f"reason {n}" for n in range(MAX_LISTED + 2, 2, -1)]
    assert "3 more reasons" in more
