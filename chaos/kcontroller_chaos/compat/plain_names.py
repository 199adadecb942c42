"""The plain names that users read, for invariants and generated faults whose stored names are jargon.

Files, JSON values and attributes keep the stored name. Output goes through `plain_name` or `plain_text`, and a name that a
user gives goes through `matching_name`.
"""

from __future__ import annotations

import re
from collections.abc import Collection

PLAIN_NAMES = {
    "all-led-after-healing": "partitions-online-after-healing",
    "answers-are-true": "responses-match-zookeeper",
    "dead-leave-isr-at-failover": "dead-brokers-leave-isr",
    "failovers-end": "failovers-complete",
    "one-believer": "one-claimed-leader",
    "orders-of-this-life": "no-stale-broker-epoch",
    "preferred-elections-end": "preferred-elections-complete",
    "reassignments-end-in-target": "reassignments-complete",
    "relieved-stay-out-of-isr": "no-isr-join-during-shutdown",
    "selectors-answer": "selector-results-valid",
    "strategies-answer": "strategy-results-valid",
    "topic-ids-stay": "topic-ids-stable",
}
"""Stored name of an invariant -> plain name."""
_STORED_IN_TEXT = re.compile(
    rf"(?<![\w/.-])(?<!topic )(?:{'|'.join(PLAIN_NAMES)}"
    # A generated topic has the same name as the action that created it, so only these contexts mean an id.
    r"|(?:(?<=fault )|(?<=plan of ))drawn-\d+|drawn-\d+(?= \([a-z_:-]+\)| is scheduled| interrupts))"
    r"(?![\w/-]|\.\w)"
)


def plain_name(stored_name: str) -> str:
    """Returns the name to show for an invariant, or for the id of a generated fault or admin action.

    `one-believer(/lock)` becomes `one-claimed-leader(/lock)`, and `drawn-1` becomes `generated-1`. Any other name is
    returned unchanged. Do not pass a topic's name.
    """
    rule, bracket, arguments = stored_name.partition("(")
    return re.sub(r"^drawn-(?=\d+$)", "generated-", PLAIN_NAMES.get(rule, rule)) + bracket + arguments


def plain_text(text: str) -> str:
    """Replaces the stored names in a stored sentence, such as a note. Paths and the names of topics stay as they are."""
    return _STORED_IN_TEXT.sub(lambda match: plain_name(match[0]), text)


def matching_name(name: str, known: Collection[str]) -> str:
    """Returns the invariant in `known` that has this stored or plain name, or else `name`. An exact match wins."""
    return (
        name
        if name in known
        else next((candidate for candidate in known if plain_name(candidate) == plain_name(name)), name)
    )
