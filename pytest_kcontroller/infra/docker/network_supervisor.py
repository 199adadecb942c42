"""Creates a Docker network and removes it when its owner dies. Started by `Network`.

    python -m pytest_kcontroller.infra.docker.network_supervisor OWNER_FD STATUS_FD NAME

The pipes work as in container_supervisor. STATUS_FD gets one JSON line with `subnet`, or with `error` and `hint`, and a
second with `error` if the network could not be removed.
"""

import os
import sys
from typing import Any

from pytest_kcontroller.infra.docker.container_supervisor import report_to, supervising
from pytest_kcontroller.infra.docker.containers import engine, labels
from pytest_kcontroller.infra.supervision.supervisor import ready

TRIES = 20
"""Attempts to get a subnet. All xdist workers may compete for one at the same time."""
REMOVE_S = 60.0
"""How long to retry removing the network. Its containers each have STOP_S to exit meanwhile."""
POLL_S = 0.1
"""The pause between attempts to remove the network."""


def main() -> int:
    owner = int(sys.argv[1])
    status = int(sys.argv[2])
    name = sys.argv[3]
    with supervising(status), engine() as client:
        network, subnet = create(client, name)
        try:
            report_to(status, subnet=subnet)
            os.read(owner, 1)
        finally:
            remove(network)
    return 0


def create(client: Any, name: str) -> tuple[Any, str]:
    """Creates the network and returns it with its subnet.

    The engine allows fixed addresses only in an explicit subnet, so a temporary network first finds a free one.
    """
    from docker.errors import APIError
    from docker.types import IPAMConfig, IPAMPool

    for tries_left in reversed(range(TRIES)):
        temporary = client.networks.create(name, driver="bridge", labels=labels(name))
        temporary.reload()
        subnet = str(temporary.attrs["IPAM"]["Config"][0]["Subnet"])
        temporary.remove()
        pool = IPAMConfig(pool_configs=[IPAMPool(subnet=subnet)])
        try:
            return client.networks.create(name, driver="bridge", labels=labels(name), ipam=pool), subnet
        except APIError:
            if not tries_left:  # another process took the subnet every time
                raise
    raise AssertionError("unreachable")


def remove(network: Any) -> None:
    """Removes the network, waiting for its containers to leave."""
    from docker.errors import APIError

    remaining_s = REMOVE_S
    while True:
        try:
            network.remove()
            return
        except APIError as error:
            if error.status_code == 404:
                return
            if remaining_s <= 0:
                raise
        ready(limit_s=POLL_S)
        remaining_s -= POLL_S


if __name__ == "__main__":
    sys.exit(main())
