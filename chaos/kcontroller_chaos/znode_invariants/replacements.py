"""Decides which new ephemeral znodes replace those that were lost with their sessions."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from kcontroller_chaos.analysis.faults import fault_periods
from kcontroller_chaos.analysis.intervals import Span, Stretches
from kcontroller_chaos.analysis.ownership.znodes import CLOSED, Lifetime
from kcontroller_chaos.checking import nodes_of_sessions
from kcontroller_chaos.effects import CLIENT, LinkEffect, ZooKeeperDown
from kcontroller_chaos.history.read import History


def find_replacements(
    history: History, lost: Sequence[Lifetime], matching: Sequence[Lifetime], healthy: Mapping[int | None, Stretches]
) -> dict[Lifetime, Lifetime]:
    """Maps lost znodes to new ones: with the same path, or else with a new name from the same node.

    A new name replaces one znode. A session's lost sequential znodes in one directory count as one, because a retry
    can leave a duplicate. Its new ones count separately only if they exist together, because a loop creates many.
    """
    result: dict[Lifetime, Lifetime] = {}
    options: list[tuple[Lifetime, Lifetime]] = []
    nodes = nodes_of_sessions(history)
    renamed = _first_of_their_name(matching)
    for old in lost:
        node = nodes.get(old.session)
        if same := next((new for new in matching if new.path == old.path and _outlives(new, old)), None):
            result[old] = same
        elif node is not None:
            own = (new for new in renamed if nodes.get(new.session) == node and _outlives(new, old))
            disruptions = _disruptions(history, node, healthy[node])
            options += [(old, new) for new in own if _succeeds(new, old, disruptions)]

    # In order of creation, each new znode goes to its own directory if that still lacks one.
    replaced: dict[tuple[str, str], str] = {}
    used_slots: set[tuple[str, str, int]] = set()
    older_siblings = _count_older_siblings(matching)
    lost_per_directory = Counter((old.session, old.lock) for old in lost)
    options.sort(key=lambda pair: (pair[1].from_zxid, pair[0].lock != pair[1].lock))
    for old, new in options:
        if old in result:
            continue
        directory = replaced.setdefault((new.session, new.lock), old.lock)
        # Each znode beyond the number that this directory lost can replace one znode of another directory.
        is_surplus = older_siblings[new] >= max(1, lost_per_directory[old.session, directory])
        slot = (new.session, new.lock, older_siblings[new])
        if directory == old.lock:
            result[old] = new
        elif is_surplus and slot not in used_slots:
            used_slots.add(slot)
            result[old] = new
    return result


def trace_growth(history: History, first: Lifetime, matching: Sequence[Lifetime]) -> Iterator[int]:
    """Yields the times, in microseconds, at which a node first had 1, 2, 3... znodes together in one lock.

    The node and the lock are those of `first`. Older znodes do not count.
    """
    nodes = nodes_of_sessions(history)
    existing: list[Lifetime] = []
    most = 0
    for znode in matching:
        is_sibling = znode.lock == first.lock and nodes.get(znode.session) == nodes.get(first.session)
        if not is_sibling or znode.from_zxid < first.from_zxid:
            continue
        existing = [other for other in existing if other.to_zxid is None or other.to_zxid > znode.from_zxid]
        existing.append(znode)
        if len(existing) > most:
            most = len(existing)
            yield znode.from_us


def _count_older_siblings(znodes: Sequence[Lifetime]) -> dict[Lifetime, int]:
    """Maps each znode to the number that its session already had in the same lock when it was created."""
    counts: dict[Lifetime, int] = {}
    existing: dict[tuple[str, str], list[Lifetime]] = {}
    for znode in znodes:
        earlier = existing.get((znode.session, znode.lock), [])
        siblings = [other for other in earlier if other.to_zxid is None or other.to_zxid > znode.from_zxid]
        counts[znode] = len(siblings)
        existing[znode.session, znode.lock] = [*siblings, znode]
    return counts


def _first_of_their_name(znodes: Sequence[Lifetime]) -> list[Lifetime]:
    first_by_path = {znode.path: znode for znode in reversed(znodes)}
    return sorted(first_by_path.values(), key=lambda znode: znode.from_zxid)


def _outlives(new: Lifetime, old: Lifetime) -> bool:
    return new.session != old.session and (new.to_zxid is None or new.to_zxid > (old.to_zxid or 0))


def _disruptions(history: History, node: int, healthy: Stretches) -> list[Span]:
    """Returns when the node may have abandoned a session: as it became blocked, or at any time on a faulty connection."""
    spans = [(block.start_us, block.start_us) for block in healthy.blocks]
    for fault in fault_periods(history):
        if node in fault.nodes and any(effect.link != CLIENT for effect in fault.effects_of(LinkEffect)):
            spans.append(fault.possible)
        elif fault.stops(node) or fault.has(ZooKeeperDown):  # it took effect at some time during its injection
            spans.append((fault.asked_us, fault.applied_us))
    spans += [(slowdown.start_us, slowdown.end_us) for slowdown in healthy.slowdowns]
    return spans


def _succeeds(new: Lifetime, old: Lifetime, disruptions: Sequence[Span]) -> bool:
    """Whether the node created `new` after it had lost `old` or was disrupted, or before it closed that session itself."""
    if old.end == CLOSED and new.from_zxid > old.from_zxid:
        return True
    disrupted = any(max(old.from_us, from_us) <= min(new.from_us, to_us) for from_us, to_us in disruptions)
    return disrupted or new.from_zxid > (old.to_zxid or 0)
