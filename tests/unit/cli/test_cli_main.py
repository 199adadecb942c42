"""The command line turns every error into one message and an exit status."""

import errno
import os
import re
import socket
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from pytest_kcontroller import cli
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.timing import scaled

SMOKE = str(Path(__file__).parents[3] / "chaos/campaigns/smoke.toml")


def _raises(error: BaseException) -> Callable[[Any], int]:
    def run(_: Any) -> int:
        raise error

    return run


@pytest.mark.parametrize(
    ("run", "status", "message"),
    [
        (lambda _: 0, 0, ""),
        (lambda _: 4, 4, ""),
        (_raises(UsageError("no such key", where="a.toml:3", hint="use another")), 2, "a.toml:3: no such key"),
        (_raises(EnvironmentFailure("a port is taken")), 6, "a port is taken"),
        (_raises(KeyboardInterrupt()), 130, "interrupted"),
        (_raises(ZeroDivisionError("oops")), 3, "internal error: ZeroDivisionError: oops"),
        (_raises(GeneratorExit("oops")), 3, "internal error: GeneratorExit: oops"),
        (_raises(SystemExit(0)), 2, "a plugin called sys.exit(0)"),
    ],
)
def test_each_exception_has_its_status(
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    run: Callable[[Any], int],
    status: int,
    message: str,
) -> None:
    monkeypatch.delenv("KCONTROLLER_DEBUG", raising=False)
    command = SimpleNamespace(HELP="tries", add_arguments=lambda parser: None, run=run)
    monkeypatch.setattr(cli, "_commands", lambda argv: {"try": command})
    assert cli.main(["try"]) == status
    printed = capsys.readouterr()
    assert message in printed.err
    assert "Traceback" not in printed.err


@pytest.mark.parametrize("number", [errno.ENOSPC, errno.EDQUOT, errno.EFBIG, errno.EROFS, errno.EIO])
def test_write_errors_are_environment_failures(number: int) -> None:
    assert cli.exit_status_of(OSError(number, os.strerror(number))) == 6
    assert cli.exit_status_of(OSError(errno.EACCES, "Permission denied")) == 3


@pytest.mark.slow
def test_reports_file_size_limit(tmp_path: Path) -> None:
    limited = "import resource, sys; resource.setrlimit(resource.RLIMIT_FSIZE, (1000, 1000));"
    run = f"from pytest_kcontroller.cli import main; sys.exit(main({['campaign', 'run', SMOKE, '--backend', 'sim']!r}))"
    command = [sys.executable, "-B", "-c", f"{limited} {run}"]  # avoids truncated .pyc files
    result = subprocess.run(command, capture_output=True, text=True, cwd=tmp_path, timeout=scaled(60), check=False)
    assert result.returncode == 6
    assert re.match(r"kcontroller: \S*runs/smoke/\S+: cannot write \S+: File too large\n.*ulimit -f", result.stderr)


@pytest.mark.parametrize(
    ("error", "said"),
    [
        (OSError(errno.EROFS, "Read-only", "/cache/a.jar"), "/cache: cannot write a.jar: Read-only\n  -> mount"),
        (OSError(errno.EACCES, "Denied", "/cache/a.jar"), "/cache/a.jar: Denied\n  -> correct its permissions"),
        (OSError(errno.ENOSPC, "Full"), "the output directory or $TMPDIR\n  -> free some space"),
    ],
)
def test_disk_error_names_the_place_and_a_remedy(error, said, capsys) -> None:
    cli.print_error(error)
    assert said in capsys.readouterr().err


