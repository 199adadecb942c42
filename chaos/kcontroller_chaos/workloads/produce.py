"""The `produce` workload."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.history.operations import OK
from kcontroller_chaos.injection import KeyProblem
from kcontroller_chaos.workloads._contents import content_problem, contents
from kcontroller_chaos.workloads._records import MAX_RATE, RecordWorkload, up_to
from kcontroller_chaos.workloads._sender import Sender
from kcontroller_chaos.workloads.process import Process
from pytest_kcontroller.cluster.records import ACKS_ALL, Producer
from pytest_kcontroller.infra.timing import scaled

MIN_RATE = 0.01
DELIVERY_TIMEOUT_S = 120
"""The default of Java's `delivery.timeout.ms`."""


@dataclass(frozen=True, kw_only=True)
class Produce(RecordWorkload):
    """Writes records with unique values, one request at a time."""

    kind = "produce"

    topic: str = parameter("", "one of `[[topics]]`; empty means all that no `expect` names as output")
    value: str = parameter("", "each record's value, in which `{n}` is a unique number of nine digits")
    key: str = parameter("", "each record's key, which may have the same `{n}`, or the number of its `{partition}`")
    rate: float = parameter(
        5, "bursts per second of each client; lower in a gate with many partitions", least=MIN_RATE, most=MAX_RATE
    )
    acks: int | str = parameter("all", "the producer's `acks`", choices=("0", "1", "-1", "all"))
    idempotent: bool = parameter(False, "use an idempotent producer, which also retries when the outcome is unknown")
    batch: int = parameter(1, "greatest number of records in a request", least=1, most=1000)
    burst: int = parameter(1, "greatest number of requests that are sent without a pause", least=1, most=1000)
    ready_s: float = parameter(
        0, "how long the schedule waits for each client's first acknowledgement", unit="s", least=0, most=3600
    )
    request_timeout_s: float = parameter(
        0,
        "Java's `request.timeout.ms`; with it, `timeout_s` defaults to 120; 0 means half of `timeout_s`; "
        "30 in a gate that sets neither",
        unit="s",
        least=0,
        most=600,
    )
    retry_same_leader: bool = parameter(
        True, "with `request_timeout_s`: send once more to a leader that responds with a timeout, as Java does"
    )

    @classmethod
    def implied_keys(cls, given: Mapping[str, Any]) -> Mapping[str, Any]:
        """As in Java, the default delivery timeout is at least the request timeout."""
        if request_timeout_s := given.get("request_timeout_s"):
            return {"timeout_s": float(max(DELIVERY_TIMEOUT_S, request_timeout_s))}
        return {}

    def effective_request_timeout_s(self) -> float:
        return self.request_timeout_s or super().effective_request_timeout_s()

    @property
    def _send_timeout_s(self) -> float:
        """With `request_timeout_s`, the timeouts describe a user's client, so KC_TIMEOUT_SCALE leaves them alone."""
        return self.timeout_s if self.request_timeout_s else scaled(self.timeout_s)

    @property
    def _acks(self) -> int:
        return ACKS_ALL if self.acks == "all" else int(self.acks)

    def check(self, topics: Mapping[str, int]) -> KeyProblem | None:
        if self.idempotent and self._acks != ACKS_ALL:
            return "idempotent", "an idempotent producer needs acks=all", 'set `acks = "all"`, or remove `idempotent`'
        if self.ready_s and self._acks == 0:
            return "ready_s", "a producer with acks=0 gets no acknowledgement", "change `acks`, or remove `ready_s`"
        if self.request_timeout_s > self.timeout_s:
            what = f"a request cannot have {self.request_timeout_s:g} s if the whole send has {self.timeout_s:g} s"
            return "request_timeout_s", what, f"remove `timeout_s`, which then defaults to {DELIVERY_TIMEOUT_S} s"
        return content_problem(self.value, self.key) or super().check(topics)

    async def run(self, on: Process) -> None:
        with self._client(on, whole_timeout=bool(self.request_timeout_s)) as (client, partition):
            retries = self.retry_same_leader and client.whole_timeout
            sender = Sender(
                on=on,
                client=client,
                partition=partition,
                producer=Producer(client, acks=self._acks, idempotent=self.idempotent, retry_same_leader=retries),
                unsent=contents(on, self.value, self.key, partition, clients=self.processes(on.partitions)),
                fields={"acks": self._acks, "idempotent": self.idempotent},
                timeout_s=self._send_timeout_s,
            )
            on._send_input = sender.send_input
            while await on.tick(self.rate):
                for _ in range(up_to(on.rng, self.burst)):
                    sent = await sender.send(sender.take(up_to(on.rng, self.batch)))
                    if sent.type == OK:
                        on._ready.set()
                    if not on.running:
                        return
