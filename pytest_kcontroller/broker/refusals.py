"""Records the requests that Kafka would serve and a built-in node rejects. A client often shows only a timeout."""

from pytest_kcontroller.model.history import NodeRefusedRequest, Record

USE_KAFKA = 'use the kafka backend, with @pytest.mark.kcontroller(backend="kafka") or --backend kafka'
MAX_REASONS = 1000


class Refusals:
    """Records each reason once, however often clients retry, and at most MAX_REASONS of them."""

    def __init__(self, record: Record) -> None:
        self._record = record
        self._recorded: set[str] = set()

    def is_new(self, why: str) -> bool:
        """Whether `add` would record this reason."""
        return why not in self._recorded and len(self._recorded) < MAX_REASONS

    def add(self, why: str, *, needs_kafka: bool = False, of_group: bool = False) -> None:
        if self.is_new(why):
            self._recorded.add(why)
            self._record(NodeRefusedRequest(why=why, needs_kafka=needs_kafka, of_group=of_group))
            if len(self._recorded) == MAX_REASONS:
                self._record(NodeRefusedRequest(why=f"the node has recorded {MAX_REASONS} reasons, and omits new ones"))

    def add_unsupported(self, what: str) -> None:
        """Records something that only Kafka supports, with the remedy."""
        self.add(f"{what}: {USE_KAFKA}", needs_kafka=True)
