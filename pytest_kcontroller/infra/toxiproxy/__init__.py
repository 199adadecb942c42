"""An embedded toxiproxy: an asyncio server with the HTTP API of Shopify's toxiproxy 2.12, for machines without one.

    pipes            bounded queues for chunks of bytes
    toxics           what each toxic does to one direction of a connection
    connection       two sockets, with a pipeline of toxics for each direction
    cut_connections  connections that are opened during a cut
    proxy            a listener, its connections and its toxics
    addresses        parses, binds and dials addresses as Go does
    bodies           decodes JSON as Go does
    api              the HTTP API; `python -m pytest_kcontroller.infra.toxiproxy --port 0`

The toxics:

- `latency`. Attributes: `latency`, `jitter` (ms). Effect: delays data, but not connecting, by `latency` +/- `jitter`.
- `bandwidth`. Attributes: `rate` (KB/s). Effect: limits throughput; 0 blocks all data.
- `slow_close`. Attributes: `delay` (ms). Effect: delays closing.
- `timeout`. Attributes: `timeout` (ms). Effect: drops data, and closes after `timeout` without any; 0 never closes.
- `reset_peer`. Attributes: `timeout` (ms). Effect: resets the connection `timeout` after the first data.
- `slicer`. Attributes: `average_size`, `size_variation` (bytes), `delay` (microseconds). Effect: splits data, and
  pauses after each slice.
- `limit_data`. Attributes: `bytes`. Effect: closes after that many bytes.
- `noop`. Effect: none.
- `cut`, which the real server lacks. Effect: delays data, closes and new connections until it is removed. The attribute
  `connections` counts the new connections.

`stream` is `downstream` (service to client, the default) or `upstream`. `toxicity` is the fraction of connections
affected. Disabling a proxy closes its connections and rejects new ones. Connections are never half-closed: when one
side finishes sending, pending data is delivered and both sides close.

The embedded server seeds toxicity, jitter and slice sizes from the cluster or campaign seed. The `toxiproxy` and
`zk_proxy` fixtures use `--kc-seed` (default 0). The values repeat if connections and data arrive in the same order.

The server prints its address as one JSON line when it is ready, and exits on SIGTERM.

- `--port 0` picks a free port.
- `--seed N` sets the random seed. `POST /reset` restarts the sequence, and `POST /reset?seed=N` changes the seed.
- `--strict` removes the first two of the following differences.

- Toxicity. Real server: re-evaluated when a toxic is added, changed or removed. Embedded server: evaluated once per
  connection and toxic.
- Proxy JSON. Real server: has `"Logger": {}`. Embedded server: omits it.
- Random seed. Real server: `-seed` has no effect. Embedded server: `--seed` applies, also with `--strict`.
- `slicer` with unusable sizes, such as the default 0. Real server: crashes at the first byte. Embedded server: status
  400.
- Negative `rate`. Real server: crashes at the first byte. Embedded server: blocks all data.
- Rejected toxic update. Real server: partly applied. Embedded server: not applied.
- Toxic change while a reader is stalled. Real server: status 503 after 25 s. Embedded server: applied.
- Request body never arrives. Real server: status 503 after 15 s. Embedded server: keeps waiting.
- Connecting to the upstream hangs. Real server: blocks all new connections of the proxy. Embedded server: only that
  connection waits, for 5 s.
- `/` in a proxy name. Real server: cannot be read or deleted. Embedded server: use `%2F`.
- `GET /version`. Real server: build version, or `git`. Embedded server: `2.12.0`.
- Invalid JSON, unknown host. Real server: decoder or resolver message. Embedded server: similar wording.
- Paths such as `//proxies`. Real server: status 301. Embedded server: status 404.
- `GET /metrics`. Real server: needs `-proxy-metrics` or `-runtime-metrics`. Embedded server: always status 404.
- `-config FILE`. Real server: creates proxies. Embedded server: unsupported; use `POST /populate`.

Tests compare status, headers and body with about 1,700 recorded responses of toxiproxy 2.12.0. They also compare random
requests and connection behavior. CI runs toxiproxy's 34 Go API tests on both servers, and every call of
toxiproxy-python 0.1.1, toxiproxy-node-client 4.1.0 and toxiproxy-java 2.1.11. The Ruby client (toxiproxy-ruby at
692a1a0) is compatible too, but is not tested in CI.
"""
