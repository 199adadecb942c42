"""`kcontroller runner` gives the host's result, or names the difference and a remedy that works."""

import json
import os
import re
import subprocess
from contextlib import contextmanager

import pytest

from pytest_kcontroller.infra.docker.containers import engine, ignore_missing
from tests.docs.pages import ROOT
from tests.tools.runner_base import runner_base
from tests.tools.runner_projects import (
    BIN,
    PROJECT,
    RULE,
    TOOLS,
    add_checks,
    append,
    create_environment,
    create_project,
    run_uv,
    write_wheel,
)
from tests.tools.tiers import exhaustive_except

pytestmark = [pytest.mark.usefixtures("in_containers"), pytest.mark.simulated]

LIGHT = "docker,toxiproxy"
BAD_CAMPAIGN = "kcontroller campaign run bad.toml --backend sim"
COMMANDS = """
    cat /proc/self/status
    for name in good bad; do
        kcontroller campaign run $name.toml --backend sim --out {out} {options}; echo "STATUS $?"
    done
    pytest tests --kc-backend=sim -rA
"""


def run(root, script, *runner_options, env=None):
    """Runs on the host if there are no options for the runner."""
    runner = ["kcontroller", "runner", *runner_options, "--"] if runner_options else []
    env = env or os.environ | {"PATH": f"{BIN}:{os.environ['PATH']}"}
    command = [*runner, "sh", "-c", script]
    return subprocess.run(
        command, cwd=root, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )


def default_image(*tools):
    return ["--base", runner_base(LIGHT, *tools), "--extras", LIGHT]


@contextmanager
def built_image(folder, base):
    with engine() as client:
        image, _ = client.images.build(path=str(folder), buildargs={"BASE": base}, forcerm=True, network_mode="none")
        try:
            yield image.id
        finally:
            for derived in images_from(client, image.id):
                derived.remove()
            with ignore_missing():  # it went with its last child
                image.remove()


def images_from(client, parent):
    """Returns the runner's images that are built on `parent`, children first."""
    images = client.images.list(filters={"label": "kcontroller.runner"})
    derived = [image for image in images if parent in [layer["Id"] for layer in image.history()]]
    return sorted(derived, key=lambda image: len(image.history()), reverse=True)


def outcomes(done):
    return [*re.findall(r"(?m)^(?:STATUS|PASSED|FAILED|SKIPPED|ERROR) \S+", done.stdout), done.returncode]


def verdicts(folder):
    runs = [json.loads(file.read_text()) for file in sorted(folder.glob("*/*/verdicts.json"))]
    return [{entry["name"]: entry["verdict"] for entry in run["invariants"]} for run in runs]


@pytest.mark.parametrize("kind", exhaustive_except(TOOLS, "setuptools"))
def test_the_runner_agrees_with_the_host_twice(tmp_path, kind):
    root = create_project(kind, tmp_path)
    env = create_environment(tmp_path / "venv")
    options = "--plugin rules" if kind == "uv-no-package" else ""
    if not options:
        install = run(root, "python3 -m pip install --no-index --no-deps --no-build-isolation -e .", env=env)
        assert install.returncode == 0, install.stdout
    sources = {path: path.read_text() for path in root.rglob("*.py")}
    host = run(root, COMMANDS.format(out="runs", options=options), env=env)
    test = "tests/test_topics.py::test_topic"
    assert outcomes(host) == ["STATUS 0", "STATUS 1", f"PASSED {test}[good]", f"FAILED {test}[bad]", 1], host.stdout
    assert [entries["topic-names"] for entries in verdicts(root / "runs")] == ["violated", "held"]

    runner = default_image(*TOOLS[kind])
    if kind == "setuptools-scm":
        stopped = run(root, "true", *runner, env=env)
        assert stopped.returncode == 6, stopped.stdout
        runner += re.search(r"pass (--env) (\S+)", stopped.stdout).groups()
    for out in ("first", "second"):
        done = run(root, COMMANDS.format(out=out, options=options), *runner, env=env)
        assert outcomes(done) == outcomes(host), done.stdout
        assert verdicts(root / out) == verdicts(root / "runs")
    assert "building" not in done.stdout
    for unprivileged in ("Uid:\t10000", "CapBnd:\t0000000000000000", "NoNewPrivs:\t1"):
        assert unprivileged in done.stdout
    assert {path: path.read_text() for path in root.rglob("*.py")} == sources


