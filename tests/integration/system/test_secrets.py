"""A secret reaches the program, but no stored file, report or console. A replay never guesses one."""

import json
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from kcontroller_chaos.search import StoredRun
from kcontroller_reports.inputs.pack import pack
from pytest_kcontroller import masking
from pytest_kcontroller.cluster.program.masked_values import mask_secrets_of
from pytest_kcontroller.errors import StartError, UsageError
from pytest_kcontroller.infra.supervision.masked_logs import close_logs
from pytest_kcontroller.infra.timing import scaled
from tests.tools.programs import run_kcontroller

pytestmark = pytest.mark.slow

MARK = "Zq7"
SECRET = f'{MARK}a "b;c {{abc}} \\d {MARK}e'
NODE = """
import json, os, sys, time
from kazoo.client import KazooClient

given = [sys.argv[2], os.environ["LOGIN"], os.environ["DB_PASSWORD"]]
json.dump(given, open("../given.json", "w"))
zk = KazooClient(sys.argv[1])
zk.start()
zk.create("/member-", json.dumps(given).encode(), ephemeral=True, sequence=True)
print(*given, os.environ["API_TOKEN"], file=sys.stderr)
print(*given)
print(json.dumps({"given": given}))
time.sleep(600)
"""
CLAIMS = """
import json, os, sys, time
from kazoo.client import KazooClient

KazooClient(sys.argv[1]).start()

for claim in ("leads", "follows"):
    print(json.dumps({claim: os.environ["TOKEN_LOCK"]}), flush=True)
time.sleep(600)
"""
CLIENT = """
import json, sys, time

print(json.dumps({"type": "invoke", "f": "ping"}))
print(json.dumps({"type": "fail", "f": "ping", "error": f"denied: {sys.argv[1]}"}))
print(json.dumps({"type": "ok", "f": "login", "value": sys.argv[1]}))
print("ready as", sys.argv[1], file=sys.stderr)
time.sleep(600)
"""
HEALTH = """
[ -e ../once ] || { touch ../once; exit 0; }
echo "$1 $TOKEN $(printf '%0490d' 0)"; exit 1
"""
HEAD = """
campaign = { name = "app", duration_s = 1 }
cluster = { nodes = 1 }
thresholds = { faults_applied = 0, operations_ok = 0 }
"""
EVERY_PLACE = f"""{HEAD}
[system]
command = "{{python}} node.py {{zk}} -p<secret from $S>"
env = {{ LOGIN = "me/<secret from $S>", DB_PASSWORD = "{MARK}-guessed" }}
ready = "command:echo <secret from $S>"

[[workload]]
kind = "command"
command = "{{python}} client.py <secret from $S> -u me:{MARK}-login"
final_command = "{{python}} -c 'import sys; print(sys.argv, file=sys.stderr)' <secret from $S>"
ready = "log:ready as <secret from $S>"

[[invariants]]
kind = "healthy_after_healing"
command = "sh health.sh <secret from $S>"
env = {{ TOKEN = "<secret from $S>" }}
within_s = 1
"""
SCRATCH = f"""{HEAD}
[[invariants]]
kind = "healthy_after_healing"
command = "true"
env = {{ DATABASE_URL = "postgres://test:test@127.0.0.1/scratch" }}
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    folder = tmp_path / "project"
    folder.mkdir()
    for name, text in {"node.py": NODE, "client.py": CLIENT, "health.sh": HEALTH}.items():
        (folder / name).write_text(text)
    monkeypatch.chdir(folder)
    monkeypatch.setenv("S", SECRET)
    monkeypatch.setenv("API_TOKEN", f"{MARK}-inherited")
    return folder


def kcontroller(*arguments):
    return run_kcontroller(*arguments, cwd=Path.cwd(), timeout=scaled(200))


@pytest.mark.jvm
def test_a_reference_in_each_place_reaches_the_program_and_no_file(project, tmp_path):
    Path("app.toml").write_text(EVERY_PLACE)
    out = tmp_path / "out"

    commands = [
        kcontroller("campaign", "run", "app.toml", "--out", out / "runs"),
        kcontroller("pack", out / "runs", "-o", out / "packed"),
        kcontroller("report", out / "packed", "-o", out / "report"),
    ]

    console = "".join(done.stdout + done.stderr for done in commands)
    assert [done.returncode for done in commands] == [1, 0, 0], console
    assert json.loads((tmp_path / "given.json").read_text()) == [f"-p{SECRET}", f"me/{SECRET}", f"{MARK}-guessed"]
    assert MARK not in console
    assert (out / "report" / "report.html").exists()
    assert [file for file in out.rglob("*") if file.is_file() and MARK.encode() in file.read_bytes()] == []


def files_with(text, folder):
    names = set()
    for file in folder.rglob("*"):
        with suppress(FileNotFoundError, IsADirectoryError):  # a live run replaces some files
            if text.encode() in file.read_bytes():
                names.add(file.name)
    return names


@pytest.mark.parametrize(
    ("command", "number"),
    [(("kcontroller", "campaign", "run"), signal.SIGKILL), (("pytest",), signal.SIGTERM)],
    ids=["kill", "cancel-pytest"],
)
def test_a_killed_run_keeps_its_logs_and_never_has_a_secret(project, command, number):
    Path("app.toml").write_text(EVERY_PLACE.replace("duration_s = 1", "duration_s = 60"))
    runs = project / "runs"
    expected = {"node-0.log", "node-0.out.log", "ready-0.log", "command-0-0.log", "operations.jsonl", "log.1"}

    with subprocess.Popen([Path(sys.executable).with_name(command[0]), *command[1:], "app.toml"]) as harness:
        try:
            while not expected <= files_with("*****", runs):
                assert files_with(MARK, runs) == set()
                with pytest.raises(subprocess.TimeoutExpired):
                    harness.wait(0.1)
        finally:
            harness.send_signal(number)

    assert files_with(MARK, runs) == set()
    assert expected <= files_with("*****", runs)
    pack([runs], Path("packed"))
    assert expected <= files_with("*****", Path("packed"))


def test_a_test_masks_the_secrets_of_its_own_system_only(project, kc_system):
    command = "{python} -c 'import os, sys; sys.exit(sys.argv[2] + os.environ[\"TOKEN\"])' {zk} <secret from $S>"

    with pytest.raises(StartError) as raised, kc_system(command, nodes=1, env={"TOKEN": f"{MARK}-guessed"}):
        pass

    assert "*" * len(SECRET) in str(raised.value)
    assert MARK not in str(raised.value)
    assert masking.mask(SECRET) == SECRET


def test_an_inherited_secret_in_a_znode_reaches_no_file(project, monkeypatch):
    monkeypatch.setenv("LOGIN", "me")
    monkeypatch.setenv("DB_PASSWORD", f"{MARK}-of-the-shell")
    Path("app.toml").write_text(f'{HEAD}system = {{ command = "{{python}} node.py {{zk}} x", ready = "log:given" }}')

    kcontroller("campaign", "run", "app.toml")

    assert "log.1" in files_with("*****", project / "runs")
    assert files_with(MARK, project / "runs") == set()


def test_a_guessed_secret_that_is_a_lock_changes_no_claim(project, kc_system):
    lock = "/app/refresh-lock"
    Path("node.py").write_text(CLAIMS)

    command = ["{python}", str(Path("node.py").absolute()), "{zk}"]
    system = kc_system(command, nodes=1, env={"TOKEN_LOCK": lock}, ready="log:follows")
    system.wait_for_message(0, follows=lock)
    said = [event["said"] for event in system.history if event["kind"] == "program.said"]

    assert said == [{"leads": lock}, {"follows": lock}]


def test_the_password_of_a_url_is_masked_as_the_program_parses_it(tmp_path):
    mask_secrets_of([], {"DB": "postgres://app:long%40password@db/app"}, str)
    masked = masking.mask("long@password")
    close_logs(tmp_path)

    assert masked == "*" * 13


@pytest.fixture
def stored(project, monkeypatch):
    Path("app.toml").write_text(SCRATCH)
    assert kcontroller("campaign", "run", "app.toml").returncode == 0
    monkeypatch.setenv("DATABASE_URL", "postgres://me:mine@127.0.0.1/precious")
    (run,) = Path("runs/app").iterdir()
    return run


def store_as_release_2_0(run):
    metadata = json.loads((run / "run.json").read_text())
    (run / "run.json").write_text(json.dumps(metadata | {"schema": 20}))
    copy = run / "campaign.toml"
    copy.write_text(copy.read_text().replace("KC_SECRET_", ""))


@pytest.mark.parametrize("is_early", [False, True], ids=["current", "2.0.0"])
def test_a_stored_run_takes_its_secrets_from_the_file_and_not_from_the_shell(stored, monkeypatch, is_early):
    if is_early:
        store_as_release_2_0(stored)

    def database():
        return StoredRun.load(stored).spec.load_campaign().own_invariants[0].env["DATABASE_URL"]

    assert database().endswith("/scratch")

    Path("app.toml").write_text(SCRATCH.replace('"true"', '"false"'))
    with pytest.raises(UsageError, match="export KC_SECRET_DATABASE_URL"):
        database()
    monkeypatch.setenv("KC_SECRET_DATABASE_URL", "chosen")
    assert database() == "<secret from $KC_SECRET_DATABASE_URL>"
