"""Request sequences for a toxiproxy server, and the parts of the responses that must match on all servers.

`python -m tests.tools.toxiproxy_requests` records the real server's responses to SEQUENCES in
tests/data/toxiproxy_answers.json. KCONTROLLER_TOXIPROXY_SERVER names its binary.
"""

import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from pytest_kcontroller.infra.timing import scaled
from tests.tools.toxiproxy_servers import Server, real

RECORDED = Path(__file__).parents[1] / "data" / "toxiproxy_answers.json"
HEADERS = ("Content-Type", "X-Content-Type-Options")
REQUEST_ID = "X-Toxiproxy-Request-Id"

Request = tuple[str, str, object]
"""Method, path and body. A str body is sent as is, None is no body, and anything else is sent as JSON. In a body, `<p>`
stands for the listen address of proxy p and `<p:port>` for its port.
"""

VALUES = (None, 7, -1, 1.5, 1e40, 0.123456789, "", "x", True, [], [1], {}, {"a": 1}, {"latency": "x"})
BROKEN = (
    "", "  ", "{", "{]", "{,}", '{"name":"q"', '{"name" 1}', '{"name":"\x01"}', r'{"name":"\q"}', '{"name":"', '{"a":1 "b"}',
    "[1,", "[1 2]", "nul", '{"a":.5}', '{"a":NaN}', '{"a":Infinity}', "null", "[]", "[null]", "[7]", "7", '"x"',
)  # fmt: skip
LISTEN = (
    "127.0.0.1:0", "localhost:0", "LOCALHOST:0", "[localhost]:0", ":0", "0.0.0.0:0", "[::]:0", "[::1]:0", "", "127.0.0.1:",
    "[0:0:0:0:0:0:0:1]:0", "[::ffff:127.0.0.1]:0", "[127.0.0.1]:0", "[::1%lo]:0", "127.0.0.1:+0", "nonsense", "127.0.0.1",
    "::1:0", "[::1:0", "[::1]", "[::1]x:0", "[::1]:x:0", "a]b:0", "a[b:0", "[a[b]:0", "127.0.0.1:99999", "127.0.0.1:-1",
    "127.0.0.1:foo", "127.0.0.1:8 0", "127.0.0.1:0x50", "127.1:0", "1.2.3.256:0", '"":0', "10.255.3.4:0",
)  # fmt: skip
P = {"name": "p", "listen": "127.0.0.1:0", "upstream": "127.0.0.1:1"}
PROXY: Request = ("POST", "/proxies", P)
TOXICS = "/proxies/p/toxics"
LATENCY: Request = ("POST", TOXICS, {"type": "latency", "name": "l", "attributes": {"latency": 3, "jitter": 1}})
ALL: Request = ("GET", "/proxies", None)


def _fields() -> Iterator[tuple[str, list[Request]]]:
    """Every value in every field of every body."""
    proxy_fields = ("name", "listen", "upstream", "enabled", "toxics", "unknown", "NAME")
    toxic_fields = ("name", "type", "stream", "toxicity", "attributes", "unknown")
    for field in proxy_fields:
        entries = [P | {"name": "q", field: value} for value in VALUES]
        yield f"create {field}", [step for entry in entries for step in _then_delete("POST", "/proxies", entry)]
        yield f"populate {field}", [step for entry in entries for step in _then_delete("POST", "/populate", [entry])]
        yield f"update {field}", [PROXY, *(("POST", "/proxies/p", {field: value}) for value in VALUES), ALL]
    for field in toxic_fields:
        toxics = [{"type": "latency", "name": "t", field: value} for value in VALUES]
        added = [step for toxic in toxics for step in _then_delete("POST", TOXICS, toxic, drop=f"{TOXICS}/t")]
        yield f"add toxic {field}", [PROXY, *added, ALL]
        # The real server keeps the attributes that precede an invalid one.
        changes: list[Request] = [("PATCH", f"{TOXICS}/l", {field: value}) for value in VALUES]
        yield f"update toxic {field}", [PROXY, LATENCY, *changes, ALL]
    kinds = {
        "latency": "jitter",
        "bandwidth": "rate",
        "slow_close": "delay",
        "timeout": "timeout",
        "limit_data": "bytes",
    }
    for kind, attribute in (kinds | {"reset_peer": "timeout"}).items():
        toxics = [
            {"type": kind, "name": "t", "attributes": {attribute: value}} for value in (*VALUES, 2**63 - 1, 2**63)
        ]
        yield (
            f"attribute {kind}",
            [PROXY] + [step for toxic in toxics for step in _then_delete("POST", TOXICS, toxic, drop=f"{TOXICS}/t")],
        )
    slicers = [
        {"average_size": 10, attribute: value} for attribute in ("size_variation", "delay") for value in VALUES[:8]
    ]
    yield (
        "attribute slicer",
        [PROXY]
        + [
            step
            for each in slicers
            for step in _then_delete(
                "POST", TOXICS, {"type": "slicer", "name": "t", "attributes": each}, drop=f"{TOXICS}/t"
            )
        ],
    )