@pytest.mark.exhaustive
def test_an_edit_changes_the_verdict_in_the_image_of_the_guide(tmp_path):
    root = create_project("uv", tmp_path)
    files = {"copied.pth": "/opt/copied", "pytest_kcontroller/__init__.py": "raise SystemExit('an older release')"}
    run_uv(root, "add", "--no-sync", write_wheel(root / "_vendor", "locked", files).relative_to(root))
    for name in ("Dockerfile", ".dockerignore"):
        append(root / name, (ROOT / "docs/examples/runner" / name).read_text())
    append(root / ".env", "TOKEN=s3cret")
    with built_image(root, runner_base(LIGHT, *TOOLS["uv"])) as image:
        before = run(root, BAD_CAMPAIGN, "--image", image)
        append(root / "src/acme/__init__.py", 'BANNED = "/topics/other"')
        after = run(root, f"test ! -e /opt/project/.env && PYTHONPATH=tests uv run {BAD_CAMPAIGN}", "--image", image)
    assert (before.returncode, after.returncode) == (1, 0), before.stdout + after.stdout
    assert {entries["topic-names"] for entries in verdicts(root / "runs")} == {"violated", "held"}
    assert "building" not in before.stdout + after.stdout


@pytest.fixture
def incomplete(tmp_path):
    """A project with tests outside it, and the variables of a caller who has installed an invariant."""
    root = tmp_path / "project"
    add_checks(root)
    append(
        root / "pytest.ini",
        "[pytest]\ntestpaths = tests ../shared\npythonpath = ../shared\naddopts = --kc-backend=sim --tb=line",
    )
    append(tmp_path / "shared/test_shared.py", "def test_shared(): assert False")
    files = {"rules.py": RULE, "rules-1.dist-info/entry_points.txt": "[kcontroller]\nrules = rules"}
    wheel = write_wheel(tmp_path, "rules", files)
    return root, create_environment(tmp_path / "venv") | {"PYTHONPATH": str(wheel)}


@pytest.mark.exhaustive
def test_only_a_command_that_would_lose_tests_or_invariants_stops(incomplete):
    root, env = incomplete
    commands = [BAD_CAMPAIGN, "kcontroller campaign plan bad.toml", "pytest", "pytest tests -k good -rN"]
    script = "\n".join(f'{command}; echo "STATUS $?"' for command in commands)
    append(root / "own.py", "print('own plugin')")
    options = ["--env", "PYTEST_PLUGINS=own", "--env", "PYTHONPATH=."]
    done = run(root, script, *default_image("setuptools"), *options, env=env)
    assert "own plugin" in done.stdout
    assert outcomes(done) == ["STATUS 2", "STATUS 0", "STATUS 4", "STATUS 1", 0], done.stdout
    campaign, _, all_tests, one_test, _ = done.stdout.split("STATUS")
    assert re.search("note: the runner lacks .*rules", campaign)
    assert "lacks the invariant topic-names" in campaign
    assert "shared, which pytest's pythonpath names" in campaign
    assert "did not copy ../shared" in all_tests
    assert "lacks the invariant topic-names" in one_test


@pytest.mark.exhaustive
def test_an_option_accepts_both_differences(incomplete):
    root, env = incomplete
    done = run(root, f"{BAD_CAMPAIGN} && pytest", *default_image("setuptools"), "--allow-missing", env=env)
    assert done.returncode == 0, done.stdout


