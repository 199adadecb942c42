"""Runs generated projects as an ordinary user.

    PYTHONPATH=R:R/chaos:R/plugins:R/reports python -m tests.tools.generated_project_runs ZOOKEEPER_IMAGE

records the results of the release that is checked out in R. It needs root, and KCONTROLLER_NODE_BASE as the tests do.
"""

import io
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path

from pytest_kcontroller.cluster.hosts.docker.image import base
from pytest_kcontroller.infra.docker.containers import engine, engine_url
from pytest_kcontroller.infra.timing import scaled
from tests.tools.generated_project_files import MARK, VARIABLE, Tree, write_project, write_settings
from tests.tools.generated_projects import generate

RECORDING = Path(__file__).parents[1] / "data/generated_projects.json"
AS_USER = Path(__file__).with_name("as_user.py")
UID = 43210
IS_ROOT = os.geteuid() == 0
LABEL = "kcontroller.generated-projects"
RUNS = {"as written": [], "root named": ["."]}
"""The words that each recorded run adds to the node requirements."""
UNUSED_PLUGINS = ("anyio", "asyncio", "cacheprovider", "fakefs", "hypothesispytest", "rerunfailures", "xdist")


@dataclass(frozen=True)
class Images:
    zookeeper: str
    node_base: str


@dataclass(frozen=True)
class Result:
    passed: bool
    contents: list
    """What the node read from the data file, before and after the test's edit."""
    access: dict | None
    """The names of the probes that are `readable`, `writable` and `changed` outside the node. None if no node probed."""
    bytecode: list
    """The directories of the project, except its virtual environment, in which a node left bytecode."""
    output: str

    def recorded(self):
        """Returns the fields that are the same on every machine."""
        return {field: value for field, value in asdict(self).items() if field != "output"}


@contextmanager
def temporary_images(zookeeper):
    """Yields a labelled copy of the node base. On exit, removes the images that have inherited the label."""
    token = uuid.uuid4().hex
    name = f"kcontroller-generated-projects:{token}"
    dockerfile = f"FROM {base()}\nLABEL {LABEL}={token}\n"
    with engine() as client:
        client.images.build(fileobj=io.BytesIO(dockerfile.encode()), tag=name, rm=True)
        try:
            yield Images(zookeeper, name)
        finally:
            for image in client.images.list(filters={"label": f"{LABEL}={token}"}):
                for tag in image.tags:
                    client.images.remove(tag)


def engine_group():
    """Returns the group of the engine's socket, which is the user's supplementary group."""
    return Path(engine_url().removeprefix("unix://")).stat().st_gid


@contextmanager
def written(project, images):
    """Writes the project, and yields its Runner. Only root can enter pytest's own temporary directory."""
    with tempfile.TemporaryDirectory(dir="/tmp", prefix="kct-") as name:
        directory = Path(name).resolve()
        directory.chmod(0o755)
        yield Runner(project, directory, images)


class Runner:
    """Runs a project's test. Each run starts from the same files, with the same times, so that images are reused."""

    def __init__(self, project, directory, images):
        self.tree = Tree(project, directory / "top")
        self.images = images
        self.results = {}
        """The Result of each run so far, by its backend and added words."""
        self._pristine = directory / "pristine"
        self._temporary = self.tree.top / "tmp"
        write_project(self.tree)
        self._temporary.mkdir()
        if IS_ROOT:
            subprocess.run(["chown", "--recursive", "--no-dereference", f"{UID}:{UID}", self.tree.top], check=True)
        if project.only_group_reads:
            os.chown(self.tree.target, 0, engine_group())
            self.tree.target.chmod(0o640)
        self.tree.top.rename(self._pristine)

    def run(self, backend, added=()):
        """Returns the Result of a run whose node requirements also have the `added` words. No run is repeated."""
        key = (backend, *sorted(added))
        if key not in self.results:
            self.results[key] = self._run(backend, added)
        return self.results[key]

    def _run(self, backend, added):
        subprocess.run(["cp", "--archive", self._pristine, self.tree.top], check=True)
        try:
            options = write_settings(self.tree, added)
            return self._result(self._pytest(f"--kc-backend={backend}", *options))
        finally:
            shutil.rmtree(self.tree.top)

    def _pytest(self, *options):
        as_user = [sys.executable, AS_USER, str(UID), str(engine_group())] if IS_ROOT else []
        command = [
            *as_user,
            *(self.tree.python, "-B", "-P", "-m", "pytest"),  # with -B, all bytecode comes from nodes
            *(f"-pno:{plugin}" for plugin in UNUSED_PLUGINS),
            f"--basetemp={self._temporary}/pytest",
            "--tb=short",
            "--kc-keep=always",
            "--kc-require=docker,java",
            f"--kc-zookeeper-image={self.images.zookeeper}",
            f"--kc-node-base={self.images.node_base}",
            *options,
            os.path.relpath(self.tree.root / "tests", self.tree.working_directory),
        ]
        variables = {
            "HOME": str(self.tree.home),
            "USER": "shopkeeper",
            "TMPDIR": str(self._temporary),
            "DOCKER_HOST": engine_url(),
            "KCONTROLLER_CACHE": "",
            "PYTHONDONTWRITEBYTECODE": "",
            VARIABLE: "north",
        }
        return subprocess.run(
            command,
            cwd=self.tree.working_directory,
            env=os.environ | variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=scaled(240),
            check=False,
        )

    def _result(self, ran):
        logs = "".join(log.read_text() for log in self._temporary.rglob("node-0.log"))
        reports = dict(map(json.loads, re.findall(r"reported (.*)\n", logs)))
        access = reports.get("access")
        if access is not None:
            access["changed"] = [name for name, path in self.tree.probes.items() if is_marked(path)]
        compiled = [file for file in self.tree.root.rglob("*.pyc") if not file.is_relative_to(self.tree.site)]
        return Result(
            passed=ran.returncode == 0 and "1 passed" in ran.stdout,
            contents=[reports.get("before"), reports.get("after")],
            access=access,
            bytecode=sorted({self.tree.name(file.parents[1]) for file in compiled}),
            output=ran.stdout,
        )


def is_marked(path):
    return (path / MARK).exists() if path.is_dir() else MARK in path.read_text()


def record_runs(images, project):
    """Returns the recorded fields of each run on `docker`."""
    with written(project, images) as runner:
        return {name: runner.run("docker", added).recorded() for name, added in RUNS.items()}


def record(images, project):
    """Returns the project's entry in the recording.

    The access comes from runs that have all paths in the ini key, because the option used to replace that key.
    """
    runs = record_runs(images, project)
    if project.declared != "ini key":
        for name, run in record_runs(images, replace(project, declared="ini key")).items():
            runs[name]["access"] = run["access"]
    return {"project": asdict(project), **runs}


def main(zookeeper_image):
    projects = generate()
    with temporary_images(zookeeper_image) as images, ThreadPoolExecutor(2) as pool:
        entries = pool.map(partial(record, images), projects.values())
        recording = dict(zip(projects, entries, strict=True))
    RECORDING.write_text(json.dumps(recording, indent=1) + "\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
