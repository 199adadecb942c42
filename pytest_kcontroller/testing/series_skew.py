"""Finds a gross skew in a series: far more than Kafka's algorithm or the strategy's own exclusions explain."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping

from pytest_kcontroller.testing.series import PARTS, Placed, Series

_RATIO = 1.5
_MARGIN = 2
"""Added to the ratio's limit, because small counts differ by chance."""
_MOST = 0.75


class _Part:
    """The counts of one part. A *share* is what a broker gets if each slot is divided among its allowed brokers."""

    def __init__(self, series: Series, part: str, racks: Mapping[int, str | None]) -> None:
        self._racks = racks
        self.leaders: Counter[int] = Counter()
        self.replicas: Counter[int] = Counter()
        self.successors: Counter[tuple[int, int]] = Counter()
        self.leader_shares: dict[int, float] = defaultdict(float)
        self.replica_shares: dict[int, float] = defaultdict(float)
        self.successor_shares: dict[tuple[int, int], float] = defaultdict(float)
        self.in_one_rack: list[bool] = []  # for each topic whose leaders could be in several racks
        for placed in series.placed:
            if placed.part == part:
                self._add(placed)

    def _add(self, placed: Placed) -> None:
        possible_racks = set()
        for number, replicas in placed.replicas.items():
            self.leaders[replicas[0]] += 1
            self.replicas.update(replicas)
            self.successors[replicas[0], replicas[1]] += 1
            for position in range(len(replicas)):
                excluded = {*placed.excluded.get(number, {}).get(position, ()), *replicas[:position]}
                allowed = [broker for broker in self._racks if broker not in excluded]
                for broker in allowed:
                    self.replica_shares[broker] += 1 / len(allowed)
                    if position == 0:
                        self.leader_shares[broker] += 1 / len(allowed)
                        possible_racks.add(self._racks[broker])
                    elif position == 1:
                        self.successor_shares[replicas[0], broker] += 1 / len(allowed)
        if len(placed.replicas) > 1 and len(possible_racks) > 1:
            self.in_one_rack.append(leads_in_one_rack(placed.replicas, self._racks))


def leads_in_one_rack(partitions: Mapping[int, tuple[int, ...]], racks: Mapping[int, str | None]) -> bool:
    """Returns whether a topic has several partitions, and all their preferred leaders are in one rack."""
    return len(partitions) > 1 and len({racks[replicas[0]] for replicas in partitions.values()}) == 1


def find_skews(series: Series, kafka: Series) -> list[str]:
    """Describes the first skew of each kind. `kafka` has only the brokers that the strategy does not exclude."""
    found: dict[str, str] = {}
    for part in PARTS:
        own = _Part(series, part, kafka.racks)
        if own.leaders:
            for kind, text in _skews(own, _Part(kafka, part, kafka.racks)):
                found.setdefault(kind, f"in {part}, {text}")
    return list(found.values())


def _skews(own: _Part, kafka: _Part) -> Iterator[tuple[str, str]]:
    for kind, counts, shares, usual in (
        ("leaders", own.leaders, own.leader_shares, max(kafka.leaders.values())),
        ("replicas", own.replicas, own.replica_shares, max(kafka.replicas.values())),
    ):
        for broker, count in counts.most_common():
            if _is_gross(count, max(usual, shares[broker])):
                yield kind, f"broker {broker} has {count} of {counts.total()} {kind} (Kafka: at most {usual})"
    usual = max(kafka.successors.values())
    for (leader, successor), count in own.successors.most_common():
        led = own.leaders[leader]
        if count > _MOST * led and _is_gross(count, max(usual, own.successor_shares[leader, successor])):
            takeover = f"broker {successor} takes over {count} of {led} leaders if broker {leader} fails"
            yield "successors", f"{takeover} (Kafka: at most {usual})"
    count = sum(own.in_one_rack)
    usual = sum(kafka.in_one_rack)
    if 3 * count > len(own.in_one_rack) and _is_gross(count, usual):
        yield "racks", f"{count} of {len(own.in_one_rack)} topics have all leaders in one rack (Kafka: {usual})"


def _is_gross(count: int, expected: float) -> bool:
    return count > _RATIO * expected + _MARGIN