def test_debug_variable_prints_the_traceback(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("KCONTROLLER_DEBUG", "1")
    command = SimpleNamespace(HELP="", add_arguments=lambda p: None, run=_raises(ZeroDivisionError()))
    monkeypatch.setattr(cli, "_commands", lambda argv: {"try": command})
    assert cli.main(["try"]) == 3
    assert "Traceback" in capsys.readouterr().err


def test_an_unknown_command_is_a_usage_error(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as result:
        cli.main(["nonsense"])
    assert result.value.code == 2
    assert "nonsense" in capsys.readouterr().err


@pytest.mark.slow
def test_help_names_the_commands_and_imports_nothing_heavy() -> None:
    script = (
        "import sys, contextlib\nfrom pytest_kcontroller.cli import main\n"
        "with contextlib.suppress(SystemExit):\n    main(['--help'])\n"
        "heavy = ('asyncio', 'kazoo', 'kafka', 'docker', 'psutil', 'pyspark', 'pytest')\n"
        "print([name for name in heavy if name in sys.modules])\n"
    )
    result = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, check=True, timeout=scaled(60)
    )
    assert "run one node in the foreground" in result.stdout
    assert result.stdout.splitlines()[-1] == "[]"


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--id", "-1"], "--id: a broker id must be 0 to 2147483647, not -1"),
        (["--id", "99999999999"], "--id: a broker id must be 0 to 2147483647, not 99999999999"),
        (["--id", "0", "--port", "0", "--host", "a..b"], "--host: 'a..b' is not a valid address: "),
        (["--id", "0", "--port", "0", "--directory", "/dev/null"], "--directory: '/dev/null': not a directory"),
        (["--id", "0", "--port", "0", "--directory", "/dev/null/x"], "--directory: '/dev/null/x': Not a directory"),
        (["--id", "0", "--port", "70000"], "--port: a port must be 0 to 65535"),
        (["--id", "0", "--set", "rack"], "--set: 'rack' is not KEY=VALUE"),
        (["--id", "0", "--set", "colour=red"], "--set: unknown setting 'colour'"),
        (["--id", "0", "--set", "selectors.offline=oflfine"], "did you mean `offline`"),
        (["--id", "0", "--set", "mutant=KAFKA-1"], "unknown mutant 'KAFKA-1'"),
        (["--id", "0", "--set", 'plugins=["no_such"]'], "the plugin no_such cannot be imported"),
        (["--id", "0", "--set", "plugins=5"], "setting `plugins`: must be a list, not 5"),
        (["--id", "0", "--port", "0", "--set", "directory=5"], "setting `directory`: must be a string, not 5"),
        (["--id", "0", "--set", "rack=1"], "setting `rack`: must be a string or null, not 1"),
        (["--id", "0", "--port", "0", "--set", "kafka_compat=KAFKA-1"], "'KAFKA-1'"),
    ],
)
def test_node_rejects_invalid_arguments(capsys: pytest.CaptureFixture[str], arguments: list[str], message: str) -> None:
    assert cli.main(["node", "--zookeeper", "127.0.0.1:1", *arguments]) == 2
    assert message in capsys.readouterr().err


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["campaign", "run", SMOKE, "--out", ""], "argument -o/--out: the path is empty"),
        (["report", "runs", "--out", ""], "argument -o/--out: the path is empty"),
        (["up", "--keep", ""], "argument --keep: the path is empty"),
        (["campaign", "run", SMOKE, "--plugin", ""], "the plugin '' cannot be imported: ValueError: Empty module name"),
        (["gc", "--dry-run", "--session", "nope"], "--session: 'nope' is not a session id\n  -> use an id"),
        (
            ["campaign", "run", SMOKE, "--selector", "offline=offline", "--selector", "offline=b"],
            "--selector: reason offline has two selectors, offline and b\n  -> give one selector for each reason",
        ),
    ],
)
def test_rejects_invalid_option_values(capsys: pytest.CaptureFixture[str], arguments: list[str], message: str) -> None:
    try:
        status = cli.main(arguments)
    except SystemExit as result:  # from argparse
        status = result.code
    assert status == 2
    assert message in capsys.readouterr().err


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("node_id=5", "--set: 'node_id' has a dedicated option\n  -> use --id"),
        ("zookeeper=127.0.0.1:2", "--set: 'zookeeper' has a dedicated option\n  -> use --zookeeper"),
        ("listen=127.0.0.1:2", "--set: 'listen' has a dedicated option\n  -> use --host and --port"),
        (f"log_dirs={'[' * 100_000}", 'setting `log_dirs`: must be an integer from 1 to 16, not "[[['),
    ],
)
def test_node_rejects_invalid_settings(capsys: pytest.CaptureFixture[str], setting: str, message: str) -> None:
    assert cli.main(["node", "--zookeeper", "127.0.0.1:1", "--id", "0", "--set", setting]) == 2
    assert message in capsys.readouterr().err


def test_node_reports_a_busy_port_before_connecting(capsys: pytest.CaptureFixture[str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = str(other.getsockname()[1])
        assert cli.main(["node", "--zookeeper", "127.0.0.1:1", "--id", "0", "--port", port]) == 6
    assert f"--host and --port: cannot listen on 127.0.0.1:{port}: " in capsys.readouterr().err


def test_ctrl_c_during_imports_is_one_message(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def interrupted(argv) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(cli, "_commands", interrupted)
    assert cli.main([]) == 130
    assert capsys.readouterr().err == "kcontroller: interrupted\n"
