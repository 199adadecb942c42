"""Errors for invalid cluster calls, shared so that every backend words them identically."""

from collections.abc import Sequence

from pytest_kcontroller.cluster.contract import NodeSession
from pytest_kcontroller.errors import EnvironmentFailure, UsageError

__tracebackhide__ = True  # makes pytest show the test's call, not these frames


def unknown_node(node: object, nodes: Sequence[int], also: Sequence[str] = ()) -> UsageError:
    """Returns the error for an unknown node. `also` lists the valid values other than node ids."""
    known = (*map(str, nodes), *map(repr, also))
    return UsageError(f"there is no node {node!r}; there are: {', '.join(known)}")


def unknown_topic(name: str) -> UsageError:
    return UsageError(f"there is no topic {name!r}", hint="the existing topics are listed in /brokers/topics")


def not_running(node: int, action: str) -> UsageError:
    return UsageError(f"node {node} is not running, so it cannot {action}", hint="restart it first")


def not_responding(node: int) -> EnvironmentFailure:
    return EnvironmentFailure(f"node {node} does not respond")


def already_running(node: int) -> UsageError:
    return UsageError(f"node {node} is already running", hint="stop or kill it first")


def already_failed(log_dir: str, node: int) -> str:
    return f"{log_dir or 'the disk'} of node {node} has already failed"


def session_to_close(
    node: int, newest: NodeSession | None, known: Sequence[NodeSession], session_id: int | None
) -> NodeSession:
    """Returns the session with this id, or `newest` if the id is None. Raises EnvironmentFailure if there is none."""
    found = (
        newest if session_id is None else next((session for session in known if session.session_id == session_id), None)
    )
    if found is None:
        raise EnvironmentFailure(f"node {node} has no session to close")
    return found


def check_node(node: object, nodes: Sequence[int], also: Sequence[str] = ()) -> None:
    """Raises UsageError for an unknown node. Rejects True and 1.0, although they equal 1."""
    if type(node) is not int or node not in nodes:
        raise unknown_node(node, nodes, also)


def check_log_dir(node: int, name: object, names: Sequence[str]) -> None:
    """Raises UsageError unless `name` is one of the node's log directories, `names`."""
    if name in names:
        return
    if len(names) == 1:
        hint = "use the name '', or start the cluster with more `log_dirs`"
        raise UsageError(f"node {node} has only one log directory, which is its whole disk", hint=hint)
    raise UsageError(f"node {node} has no log directory {name!r}; there are: {', '.join(names)}")
