"""Sends each connection to an advertised listener of a Kafka-compatible node over the link from its source.

    python -m [this module] ROUTE_TABLE_FILE

    node 0 -> advertised address of node 1 -> proxy of link 0-1 on the listener's plane -> listener of node 1

It finds the source as program/advertise_relay.py does. A process outside the nodes uses the client link. A connection
that its process has already closed is dropped, since no response could reach it.

The first connection between nodes is the controller's, because brokers learn about each other from its requests. If it
is not to the control listener, the nodes lack `control.plane.listener.name`, and all their traffic uses the control
links. The relay prints the outcome as SEPARATE or SHARED.
"""

import asyncio
from functools import partial

from pytest_kcontroller.cluster.nodes.program.advertise_relay import AdvertiseRelay, main
from pytest_kcontroller.cluster.nodes.program.tunnel import Connection, splice

# The indexes in `NodeAddresses.advertised`.
CONTROL_PORT = 0
DATA_PORT = 1

SEPARATE = "the controller uses the control listener"
SHARED = "the controller uses the inter-broker listener"


class ListenerRelay(AdvertiseRelay):
    _separate: bool | None = None

    async def start(self) -> list[asyncio.Server]:
        return [
            await self._listen(address, partial(self._to_advertised, node, port))
            for node, addresses in self._nodes.items()
            for port, address in enumerate(addresses.advertised)
        ]

    async def _to_advertised(self, target: int, port: int, client: Connection) -> None:
        source, table = await self._source(client[1])
        if source == "closed" or target not in table.client_proxies:
            return
        if source == "client":
            proxy = table.client_proxies[target]
        else:
            if self._separate is None:
                self._separate = port == CONTROL_PORT
                print(SEPARATE if self._separate else SHARED, flush=True)
            proxy = (table.data_proxies if self._separate and port == DATA_PORT else table.proxies)[source, target]
        await splice(client, await asyncio.open_connection(proxy.host, proxy.port))


if __name__ == "__main__":
    main(ListenerRelay)
