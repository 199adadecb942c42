"""Notes the order in which a test's faults are healed."""

from typing import Any


def note_healing(cluster: Any) -> list[str]:
    """Returns a list that gains a line for each later step of healing, also during teardown.

    The history has no event for a link, so this also listens to the toxics.
    """
    steps: list[str] = []
    run = cluster.backend.run
    record = run.record

    def note_event(event: Any) -> None:
        record(event)
        if event.kind == "fault.healed":
            steps.append(event.fault)
        elif event.kind == "test.action":
            steps.append(f"{event.action}({event.arguments})")

    def note_toxic(link: tuple[str, str, str], toxic: Any, present: bool) -> None:
        if not present and toxic.stream == "upstream":
            steps.append(f"{'cut' if toxic.is_cut else 'delay'} {'-'.join(link)}")

    run.record = note_event
    run.cluster.toxic_listeners.append(note_toxic)
    return steps
