"""`kcontroller up` reports cluster events, and cleans up however it is stopped."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

import jsonschema
import psutil
import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.infra.timing import scaled
from tests.tools.tiers import exhaustive

PROGRAM = [sys.executable, "-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"]
SCHEMA = json.loads((Path(__file__).parents[3] / "docs/cli.schema.json").read_text())


class Up:
    """A running `kcontroller up`. `lines` is its output so far."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process, self.lines = process, list[str]()

    def until(self, pattern: str) -> re.Match[str]:
        """Reads up to the first line that matches."""
        assert self.process.stdout is not None
        for line in self.process.stdout:
            self.lines.append(line)
            if (found := re.search(pattern, line)) is not None:
                return found
        raise AssertionError(f"it ended without {pattern!r}:\n{''.join(self.lines)}")

    def pids(self) -> dict[int, int]:
        """Returns node -> pid, from the overview."""
        found = re.findall(r"^  node (\d+)  \S+  pid (\d+)", "".join(self.lines), re.MULTILINE)
        return {int(node): int(pid) for node, pid in found}


@contextlib.contextmanager
def up(temporary: Path, *arguments: str) -> Iterator[Up]:
    process = subprocess.Popen(
        [*PROGRAM, "up", *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        env={**os.environ, "TMPDIR": str(temporary)},
    )
    limit = threading.Timer(scaled(90), process.kill)  # turns a missing line into a failure
    limit.start()
    try:
        with process:
            yield Up(process)
            process.kill()
    finally:
        limit.cancel()


def test_reports_events_and_stops_on_ctrl_c(tmp_path: Path) -> None:
    with up(tmp_path, "--topic", "orders:2:3", "--session-timeout-ms", "6000") as cluster:
        epoch = int(cluster.until(r"controller, epoch (\d+)")[1])
        while len(cluster.pids()) < 3:
            cluster.until(r"^  node ")
        output = "".join(cluster.lines)
        assert "3 nodes are up; Ctrl-C stops everything\n" in output
        assert re.search(r"^  bootstrap servers +(127\.4\.251\.\d:\d+,){2}127\.4\.251\.\d:\d+$", output, re.MULTILINE)
        assert re.search(r"^  session timeout +6000 ms$", output, re.MULTILINE)
        assert re.search(r"^  topics +orders \(2 x 3\)$", output, re.MULTILINE)
        found = re.search(r"^  node (\d)  \S+  pid (\d+)  controller", output, re.MULTILINE)
        assert found is not None
        logs = re.search(r"^  logs +(\S+)$", output, re.MULTILINE)
        assert logs is not None
        assert (Path(logs[1]) / "node-0.log").exists()

        os.kill(int(found[2]), signal.SIGKILL)
        ended = cluster.until(r"node (\d) was killed by SIGKILL; running nodes: (\d, \d); log: (\S+)")
        assert ended[1] == found[1]
        assert Path(ended[3]).exists()
        after = cluster.until(r"controller: node (\d), epoch (\d+)")
        assert after[1] != found[1]
        assert int(after[2]) > epoch

        children = psutil.Process(cluster.process.pid).children(recursive=True)
        cluster.process.send_signal(signal.SIGINT)
        cluster.until(r"^stopped; all files were removed$")
        assert cluster.process.wait() == 130
        assert "Traceback" not in "".join(cluster.lines)
    assert not psutil.wait_procs(children, timeout=scaled(10))[1]
    assert [*tmp_path.iterdir(), *outside(cluster)] == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("number", [signal.SIGTERM, exhaustive(signal.SIGHUP), exhaustive(signal.SIGKILL)])
@pytest.mark.usefixtures("hangups")
def test_other_signals_clean_up(number: signal.Signals, tmp_path: Path) -> None:
    with up(tmp_path, "--nodes", "1", "--json") as cluster:
        line = cluster.until(r'^{"event": "up".*').group()
        jsonschema.validate(json.loads(line), SCHEMA)
        assert json.loads(line)["controller"] == 0
        children = psutil.Process(cluster.process.pid).children(recursive=True)
        cluster.process.send_signal(number)
        if number != signal.SIGKILL:
            jsonschema.validate(json.loads(cluster.until(r'^{"event": "stopped".*').group()), SCHEMA)
        assert cluster.process.wait() == (-number if number == signal.SIGKILL else 130)
    exited, alive = psutil.wait_procs(children, timeout=scaled(15))
    assert len(exited) >= 5
    assert not alive
    assert [*tmp_path.iterdir(), *outside(cluster)] == []


@pytest.mark.exhaustive
@pytest.mark.parametrize("form", ["text", exhaustive("json")])
def test_stops_when_stdout_is_closed(form: str, tmp_path: Path) -> None:
    with up(tmp_path, "--nodes", "1", *(["--json"] if form == "json" else [])) as cluster:
        cluster.until(r'"event": "up"' if form == "json" else r"^  node 0")
        children = psutil.Process(cluster.process.pid).children(recursive=True)
        assert cluster.process.stdout is not None
        cluster.process.stdout.close()  # stderr shares this pipe
        cluster.process.send_signal(signal.SIGINT)
        assert cluster.process.wait(scaled(60)) == 130
    assert not psutil.wait_procs(children, timeout=scaled(15))[1]
    assert [*tmp_path.iterdir(), *outside(cluster)] == []


@pytest.mark.exhaustive
def test_ctrl_c_during_startup_cleans_up(tmp_path: Path) -> None:
    with up(tmp_path) as cluster:
        cluster.until("starting ZooKeeper and 3 nodes")
        cluster.process.send_signal(signal.SIGINT)
        assert cluster.process.wait() == 130
    assert list(tmp_path.iterdir()) == []


def zookeeper_of(cluster: Up) -> psutil.Process:
    (found,) = [c for c in psutil.Process(cluster.process.pid).children(recursive=True) if c.name() == "java"]
    return found


@pytest.mark.exhaustive
def test_sigkill_after_zookeeper_exited_cleans_up(tmp_path: Path) -> None:
    with up(tmp_path, "--nodes", "1") as cluster:
        cluster.until("1 node is up")
        children = psutil.Process(cluster.process.pid).children(recursive=True)
        zookeeper = zookeeper_of(cluster)
        cluster.process.send_signal(signal.SIGSTOP)  # so that it cannot notice
        zookeeper.kill()
        assert not psutil.wait_procs([zookeeper], timeout=scaled(10))[1]
        cluster.process.send_signal(signal.SIGKILL)
        cluster.process.wait()
    assert not psutil.wait_procs(children, timeout=scaled(15))[1]
    assert list(tmp_path.iterdir()) == []
    assert outside(cluster) == []


def outside(cluster: Up) -> list[Path]:
    """Returns its directories outside TMPDIR, which it uses if that path is too long for sockets."""
    return list(Path("/tmp").glob(f"kcontroller-{cluster.process.pid}-*"))


@pytest.mark.exhaustive
def test_zookeeper_exit_gives_status_6(tmp_path: Path) -> None:
    with up(tmp_path, "--nodes", "1", "--keep", str(tmp_path / "kept")) as cluster:
        cluster.until(r"^  node 0")
        zookeeper_of(cluster).kill()
        cluster.until("kcontroller: .*zookeeper.log: ZooKeeper (has exited|is not responding)")
        assert cluster.process.wait() == 6
    assert [path.name for path in tmp_path.iterdir()] == ["kept"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("form", ["text", "json"])
def test_reports_ids_and_racks(form: str, tmp_path: Path) -> None:
    arguments = ("--nodes", "1001,1002", "--racks", "1001=a", "--topic", "orders:2:2")
    with up(tmp_path, *arguments, *(["--json"] if form == "json" else [])) as cluster:
        if form == "json":
            event = json.loads(cluster.until(r'^{"event": "up".*').group())
            jsonschema.validate(event, SCHEMA)
            assert {node["node"]: node.get("rack") for node in event["nodes"]} == {1001: "a", 1002: None}
        else:
            cluster.until(r"^  node 1001 .* rack a")
            cluster.until(r"^  node 1002 .* no rack")
        cluster.process.send_signal(signal.SIGINT)
        assert cluster.process.wait() == 130


@pytest.mark.exhaustive
def test_keep_preserves_the_files(tmp_path: Path) -> None:
    kept = tmp_path / "kept"
    with up(tmp_path, "--nodes", "1", "--keep", str(kept)) as cluster:
        cluster.until(r"^  node 0")
        cluster.process.send_signal(signal.SIGINT)
        cluster.until(f"^stopped; histories and logs are in {kept}$")
    assert (kept / "history" / "node-0.jsonl").exists()
    assert "process.exited" in (kept / "history" / "engine.jsonl").read_text(), "opened as every run is"
    assert (kept / "logs" / "zookeeper.log").exists()
    assert list((kept / "zookeeper").glob("log.*"))


@pytest.mark.slow
def test_failed_start_shows_the_log_and_exits_6(tmp_path: Path) -> None:
    java = tmp_path / "java"
    java.write_text('#!/bin/sh\n[ "$1" = -version ] && exit 0\necho "no memory for a JVM today"\nexit 1\n')
    java.chmod(0o755)
    (tmp_path / "temporary").mkdir()
    environment = {**os.environ, "KCONTROLLER_JAVA": str(java), "TMPDIR": str(tmp_path / "temporary")}
    done = subprocess.run(
        [*PROGRAM, "up"], capture_output=True, text=True, timeout=scaled(60), check=False, env=environment
    )
    assert done.returncode == 6
    assert "ZooKeeper did not start" in done.stderr
    assert "no memory for a JVM today" in done.stderr
    assert "use --keep DIR to keep them" in done.stderr
    assert "Traceback" not in done.stderr
    assert list((tmp_path / "temporary").iterdir()) == []


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--nodes", "0"], "--nodes: must be 1 to 200, not 0"),
        (["--nodes", "1001"], "--nodes: must be 1 to 200, not 1001\n  -> for one node with this id, add a comma"),
        (["--nodes", "1,,2"], "--nodes: '1,,2' is not a number of nodes or a list of ids"),
        (["--nodes", "7,7"], "--nodes: the id 7 is repeated"),
        (
            ["--nodes", "7,", "--racks", "0=a"],
            "--racks: '0' is not a node of the cluster\n  -> the keys are node ids: 7",
        ),
        (["--racks", "a,b,c"], "--racks: 'a' is not ID=RACK"),
        (["--racks", "0=a", "--racks", "0=b"], "--racks: node 0 is repeated"),
        (["--racks", "0="], "--racks: '' is not a valid rack name for node 0"),
        (["--log-dirs", "0"], "--log-dirs: must be 1 to 16, not 0"),
        (["--session-timeout-ms", "399"], "--session-timeout-ms: must be 400 to 60000, not 399"),
        (["--session-timeout-ms", "60001"], "--session-timeout-ms: must be 400 to 60000, not 60001"),
        (["--topic", "a b"], "--topic: 'a b' is not a valid topic name"),
        (["--topic", "orders:six"], "--topic: 'orders:six' is not NAME"),
        (["--topic", ".."], "--topic: '..' is not a valid topic name"),
        (["--topic", "orders:0"], "--topic: 'orders:0' needs at least 1 partition and 1 replica"),
        (
            ["--topic", "orders:99999999"],
            "--topic: 99999999 partitions of orders are too many\n  -> use 1 to 10000",
        ),
        (["--topic", "orders:1:4"], "--topic: 4 replicas of orders do not fit on 3 nodes"),
        (["--topic", "orders", "--topic", "orders:2"], "--topic: duplicate topic orders"),
        (["--keep", "full"], "--keep: full is not empty"),
        (["--keep", "full/file"], "--keep: full/file: "),
    ],
)
def test_rejects_invalid_options_before_starting(
    arguments: list[str],
    message: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "full").mkdir()
    (tmp_path / "full" / "file").touch()
    assert main(["up", *arguments]) == 2
    output = capsys.readouterr()
    assert message in output.err
    assert output.out == ""
