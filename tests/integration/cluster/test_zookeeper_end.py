"""When ZooKeeper exits unexpectedly, waiting callers get an error instead of hanging."""

import asyncio
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

import psutil
import pytest

from pytest_kcontroller.cluster.admin import session
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.timing import scaled
from tests.tools.campaign_command import SMOKE
from tests.tools.programs import run_in
from tests.tools.tiers import exhaustive
from tests.tools.waiting import wait_until

PROGRAM = [sys.executable, "-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"]


@pytest.mark.slow
def test_test_fails_with_the_reason_when_zookeeper_dies(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import os, signal

        def kill(kcluster):
            os.kill(kcluster._cluster.zookeeper.servers[1]._pid, signal.SIGKILL)

        def test_create(kcluster):
            kill(kcluster)
            kcluster.create_topic("orders")

        def test_check(kcluster):
            kcluster.create_topic("orders")
            kill(kcluster)
            kcluster.check()

        def test_wait(kcluster):
            kill(kcluster)
            kcluster.wait_until_converged()
        """
    )
    ran = run_in(pytester, "-p", "no:cacheprovider")
    ran.assert_outcomes(failed=3)
    ran.stdout.fnmatch_lines(["*ZooKeeper has exited: the JVM exited with status -9*"] * 3)


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("sent", "message"),
    [exhaustive("SIGSTOP", "*ZooKeeper was paused from outside"), ("SIGKILL", "*ZooKeeper has exited*")],
)
def test_zookeeper_lost_by_the_end_of_a_test_is_a_teardown_error(
    pytester: pytest.Pytester, sent: str, message: str
) -> None:
    """Otherwise kazoo would wait 20 s for a response, and the test would pass."""
    pytester.makepyfile(
        f"""
        import os, signal
        import pytest

        @pytest.mark.kcontroller(nodes=1)
        def test_it(kcluster):
            kcluster.zk.create("/a")
            server = kcluster._cluster.zookeeper.servers[1]
            os.kill(server._pid, signal.{sent})
            while server.process_state() not in ("T", None):
                pass
        """
    )
    ran = run_in(pytester, "-p", "no:cacheprovider", "--durations=3")
    ran.assert_outcomes(passed=1, errors=1)
    ran.stdout.fnmatch_lines([message])


@pytest.mark.exhaustive
def test_next_test_gets_a_new_zookeeper_after_one_dies(
    pytester: pytest.Pytester,
) -> None:
    pytester.makepyfile(
        """
        import psutil

        def test_it(zk):
            for child in psutil.Process().children(recursive=True):
                if child.name() == "java":
                    child.kill()
                    child.wait()

        def test_the_next_one(zk):
            zk.create("/a")
        """
    )
    ran = run_in(pytester, "-p", "no:cacheprovider")
    ran.assert_outcomes(passed=2, errors=1)
    ran.stdout.fnmatch_lines(["*ZooKeeper no longer responds, so the test's znodes were not deleted"])


def test_opening_a_session_times_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(session, "OPEN_S", 0.2)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        server = f"127.0.0.1:{silent.getsockname()[1]}"
        with pytest.raises(
            EnvironmentFailure, match=rf"{server}: could not open a ZooKeeper session within .*\n.*was it stopped"
        ):
            asyncio.run(session.AdminSession.open(server))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("moment", "victim", "sent", "message"),
    [
        exhaustive(
            "node.started", "QuorumPeerMain", signal.SIGKILL, "ZooKeeper has exited: the JVM exited with status -9"
        ),
        ("fault.applied", "QuorumPeerMain", signal.SIGKILL, "ZooKeeper has exited: the JVM exited with status -9"),
        exhaustive(
            "fault.applied", "QuorumPeerMain", signal.SIGSTOP, "ZooKeeper was paused from outside: it has not run for"
        ),
        exhaustive(
            *("fault.applied", "session_relay", signal.SIGKILL),
            "the session relays have exited: exit status -9",
        ),
    ],
)
def test_infrastructure_failure_in_a_campaign_is_an_environment_error(
    tmp_path: Path, moment: str, victim: str, sent: signal.Signals, message: str
) -> None:
    command = [*PROGRAM, "campaign", "run", str(SMOKE), "--seeds", "1", "--out", str(tmp_path)]
    running = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    wait_until(
        lambda: any(moment in path.read_text() for path in tmp_path.glob("*/*/history/*.jsonl")), process=running
    )
    (server,) = [
        process.pid
        for process in psutil.Process(running.pid).children(recursive=True)
        if any(victim in word for word in process.cmdline()) and not any("supervisor" in w for w in process.cmdline())
    ]
    os.kill(server, sent)
    output, _ = running.communicate(timeout=scaled(120))
    assert running.returncode == 6, output
    assert message in output
