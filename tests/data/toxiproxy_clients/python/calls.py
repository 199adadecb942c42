"""Makes every toxiproxy-python call against SERVER (HOST:PORT) and prints one line per result."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Any

from toxiproxy import Proxy, Toxiproxy

UPSTREAM = "127.0.0.1:1"
TOXICS = {
    "latency": {"latency": 5, "jitter": 1},
    "bandwidth": {"rate": 1000},
    "slow_close": {"delay": 10},
    "timeout": {"timeout": 20},
    "reset_peer": {"timeout": 30},
    "slicer": {"average_size": 100, "size_variation": 10, "delay": 5},
    "limit_data": {"bytes": 4096},
    "noop": {},
}


def plain(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: plain(part) for key, part in sorted(value.items())}
    if isinstance(value, list):
        return [plain(part) for part in value]
    return plain(vars(value)) if hasattr(value, "__dict__") else value


def report(label: str, call: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
    try:
        result = call(*args, **kwargs)
    except Exception as error:  # noqa: BLE001 - any exception is part of the output
        print(f"{label}: {type(error).__name__}: {error}")
        return None
    print(f"{label}: {plain(result)}")
    return result


def main() -> None:
    host, _, port = os.environ["SERVER"].partition(":")
    client = Toxiproxy()
    client.update_api_consumer(host, int(port))
    report("running", client.running)
    report("version", client.version)
    report("proxies, none", client.proxies)
    p = report("create", client.create, UPSTREAM, "p")
    report("create, taken name", client.create, UPSTREAM, "p")
    report("create, taken port", client.create, UPSTREAM, "q", listen=p.listen)
    report("create, no upstream", client.create, "", "q")
    report("create, disabled", client.create, UPSTREAM, "off", enabled=False)
    report("get_proxy", client.get_proxy, "p")
    report("get_proxy, unknown", client.get_proxy, "none")
    same = {"name": "p", "upstream": UPSTREAM, "listen": p.listen}
    report("populate", client.populate, [same, {**same, "name": "r", "listen": "127.0.0.1:0"}])
    report("populate, changed", client.populate, [{**same, "upstream": "127.0.0.1:2"}])
    proxy_calls(p)
    report("reset", client.reset)
    report("toxics, after reset", p.toxics)
    report("proxies", client.proxies)
    report("destroy", client.destroy, p)
    report("destroy, again", client.destroy, p)
    report("destroy, a name", client.destroy, "p")
    report("toxics, gone", p.toxics)
    report("enable, gone", p.enable)
    report("destroy_all", client.destroy_all)
    report("proxies, none left", client.proxies)


def proxy_calls(p: Proxy) -> None:
    report("disable", p.disable)
    report("enable", p.enable)
    with p.down():
        print(f"down: {p.enabled}")
    for kind, attributes in TOXICS.items():
        report(f"add_toxic {kind}", p.add_toxic, type=kind, stream="upstream", toxicity=0.5, attributes=attributes)
        report(f"get_toxic {kind}", p.get_toxic, f"{kind}_upstream")
    report("add_toxic, defaults", p.add_toxic, type="latency")
    report("add_toxic, taken name", p.add_toxic, type="latency")
    report("add_toxic, bad type", p.add_toxic, type="nonsense")
    report("add_toxic, bad stream", p.add_toxic, type="noop", stream="sideways")
    report("add_toxic, half a millisecond", p.add_toxic, type="timeout", name="half", attributes={"timeout": 0.5})
    report("toxics", p.toxics)
    report("destroy_toxic", p.destroy_toxic, "latency_downstream")
    report("destroy_toxic, again", p.destroy_toxic, "latency_downstream")
    report("get_toxic, gone", p.get_toxic, "latency_downstream")


if __name__ == "__main__":
    main()