@pytest.mark.exhaustive
def test_a_mapped_name_comes_from_the_bases_index_and_no_password_stays(tmp_path, monkeypatch):
    wheel = write_wheel(tmp_path / "base/index/supplied", "supplied", {"supplied.py": ""})
    append(wheel.with_name("index.html"), f'<a href="{wheel.name}">wheel</a>')
    write_wheel(tmp_path / "base/index/t0ken", "direct")
    dockerfile = "ARG BASE\nFROM $BASE\nCOPY index /index\nENV PIP_RETRIES=0 PIP_NO_INDEX=0 PIP_INDEX_URL=file:///index"
    append(tmp_path / "base/Dockerfile", dockerfile)
    root = tmp_path / "project"
    sources = '[tool.uv.sources]\nsupplied.index = "ours"\nabsent.path = "../absent"'
    append(root / "pyproject.toml", f'{PROJECT}dependencies = ["supplied", "absent"]\n{sources}')
    append(root / "requirements.txt", "--extra-index-url http://me:s3cret@127.0.0.1:1\npytest")
    append(root / "requirements.txt", "\ndirect @ file:///index/t0ken/direct-1-py3-none-any.whl")
    proxies = {"default": {"httpsProxy": "http://me:s3cret@127.0.0.1:1"}}
    append(tmp_path / "config.json", json.dumps({"proxies": proxies}))
    script = "python3 -c 'import supplied' && ! grep -s 's3cre[t]' /* /tmp/*/*.txt"
    script += " && python3 -m pip freeze | grep direct==1"
    with built_image(tmp_path / "base", runner_base(LIGHT, "setuptools")) as base, engine() as client:
        monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
        done = run(root, script, "--base", base, "--extras", LIGHT)
        layers = [image.attrs for image in images_from(client, base)]
    assert done.returncode == 0, done.stdout
    assert "the runner lacks absent" in done.stdout
    assert len(layers) == 3
    assert "s3cret" not in f"{layers} {done.stdout}"


@pytest.mark.exhaustive
def test_constraints_apply_to_every_layer_and_add_no_package(tmp_path):
    names = ["earlier", "listed", "declared", "mapped", "unused"]
    for name in names:
        for version in (1, 2):
            write_wheel(tmp_path / "base/wheels", name, version=version)
    dockerfile = "ARG BASE\nFROM $BASE\nCOPY wheels /wheels\nENV PIP_FIND_LINKS=/wheels\n"
    append(tmp_path / "base/Dockerfile", f"{dockerfile}RUN python3 -m pip install earlier")
    root = tmp_path / "project"
    sources = '[tool.uv.sources]\nmapped.index = "ours"'
    append(root / "pyproject.toml", f'{PROJECT}dependencies = ["declared", "mapped"]\n{sources}')
    append(root / "requirements.txt", "-c constraints.txt\nlisted")
    append(root / "constraints.txt", "\n".join(f"{name}==1" for name in names))
    with built_image(tmp_path / "base", runner_base(LIGHT, "setuptools")) as base:
        done = run(root, "python3 -m pip freeze", "--base", base, "--extras", LIGHT)
    installed = [line for line in done.stdout.splitlines() if line.partition("==")[0] in names]
    assert installed == ["declared==1", "earlier==1", "listed==1", "mapped==1"], done.stdout


@pytest.mark.exhaustive
@pytest.mark.parametrize("create", exhaustive_except(["ln -s /run", "mkdir", "true"], "ln -s /run"))
def test_the_socket_has_its_usual_path_without_a_mount_there(tmp_path, create):
    append(tmp_path / "Dockerfile", f"ARG BASE\nFROM $BASE\nRUN rm -rf /var/run && {create} /var/run")
    append(tmp_path / "pytest.ini", "")
    script = "unset DOCKER_HOST; python3 -c 'import docker; docker.from_env().ping()'"
    with built_image(tmp_path, runner_base(LIGHT)) as image:
        done = run(tmp_path, f"{script} && ! grep run/docker.sock /proc/mounts", "--image", image, "--docker")
    assert done.returncode == 0, done.stdout
