"""Lists the TCP connections of a process through the operating system."""

import psutil

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.cluster import Address


def established(pid: int) -> list[tuple[Address, Address]]:
    """Returns the local and remote address of each outgoing TCP connection of a process, sorted.

    Raises EnvironmentFailure if the process does not exist or access is denied.
    """
    try:
        connections = psutil.Process(pid).net_connections(kind="tcp")
    except psutil.Error as error:
        raise EnvironmentFailure(f"cannot list the connections of process {pid}: {error}") from None
    listening = {connection.laddr.port for connection in connections if connection.status == psutil.CONN_LISTEN}
    return sorted(
        (Address(connection.laddr.ip, connection.laddr.port), Address(connection.raddr.ip, connection.raddr.port))
        for connection in connections
        if connection.status == psutil.CONN_ESTABLISHED and connection.laddr.port not in listening
    )
