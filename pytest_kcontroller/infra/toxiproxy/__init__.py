"""An embedded toxiproxy: an asyncio server with the HTTP API of Shopify's toxiproxy 2.12, for machines without one.

    pipes            bounded queues for chunks of bytes
    toxics           what each toxic does to one direction of a connection
    connection       two sockets, with a pipeline of toxics for each direction
    cut_connections  connections that are opened during a cut
    proxy            a listener, its connections and its toxics
    addresses        parses, binds and dials addresses as Go does
    bodies           decodes JSON as Go does
    api              the HTTP API; `python -m pytest_kcontroller.infra.toxiproxy --port 0`

docs/3-reference/toxiproxy.md lists the toxics, the options and the differences from Shopify's server.
"""