def _then_delete(method: str, path: str, body: object, *, drop: str = "/proxies/q") -> list[Request]:
    return [(method, path, body), ("DELETE", drop, None)]


def _listens() -> Iterator[tuple[str, list[Request]]]:
    """Every form of listen address, on create, on create while disabled, and on update."""
    for listen in LISTEN:
        config = P | {"listen": listen}
        yield f"listen {listen}", [
            ("POST", "/proxies", config), ("DELETE", "/proxies/p", None),
            ("POST", "/proxies", config | {"enabled": False}), ("PATCH", "/proxies/p", {"upstream": "other:1"}),
            ("PATCH", "/proxies/p", {"enabled": True}), ("DELETE", "/proxies/p", None),
            PROXY, LATENCY, ("PATCH", "/proxies/p", {"listen": listen}), ALL,
            ("POST", "/populate", [config]), ALL,
        ]  # fmt: skip


def _others() -> Iterator[tuple[str, list[Request]]]:
    for path in ("/proxies", "/populate", "/proxies/p", TOXICS, f"{TOXICS}/l"):
        yield f"broken {path}", [PROXY, LATENCY, *(("POST", path, body) for body in BROKEN), ALL]
    yield (
        "trailing text",
        [("POST", "/proxies", json.dumps(P) + " more"), ("PATCH", "/proxies/p", '{"enabled":false}x')],
    )
    yield "names in any case", [
        ("POST", "/proxies", {"NAME": "p", "Listen": "127.0.0.1:0", "upStream": "x:1", "ENABLED": False}),
        ("POST", TOXICS, {"Type": "latency", "Attributes": {"LATENCY": 5}, "TOXICITY": 0.5}),
        ("PATCH", f"{TOXICS}/latency_downstream", {"ATTRIBUTES": {"Jitter": 2}}), ALL,
    ]  # fmt: skip
    twice = '{"name":"p","name":"q","name":null,"upstream":"x:1","listen":"127.0.0.1:0"}'
    yield "a field twice", [("POST", "/proxies", twice), ALL]
    methods = ("GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS")
    paths = ("/version", "/proxies", "/proxies/", "/populate", "/reset", "/nothing", "/proxies/p", "/proxies/p/", TOXICS,
             f"{TOXICS}/", f"{TOXICS}/l", f"{TOXICS}/l/x", "/version?a=1", "/proxies/%70", "/proxies/no/toxics")  # fmt: skip
    for path in paths:
        yield f"methods {path}", [PROXY, LATENCY, *((method, path, None) for method in methods)]
    yield "ports that are taken", [
        PROXY, ("POST", "/proxies", P | {"name": "q", "listen": "<p>"}),
        ("POST", "/proxies", P | {"name": "q", "listen": "localhost:<p:port>"}),
        ("POST", "/proxies", P | {"name": "q"}), ("PATCH", "/proxies/q", {"listen": "<p>"}), ("GET", "/proxies/q", None),
        ("POST", "/populate", [P | {"listen": "<p>"}, P | {"name": "q", "listen": "<p>"}, P | {"name": "r"}]),
        ("POST", "/proxies", P | {"name": "r", "listen": "<p>", "enabled": False}), ("POST", "/reset", None), ALL,
    ]  # fmt: skip
    yield "the same place by another name", [
        PROXY, LATENCY, ("POST", "/populate", [P | {"listen": "localhost:<p:port>"}]),
        ("PATCH", "/proxies/p", {"listen": "localhost:<p:port>"}), ("PATCH", "/proxies/p", {"listen": "<p>"}), ALL,
        ("POST", "/populate", [P | {"listen": "<p>", "enabled": False}]), ("POST", "/populate", [P | {"enabled": False}]),
    ]  # fmt: skip
    yield (
        "streams",
        [PROXY]
        + [
            ("POST", TOXICS, {"type": "noop", "stream": stream})
            for stream in ("upstream", "UPSTREAM", "DownStream", "downstream", "both", " upstream", "")
        ],
    )
    yield "which error is first", [
        PROXY, LATENCY, ("POST", TOXICS, {"type": "none", "stream": "none", "toxicity": "x"}),
        ("POST", TOXICS, {"type": "none", "stream": "none"}), ("POST", TOXICS, {"type": "none", "name": "l"}),
        ("POST", TOXICS, {"type": "latency", "name": "l", "attributes": {"latency": "x"}}),
        ("POST", "/proxies", {"upstream": ""}), ("POST", "/proxies", P | {"listen": "nonsense"}),
        ("POST", "/populate", [{"name": "q"}, {"upstream": "x"}]), ("POST", "/proxies/none", "{"), ALL,
    ]  # fmt: skip
    yield "order of toxics", [
        PROXY, *(("POST", TOXICS, {"type": "noop", "name": name, "stream": stream})
                 for name, stream in (("a", "downstream"), ("b", "upstream"), ("c", "downstream"), ("d", "Upstream"))),
        ("GET", TOXICS, None), ("DELETE", f"{TOXICS}/a", None), ("POST", "/reset", "not JSON"), ALL,
    ]  # fmt: skip


