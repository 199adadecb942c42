"""Built-in nodes, the ZooKeeper fixtures, the plugin tools and the report need no Linux-only calls. Everything else
reports that it needs Linux.

Each test runs real commands in processes from which those calls are removed (tests/tools/other_systems).
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.runtime import platforms

ROOT = Path(__file__).parents[2]
SMOKE, ZOMBIE = (ROOT / f"chaos/campaigns/{name}.toml" for name in ("smoke", "zombie"))
KCONTROLLER = ("-c", "import sys; from pytest_kcontroller.cli import main; sys.exit(main())")
PYTEST = ("-m", "pytest", "-p", "no:cacheprovider", "-p", "kcontroller")
ON_WINDOWS = ("needs Linux, and this is Windows", "--kc-backend=sim", "WSL 2", "container")
PLUGIN = """
from pytest_kcontroller import hookspecs

@hookspecs.hookimpl
def kcontroller_leader_selectors():
    return []
"""
FAULT_TESTS = """
import pytest

@pytest.mark.parametrize("kind", ["pause", "restart", "reset", "log_dir_failure", "zookeeper_restart"])
def test_fault(kcluster, chaos, kind):
    reuses_zookeeper = kcluster.backend.run.cluster.host.log_since is not None
    assert reuses_zookeeper or kind == "pause"
    kcluster.create_topic("orders", assignment={0: [0, 1, 2]})
    target = {} if kind.startswith("zookeeper") else {"target": "controller"}
    with chaos.fault(kind, **target):
        pass
    kcluster.wait_until_converged()
    kcluster.check()

def test_zookeeper(zookeeper, zk):
    zk.create("/kept")
    zookeeper.kill(1)
    zookeeper.restart(1)
    assert zk.retry(zk.exists, "/kept")
"""
LINUX_TESTS = """
import pytest

@pytest.mark.kcontroller(backend="docker")
def test_docker(kcluster): pass

@pytest.mark.kcontroller(backend="kafka")
def test_kafka(kcluster): pass

def test_factory(kcontroller):
    with kcontroller(backend="kafka"): pass

def test_service(kc_system):
    kc_system("{python} -c pass {zk}")
