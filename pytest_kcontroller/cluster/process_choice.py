"""The `processes` argument of faults and fixture methods, which chooses all processes of a node or the main one."""

from pytest_kcontroller.cluster.capabilities import BROKERS, MAIN_PROCESSES, MainProcesses
from pytest_kcontroller.cluster.contract import Cluster
from pytest_kcontroller.errors import NotOnThisBackend, UsageError

ALL, MAIN = CHOICES = ("all", "main")
NOT_IN_CONTAINERS = 'processes = "main" is not supported with `image`, because a container ends with its main process'
NOT_IN_CONTAINERS_HINT = "remove `processes`, or run the program without `image`"


def main_processes(cluster: Cluster, processes: str) -> MainProcesses | None:
    """Returns the capability that `processes` needs, or None if it means the whole node. A broker has only one process.

    Raises UsageError for an unknown value, and NotOnThisBackend for a program in containers.
    """
    if processes not in CHOICES:
        raise UsageError(f"processes={processes!r} is not valid", hint=f'use "{ALL}" or "{MAIN}"')
    if processes == ALL or cluster.has(BROKERS):
        return None
    if not cluster.has(MAIN_PROCESSES):
        raise NotOnThisBackend(NOT_IN_CONTAINERS, hint=NOT_IN_CONTAINERS_HINT)
    return cluster.capability(MAIN_PROCESSES)
