"""How far a plan has come."""

from collections.abc import Collection, Iterator


class Progress:
    """The planner writes `text`, and another thread may read it."""

    def __init__(self) -> None:
        self.text = "planning"

    def track[T](self, stage: str, items: Collection[T]) -> Iterator[T]:
        """Yields the items, and describes the stage with the share of them that is done."""
        for done, item in enumerate(items):
            self.text = f"{stage}: {100 * done // len(items)} %"
            yield item