"""


@pytest.fixture
def run(tmp_path):
    def run(*arguments, status=0, platform="darwin"):
        env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
        path = os.pathsep.join((str(ROOT / "tests/tools/other_systems"), str(tmp_path)))
        env |= {"PYTHONPATH": path, "PRETEND_PLATFORM": platform, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        command = [sys.executable, *map(str, arguments)]
        result = subprocess.run(
            command, cwd=tmp_path, env=env, capture_output=True, text=True, check=False, timeout=scaled(200)
        )
        output = result.stdout + result.stderr
        assert result.returncode == status, output
        assert "AttributeError" not in output
        return output

    return run


@pytest.fixture
def new_mac(tmp_path, monkeypatch):
    """Adds a `java` stub and a long TMPDIR, and removes the container engine."""
    stub = tmp_path / "bin/java"
    stub.parent.mkdir()
    stub.write_text("#!/bin/sh\necho 'Unable to locate a Java Runtime.' >&2\nexit 1\n")
    stub.chmod(0o755)
    temporary = tmp_path / "var/folders/zz/zyxvpxvq6csfxvn_n0000000000000/T"
    temporary.mkdir(parents=True)
    monkeypatch.setenv("PATH", str(stub.parent), prepend=os.pathsep)
    monkeypatch.delenv("JAVA_HOME", raising=False)
    monkeypatch.setenv("TMPDIR", str(temporary))
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none")


def test_the_calls_are_really_removed(run):
    check = (
        "import ctypes, os, select, sys, pytest\n"
        "assert sys.platform == 'darwin'\n"
        "assert not hasattr(os, 'sched_getaffinity') and not hasattr(os, 'pidfd_open') and not hasattr(select, 'epoll')\n"
        "assert not hasattr(ctypes.CDLL(None), 'prctl')\n"
        "pytest.raises(FileNotFoundError, open, '/proc/self/stat')\n"
        "import resource, socket, subprocess, time\n"
        "pytest.raises(OSError, socket.create_server, ('127.1.1.1', 0))\n"
        "assert resource.getrlimit(resource.RLIMIT_NOFILE)[0] == 256\n"
        "assert time.monotonic() + 60 < time.clock_gettime(time.CLOCK_MONOTONIC)\n"
        "isolated = [sys.executable, '-I', '-S', '-c', 'import sys; print(sys.platform)']\n"
        "assert subprocess.check_output(isolated).strip() == b'darwin'\n"
    )
    assert run("-c", check) == ""


@pytest.mark.exhaustive
def test_a_simulated_campaign_runs(run):
    assert "held" in run(*KCONTROLLER, "campaign", "run", SMOKE, "--backend", "sim", "--seeds", "1")


@pytest.mark.exhaustive
@pytest.mark.jvm
def test_a_bug_is_hunted_replayed_shrunk_and_reported(run, tmp_path):
    pytest.importorskip("pyspark", reason="the report needs the extra [reports]")
    run(*KCONTROLLER, "hunt", ZOMBIE, "--mutant", "KAFKA-6082", "--jobs", "2", status=1)
    found = next(tmp_path.glob("runs/**/run.json")).parent
    run(*KCONTROLLER, "replay", found, status=1)
    run(*KCONTROLLER, "shrink", found, "-o", "small.toml", "--max-runs", "3")
    assert "[[faults]]" in (tmp_path / "small.toml").read_text()
    run(*KCONTROLLER, "report", found)
    assert json.loads((tmp_path / "report/summary.json").read_text())["runs"]["violated"] == 1


@pytest.mark.exhaustive
def test_simulated_fixtures_and_campaign_items_run(run, tmp_path):
    (tmp_path / "test_it.py").write_text(
        "def test_failover(kcluster, zk):\n"
        "    old = kcluster.controller\n"
        "    kcluster.kill(old)\n"
        "    assert kcluster.wait_for_controller(other_than=old) != old\n"
        "    assert zk.create('/mine') == '/mine'\n"
    )
    (tmp_path / "smoke.toml").write_bytes(SMOKE.read_bytes())
    assert "2 passed" in run(*PYTEST, "test_it.py", "smoke.toml", "--kc-backend=sim", "--kc-seed=1")


@pytest.mark.exhaustive
def test_the_plugin_tools_run(run, tmp_path):
    (tmp_path / "mine.py").write_text(PLUGIN)
    (tmp_path / "view.json").write_text('{"assignment": {"replicas": [7]}, "isr": [7], "brokers": [{"id": 7}]}')
    assert "mine" in run(*KCONTROLLER, "plugins", "list", "--plugin", "mine")
    assert "7" in run(*KCONTROLLER, "run-selector", "offline", "view.json", "--plugin", "mine")
    assert "offline" in run(*KCONTROLLER, "selectors", "--plugin", "mine")


@pytest.mark.exhaustive
@pytest.mark.usefixtures("new_mac")
def test_on_macos_the_readme_example_passes(run, tmp_path):
    for name, text in re.findall(r'```python title="(.+?)"\n(.*?)```', (ROOT / "README.md").read_text(), re.DOTALL):
        (tmp_path / name).write_text(text)
    assert "1 passed" in run(*PYTEST, "test_failover.py")


@pytest.mark.exhaustive
@pytest.mark.usefixtures("new_mac")
def test_on_macos_the_demo_holds_and_is_reported(run, tmp_path):
    pytest.importorskip("pyspark", reason="the report needs the extra [reports]")
    example = ROOT / "docs/examples/demote"
    (tmp_path / "demote.py").write_bytes((example / "demote.py").read_bytes())
    output = run(*KCONTROLLER, "campaign", "run", example / "demote.toml", "--plugin", "demote", "--seeds", "1")
    assert "2 of 2 faults applied" in output
    run(*KCONTROLLER, "report", "runs")
    assert json.loads((tmp_path / "report/summary.json").read_text())["runs"]["held"] == 1


@pytest.mark.exhaustive
def test_on_macos_faults_take_effect(run, tmp_path):
    (tmp_path / "test_it.py").write_text(FAULT_TESTS)
    assert "6 passed" in run(*PYTEST)


@pytest.mark.exhaustive
def test_on_macos_a_planted_bug_is_found(run):
    assert "violated" in run(
        *KCONTROLLER, "campaign", "run", ZOMBIE, "--mutant", "KAFKA-6082", "--seeds", "1", status=1
    )


@pytest.mark.slow
@pytest.mark.usefixtures("new_mac")
def test_on_macos_commands_report_the_platform_first(run, tmp_path, monkeypatch):
    monkeypatch.setenv("KCONTROLLER_JAVA", str(tmp_path / "bin/java"))
    head = '[campaign]\nname = "mine"\nduration_s = 5\n'
    command = 'command = "{python} -c pass {zk}"\n'
    (tmp_path / "service.toml").write_text(f"{head}[system]\n{command}")
    (tmp_path / "client.toml").write_text(f'{head}[[workload]]\nkind = "command"\n{command}')
    cases = [
        ("campaign run builtin:smoke --backend kafka", "the kafka backend", "--"),
        ("campaign run builtin:smoke --backend docker", "the docker backend", "--docker --"),
        ("campaign run service.toml", "running your own service", "--"),
        ("campaign run client.toml", "a `command` workload", "--"),
        ("up --zookeeper container", "a cluster with ZooKeeper in a container", "--docker --"),
    ]
    commands = [line.split() for line, _, _ in cases]
    program = f"from pytest_kcontroller.cli import main; assert [main(words) for words in {commands}] == [2] * 5"
    output = run("-c", program)
    errors = re.findall(r"kcontroller: (.+) needs Linux, and this is macOS\n.+ runner (.+) COMMAND", output)
    assert errors == [(feature, options) for _, feature, options in cases], output


@pytest.mark.slow
@pytest.mark.usefixtures("new_mac")
def test_on_macos_fixtures_report_the_platform_first_and_a_missing_engine_is_an_error(run, tmp_path, monkeypatch):
    monkeypatch.setenv("KCONTROLLER_JAVA", str(tmp_path / "bin/java"))
    (tmp_path / "test_it.py").write_text(LINUX_TESTS)
    output = run(*PYTEST, "--junitxml=out.xml", status=1)
    assert "2 failed, 2 errors" in output
    assert "Java" not in output
    cases = (tmp_path / "out.xml").read_text().split("<testcase ")[1:]
    assert ["needs Linux, and this is macOS" in case for case in cases] == [True] * 4


@pytest.mark.exhaustive
@pytest.mark.usefixtures("new_mac")
def test_on_macos_doctor_requires_only_built_in_nodes(run):
    report = json.loads(run(*KCONTROLLER, "doctor", "--json"))
    lacks = {feature["name"]: feature["lacks"] for feature in report["features"]}
    assert lacks["backend process"] == []
    assert lacks["backend kafka"] == lacks["backend docker"] == lacks["services, command workloads"] == ["linux"]
    assert lacks["ZooKeeper in a container"] == lacks["runner"] == ["docker engine"]


@pytest.mark.slow
def test_on_windows_commands_with_real_servers_give_one_error(run):
    commands = [["up"], ["gc"], ["report", "."], ["doctor", "--kafka", "3.9.1"], ["campaign", "run", str(SMOKE)]]
    program = f"from pytest_kcontroller.cli import main; assert [main(words) for words in {commands}] == [2] * 5"
    errors = run("-c", program, platform="win32").split("kcontroller: ")[1:]
    assert len(errors) == len(commands)
    assert all(part in error for error in errors for part in ON_WINDOWS)


@pytest.mark.exhaustive
def test_on_windows_doctor_requires_only_simulation(run):
    report = json.loads(run(*KCONTROLLER, "doctor", "--json", platform="win32"))
    ready = {feature["name"]: feature["ready"] for feature in report["features"]}
    assert (report["ready"], ready["backend sim"], ready["backend process"]) == (True, True, False)


@pytest.mark.exhaustive
def test_on_windows_real_fixtures_and_campaigns_give_that_error_and_other_tests_pass(run, tmp_path):
    fixtures = ("kcluster", "kcontroller", "kc_system", "zk", "zookeeper", "zk_proxy", "toxiproxy", "kafka_release")
    tests = "".join(f"def test_{name}({name}): pass\n" for name in (*fixtures, "shared_zookeeper", "tmp_path_factory"))
    marked = "import pytest\n@pytest.mark.chaos('smoke.toml')\ndef test_marked(khistory): pass\n"
    simulated = "@pytest.mark.kcontroller(backend='sim')\ndef test_simulated(kcluster): pass\n"
    contract = "import pytest_kcontroller.testing, kcontroller_chaos.conformance.checking\n"
    (tmp_path / "test_it.py").write_text(contract + tests + marked + simulated)
    (tmp_path / "smoke.toml").write_bytes(SMOKE.read_bytes())
    arguments = ("test_it.py", "smoke.toml", "--kc-seed=1", "--junitxml=out.xml")
    assert "2 passed, 11 errors" in run(*PYTEST, *arguments, status=1, platform="win32")
    errors = (tmp_path / "out.xml").read_text().split("<error ")[1:]
    assert [all(part in error for part in ON_WINDOWS) for error in errors] == [True] * 11


def test_windows_rejects_a_real_campaign_item_with_the_error_alone(pytester, monkeypatch):
    monkeypatch.setattr(platforms, "WINDOWS", True)
    monkeypatch.setattr(platforms, "LINUX", False)
    campaign = pytester.makefile(".toml", smoke=SMOKE.read_text())
    result = pytester.runpytest_inprocess(campaign, "--kc-backend=process", "--kc-seed=1")
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["the process backend needs Linux*", "  -> use --kc-backend=sim*"], consecutive=True)
    result.stdout.no_fnmatch_line("to reproduce*")
