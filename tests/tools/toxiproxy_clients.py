"""Builds and runs the programs in tests/data/toxiproxy_clients, which exercise third-party toxiproxy clients.

`python -m tests.tools.toxiproxy_clients` records their output on the real server, the binary in
KCONTROLLER_TOXIPROXY_SERVER.

Each client is fetched with its language's package manager and built once, in KC_TEST_CACHE or else the user's cache.
The build directory appears atomically and is named after a hash of its sources.
"""

from __future__ import annotations

import fcntl
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from pytest_kcontroller.infra.cache import cache_directory
from pytest_kcontroller.infra.timing import scaled
from tests.tools.toxiproxy_servers import Server, real

PROGRAMS = Path(__file__).parents[1] / "data" / "toxiproxy_clients"
MODULE = "github.com/Shopify/toxiproxy/v2"
FETCH_S = 600.0
RUN_S = 60.0
JAVA = ("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
"""JVM options for a short-lived program."""
STRING = re.compile(r'"(?:[^"\\\n]|\\.)*"|`[^`]*`')
"""Matches a Go string literal."""


@dataclass(frozen=True, slots=True)
class Client:
    """A client program. `tools` must be on the path. `make` builds it in a directory that holds its sources. `command`
    runs that build against the server in the environment variable SERVER (HOST:PORT).
    """

    name: str
    tools: tuple[str, ...]
    make: Callable[[Path], None]
    command: Callable[[Path], Sequence[str | Path]]

    @property
    def missing(self) -> str:
        """The tools that are not on the path, or an empty string."""
        return ", ".join(tool for tool in self.tools if shutil.which(tool) is None)

    @property
    def recorded(self) -> Path:
        return PROGRAMS / self.name / "recorded.txt"

    def run(self, server: Server) -> str:
        """Returns the program's output, with ports and versions normalized."""
        build_dir = _build(self)
        env = {"SERVER": f"{server.host}:{server.port}", "HOST": _host(), "NODE_PATH": str(build_dir / "node_modules")}
        version = server.call("GET", "/version").json()["version"]
        done = subprocess.run(
            [str(part) for part in self.command(build_dir)],
            env=os.environ | env | {"VERSION": version},
            capture_output=True,
            text=True,
            timeout=scaled(RUN_S),
        )
        assert done.returncode == 0 and not done.stderr, done.stdout + done.stderr
        return comparable(done.stdout)


def comparable(output: str) -> str:
    output = re.sub(r"127\.0\.0\.1:\d{4,5}\b", "127.0.0.1:PORT", output)
    return re.sub(r'(version"?\\?": ?\\?")[^"\\]*', r"\1VERSION", output)


def _build(client: Client) -> Path:
    """Returns the client's build directory. The first caller builds it while the others wait."""
    sources = sorted(path for path in (PROGRAMS / client.name).iterdir() if path != client.recorded)
    digest = hashlib.sha256(b"\0".join(path.read_bytes() for path in [*sources, Path(__file__)])).hexdigest()[:12]
    cache = os.environ.get("KC_TEST_CACHE") or (cache_directory() or Path(tempfile.gettempdir())) / "test-clients"
    build_dir = Path(cache).absolute() / f"{client.name}-{digest}"
    build_dir.parent.mkdir(parents=True, exist_ok=True)
    with (build_dir.parent / f".{client.name}.lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not build_dir.is_dir():
            with tempfile.TemporaryDirectory(prefix=f".{client.name}-", dir=build_dir.parent) as temporary:
                part = Path(temporary) / "part"
                part.mkdir()
                for source in sources:
                    shutil.copy(source, part)
                client.make(part)
                part.rename(build_dir)
    return build_dir


def _host() -> str:
    """Returns a loopback address unique to this process, because the Go tests listen on fixed ports."""
    return f"127.{100 + os.getpid() % 100}.{os.getpid() // 100 % 250}.{1 + os.getpid() // 25_000 % 250}"


def _tool(folder: Path, *command: str) -> str:
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=scaled(FETCH_S))
    assert done.returncode == 0, (
        f"{' '.join(command)} exited with status {done.returncode}:\n{done.stdout}{done.stderr}"
    )
    return done.stdout


def _make_node(folder: Path) -> None:
    _tool(folder, "npm", "ci", "--no-audit", "--no-fund")


def _make_java(folder: Path) -> None:
    _tool(folder, "mvn", "-B", "-q", "dependency:copy-dependencies", f"-DoutputDirectory={folder / 'jars'}")
    _tool(folder, "javac", "-cp", "jars/*", "-d", "classes", "Calls.java")


def _make_go(folder: Path) -> None:
    """Builds the Go module's API tests so that they use a running server."""
    module_dir = Path(json.loads(_tool(folder, "go", "mod", "download", "-json", MODULE))["Dir"])
    text = (module_dir / "api_test.go").read_text()
    text, cut = re.subn(r"func WithServer\(.*?\n}\n", "", text, flags=re.DOTALL)
    assert cut == 1
    text = STRING.sub(_placed, text)
    text = text.replace('{\\"version\\": \\"git\\"}', '{\\"version\\": \\"" + version() + "\\"}')
    text = re.sub(r"^var testServer .*\n", "", text, flags=re.MULTILINE)
    for name in (
        "flag",
        "os",
        "time",
        "github.com/prometheus/client_golang/prometheus",
        "github.com/rs/zerolog",
        MODULE,
    ):
        text = text.replace(f'\t"{name}"\n', "", 1)
    (folder / "api_test.go").write_text(text)
    _tool(folder, "go", "test", "-c", "-o", "api.test", ".")


def _placed(literal: re.Match[str]) -> str:
    return f"placed({literal[0]})" if "localhost:" in literal[0] or "127.0.0.1:" in literal[0] else literal[0]


CLIENTS = {
    client.name: client
    for client in (
        Client("python", (), lambda _: None, lambda build_dir: [sys.executable, build_dir / "calls.py"]),
        Client("node", ("node", "npm"), _make_node, lambda build_dir: ["node", build_dir / "calls.cjs"]),
        Client(
            "java",
            ("java", "javac", "mvn"),
            _make_java,
            lambda build_dir: [*JAVA, "-cp", f"{build_dir / 'jars'}/*:{build_dir / 'classes'}", "Calls"],
        ),
        Client("go", ("go",), _make_go, lambda build_dir: [build_dir / "api.test", "-test.v"]),
    )
}
PROGRAMMED = tuple(name for name in CLIENTS if name != "go")
"""The clients that run a program of this repository. Go runs toxiproxy's own tests."""


def main() -> None:
    for name in PROGRAMMED:
        with real() as server:
            CLIENTS[name].recorded.write_text(CLIENTS[name].run(server))


if __name__ == "__main__":
    main()
