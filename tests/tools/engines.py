"""Runs a command beside a new container engine. The script `engine` describes the shapes."""

import os
import shutil
import subprocess
from pathlib import Path

from pytest_kcontroller.infra.timing import scaled
from tests.tools.required import skip_or_fail

SCRIPT = Path(__file__).with_name("engine")
SHAPES = ("native", "desktop", "vm", "dind", "socket", "rootless", "podman")
PROGRAMS = {"vm": ["bindfs"], "rootless": ["rootlesskit", "newuidmap"], "podman": ["podman", "catatonit"]}
"""What some shapes need besides Docker."""
LIMIT_S = 600


def require_shape(shape):
    path = f"{os.environ['PATH']}:/usr/sbin:/sbin"
    programs = ["docker", "dockerd", "iptables", "ip", "pgrep", *PROGRAMS.get(shape, ())]
    missing = [program for program in programs if shutil.which(program, path=path) is None]
    if missing:
        skip_or_fail("engines", f"an engine of the shape {shape} needs {', '.join(missing)}")
    if os.geteuid() != 0 or subprocess.run(["unshare", "--net", "true"], check=False).returncode:
        skip_or_fail("engines", "only root with network namespaces can start an engine")


def on_engine(shape, command, *, images, cwd, env=None):
    """Copies `images` from this machine's engine. `env` adds variables. Fails if the command leaves a container."""
    require_shape(shape)
    if shape == "rootless":
        subprocess.run(["chown", "-R", "nobody:nogroup", cwd], check=True)
    environment = {**os.environ, "ENGINE_IMAGES": " ".join(images), **(env or {})}
    done = subprocess.run(
        ["timeout", f"{scaled(LIMIT_S):g}", SCRIPT, shape, *command],
        cwd=cwd,
        env=environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    assert "engine: left behind" not in done.stderr, done.stdout + done.stderr
    return done
