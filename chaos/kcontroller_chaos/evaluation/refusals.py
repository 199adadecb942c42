"""Lists the requests that nodes rejected, for a run's notes and a failed test's output."""

from kcontroller_chaos.history.read import History
from pytest_kcontroller.model.history import NodeRefusedRequest
from pytest_kcontroller.utils.wording import pluralize

MAX_LISTED = 10


def refusal_notes(history: History, since_us: int = 0) -> list[str]:
    """Returns a line for each reason, with the time of its first event. The newest reasons come first.

    Reasons from before `since_us` belong to earlier tests of a shared cluster, and are only counted.
    """
    first: dict[str, int] = {}
    for event in history.of(NodeRefusedRequest):
        if event["t_us"] >= since_us:
            first.setdefault(event["why"], event["t_us"])
    lines = [f"rejected request at {time_us / 1e6:.3f} s: {why}" for why, time_us in reversed(first.items())]
    more = len(lines) - MAX_LISTED
    if more > 0:
        lines[MAX_LISTED:] = [f"the history has {more} more reasons, as {NodeRefusedRequest.kind}"]
    if earlier := {event["why"] for event in history.of(NodeRefusedRequest)} - first.keys():
        count = pluralize(len(earlier), "reason")
        lines.append(
            f"not listed: {count} from earlier tests; a node records each once, so run this test alone to see all"
        )
    return lines