SEQUENCES: dict[str, list[Request]] = {**dict(_fields()), **dict(_listens()), **dict(_others())}


def send_all(server: Server, requests: Sequence[Request]) -> list[list[Any]]:
    """Sends the requests, then deletes any remaining proxies. Returns for each response its status, HEADERS, whether it
    has a request id, and its body with ports, version and anonymous Go types normalized.
    """
    ports: dict[str, str] = {}
    responses = []
    for method, path, body in requests:
        text = body if isinstance(body, str) or body is None else json.dumps(body)
        for name, port in ports.items():
            text = text and text.replace(f"<{name}>", f"127.0.0.1:{port}").replace(f"<{name}:port>", port)
        data = None if text is None else text.encode()
        response = server.http.request(
            method, f"http://{server.host}:{server.port}{path}", data=data, timeout=scaled(30)
        )
        for name, port in re.findall(r'"name":"(\w+)","listen":"[^"]*:(\d{4,5})"', response.text):
            ports.setdefault(name, port)
        headers = [response.headers.get(name, "") for name in HEADERS]
        responses.append([response.status_code, *headers, REQUEST_ID in response.headers, _comparable(response.text)])
    for name in server.call("GET", "/proxies").json():
        server.call("DELETE", f"/proxies/{name}")
    return responses


def _comparable(text: str) -> Any:
    text = re.sub(r"(\[::1?\]|127\.0\.0\.1):\d{4,5}\b(?!: invalid)", r"\1:PORT", text)
    text = re.sub(r"into Go value of type [^,]*(struct|\[\])[^,]*\"", 'into Go value of a nameless type"', text)
    text = text.replace('"Logger":{},', "").replace("struct field .Proxy.", "struct field .")
    text = text.replace("after array element", "after object key:value pair")
    try:
        body = json.loads(text)
    except ValueError:
        return text
    return {**body, "version": "VERSION"} if isinstance(body, dict) and "version" in body else body


def main() -> None:
    with real() as server:
        lines = [
            f"{json.dumps(name)}: [\n"
            + ",\n".join(json.dumps(response, separators=(",", ":")) for response in send_all(server, requests))
            + "\n]"
            for name, requests in SEQUENCES.items()
        ]
    RECORDED.write_text("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    main()
