"""Runs the embedded toxiproxy server. Prints one JSON line with its address when it is ready."""

import argparse
import asyncio
import contextlib
import json
import resource
import signal
import sys

from aiohttp import web

from pytest_kcontroller.infra.toxiproxy.api import Api
from pytest_kcontroller.runtime.platforms import raise_macos_descriptor_limit


async def serve(host: str, port: int, seed: int, *, strict: bool) -> None:
    stop = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stop.set)
    runner = web.AppRunner(Api(seed, strict=strict).application(), access_log=None, shutdown_timeout=0.1)
    await runner.setup()
    site = web.TCPSite(runner, host, port)
    await site.start()
    bound = runner.addresses[0]
    print(json.dumps({"ready": True, "address": f"{bound[0]}:{bound[1]}"}), flush=True)
    await stop.wait()
    await runner.cleanup()


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m pytest_kcontroller.infra.toxiproxy", description=__doc__)
    parser.add_argument("--host", default="127.0.0.1")
    parser.add_argument("--port", type=int, default=8474)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--strict", action="store_true", help="also reproduce the real server's quirks")
    args = parser.parse_args()
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    with contextlib.suppress(ValueError, OSError):  # macOS rejects an unlimited number
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))  # a cut keeps closed connections until it is removed
    raise_macos_descriptor_limit()
    try:
        asyncio.run(serve(args.host, args.port, args.seed, strict=args.strict))
    except OSError as error:
        print(f"cannot listen on {args.host}:{args.port}: {error.strerror or error}", file=sys.stderr)
        return 6
    return 0


if __name__ == "__main__":
    sys.exit(main())
