"""The replica placement of a cluster that chooses no strategy. As in Kafka, it uses racks if every broker has one."""

from collections.abc import Callable, Mapping

from pytest_kcontroller.hookspecs import AssignmentStrategy
from pytest_kcontroller.model.assignment import AssignmentRequest
from pytest_kcontroller.plugin.assigning import DEFAULT_STRATEGY, Assigner
from pytest_kcontroller.plugin.manager import Choice, Plugins

DEFAULT_WITH_RACKS = "rack-aware"


class RacksIfComplete:
    """The built-in `rack-aware`, or `striped` while a broker without a rack is registered (RackMode.SAFE)."""

    name = DEFAULT_WITH_RACKS

    def __init__(self, plugins: Plugins) -> None:
        self._offers = plugins.assignments

    def assign(self, request: AssignmentRequest, draw: Callable[[int], int]) -> Mapping[int, tuple[int, ...]]:
        name = DEFAULT_STRATEGY if any(broker.rack is None for broker in request.brokers) else DEFAULT_WITH_RACKS
        builtin: type[AssignmentStrategy] = self._offers.replaced.get(name) or self._offers.get(name)
        return builtin().assign(request, draw)


def assigner_for(
    plugins: Plugins, choice: Choice | None, draw: Callable[[int], int], *, racks: bool, limit_s: float, where: str = ""
) -> Assigner:
    """Returns the Assigner for `choice`, or for the default if it is None. Raises UsageError.

    `racks` is False if a broker is known to have no rack. The default is trusted: its calls are not timed or recorded.
    """
    if choice is None and racks:
        default = RacksIfComplete(plugins)
        return Assigner(default, default, draw, limit_s=limit_s)
    return plugins.assigner(DEFAULT_STRATEGY if choice is None else choice, draw, limit_s=limit_s, where=where)
