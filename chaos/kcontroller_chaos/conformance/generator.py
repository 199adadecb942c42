"""Draws a scenario from a seed, with a rough model of the cluster so that most steps have an effect."""

from collections.abc import Callable, Sequence

from kcontroller_chaos.conformance.recordings import Scenario, Step
from kcontroller_chaos.conformance.validation import FIRST_STUB
from pytest_kcontroller.runtime.rng import NamedRng

STEPS = 30
RACKS = ("a", "b", "c")
ODD = 0.08
"""The probability of an odd choice: a partition that never had a leader, a missing one, or invalid replicas."""

Partition = tuple[str, int]


def generate(seed: int, steps: int = STEPS) -> Scenario:
    model = _Model(seed)
    drawn = tuple(model.draw() for _ in range(steps))
    return Scenario(name=f"seed-{seed}", stubs=len(model.stubs), steps=drawn, racks=model.racks, seed=seed)


class _Model:
    def __init__(self, seed: int) -> None:
        self._rng = rng = NamedRng(seed).stream("scenario")
        self.stubs = list(range(FIRST_STUB, FIRST_STUB + rng.randint(3, 5)))
        self.racks = {str(stub): rng.choice(RACKS) for stub in self.stubs if rng.random() < 0.7}
        self._down: list[int] = []
        self._stopping: list[int] = []
        self._topics: dict[str, list[list[int]]] = {}
        self._created = 0
        self._never_led: list[Partition] = []
        self._moved: list[Partition] = []
        """The partitions whose reassignment may be in progress."""

    def draw(self) -> Step:
        rng = self._rng
        up = self._up
        has_topics = bool(self._topics)
        moving = bool(self._moved)
        choices: list[tuple[float, Callable[[], Step]]] = [
            (8 if len(self._topics) < 2 else 1, self._create),
            (3 * (len(up) > 1), self._stop),
            (2.5 * len(self._down), self._start),
            (0.7, lambda: ("bounce", self._restarted(rng.choice(up)))),
            (0.5, lambda: ("rack", self._restarted(rng.choice(up)), rng.choice(RACKS))),
            (1.5, lambda: self._failover("depose")),
            (0.5, lambda: self._failover("kill")),
            (0.8 * has_topics, self._extend),
            (0.8 * has_topics, self._delete),
            (1.5 * has_topics, lambda: ("elect", [list(tp) for tp in self._partitions(4)])),
            (2 * has_topics, lambda: ("reassign", self._moves(self.stubs))),
            (3.5 * has_topics, lambda: ("move", self._moves(up))),
            (0.2 * has_topics + 2 * moving, self._cancel),
            (1 * has_topics, lambda: ("unclean", rng.choice(list(self._topics)), rng.choice(("true", "false")))),
            (0.7 * has_topics, lambda: self._catch_up("isr")),
            (2 * has_topics + 1.5 * moving, lambda: self._catch_up("alter")),
            (1 * has_topics, self._shutdown),
            (0.5 * has_topics, lambda: ("logdir", rng.choice(up))),
        ]
        (step,) = rng.choices([step for _, step in choices], [weight for weight, _ in choices])
        return step()

    # --- brokers

    @property
    def _up(self) -> list[int]:
        return [stub for stub in self.stubs if stub not in self._down]

    def _stop(self) -> Step:
        self._down.append(stub := self._rng.choice([stub for stub in self._up if stub in self._stopping] or self._up))
        return ("stop", stub)

    def _start(self) -> Step:
        self._down.remove(stub := self._rng.choice(self._down))
        return ("start", self._restarted(stub))

    def _restarted(self, stub: int) -> int:
        self._stopping = [other for other in self._stopping if other != stub]
        self._never_led = [(t, p) for t, p in self._never_led if stub not in self._topics[t][p]]
        return stub

    def _shutdown(self) -> Step:
        self._stopping.append(stub := self._rng.choice(self._up))
        return ("shutdown", stub)

    def _failover(self, kind: str) -> Step:
        self._stopping = []  # only the controller's memory has them
        return (kind,)

    # --- topics

    def _create(self) -> Step:
        topic = f"t{self._created}"
        self._created += 1
        self._topics[topic] = []
        return ("create", topic, self._add(topic, [self._rng.randint(1, 3) for _ in range(self._rng.randint(1, 3))]))

    def _extend(self) -> Step:
        topic = self._rng.choice(list(self._topics))
        return ("extend", topic, self._add(topic, [len(self._topics[topic][0])] * self._rng.randint(1, 2)))

    def _add(self, topic: str, factors: Sequence[int]) -> list[list[int]]:
        added = [self._rng.sample(self.stubs, factor) for factor in factors]
        for replicas in added:
            if all(stub in (*self._down, *self._stopping) for stub in replicas):
                self._never_led.append((topic, len(self._topics[topic])))
            self._topics[topic].append(replicas)
        return added

    def _delete(self) -> Step:
        del self._topics[topic := self._rng.choice(list(self._topics))]
        self._never_led = [tp for tp in self._never_led if tp[0] != topic]
        self._moved = [tp for tp in self._moved if tp[0] != topic]
        return ("delete", topic)

    # --- partitions

    def _partitions(self, most: int, favoured: Sequence[Partition] = ()) -> list[Partition]:
        """Draws 1 to `most` partitions. The first is usually one of `favoured`."""
        rng = self._rng
        known = [(topic, number) for topic, partitions in self._topics.items() for number in range(len(partitions))]
        usual = [tp for tp in known if tp not in self._never_led] or known
        pool = [*known, (known[0][0], 99)] if rng.random() < ODD else usual
        first = [rng.choice(favoured)] if favoured and rng.random() < 0.7 else []
        drawn = dict.fromkeys([*first, *rng.sample(pool, min(most, len(pool)))])
        return list(drawn)[: rng.randint(1, most)]

    def _moves(self, brokers: Sequence[int]) -> list[list[object]]:
        """Favours partitions that are being moved, so that reassignments overlap."""
        rng = self._rng
        moves: list[list[object]] = []
        for tp in self._partitions(2, self._moved):
            pool = [*self.stubs, *self.stubs] if rng.random() < ODD else brokers
            moves.append([*tp, rng.sample(pool, rng.randint(1, min(3, len(pool))))])
            if tp not in self._moved:
                self._moved.append(tp)
        return moves

    def _cancel(self) -> Step:
        cancelled = self._partitions(2, self._moved)
        self._moved = [tp for tp in self._moved if tp not in cancelled]
        return ("cancel", [list(tp) for tp in cancelled])

    def _catch_up(self, kind: str) -> Step:
        (tp,) = self._partitions(1, self._moved)
        if not self._down and tp in self._moved:
            self._moved.remove(tp)
        return (kind, *tp)
