"""What `campaign run` saves at its start and exit, and what it must still do for plugins."""

import json
import subprocess
import sys

import pytest

PLUGIN = """
import atexit, gc, json, sys
from pytest_kcontroller.hookspecs import hookimpl

never_closed = open("state.json", "w")

@atexit.register
def write_state():
    json.dump({"collecting": gc.isenabled(), "modules": list(sys.modules)}, never_closed)

@hookimpl
def kcontroller_faults():
    return []
"""
REAL_ONLY = {"kazoo.client", "pytest_kcontroller.cluster.real", "pytest_kcontroller.infra.jvm.java"}


@pytest.mark.slow
@pytest.mark.simulated
def test_a_simulation_imports_no_real_cluster_and_flushes_the_file_of_a_plugin(tmp_path):
    (tmp_path / "observer.py").write_text(PLUGIN)
    program = "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"
    arguments = ["campaign", "run", "builtin:smoke", "--backend=sim", "--seeds=1", "--plugin=observer"]
    subprocess.run([sys.executable, "-c", program, *arguments], cwd=tmp_path, check=True)
    state = json.loads((tmp_path / "state.json").read_text())
    assert state["collecting"]
    assert REAL_ONLY.intersection(state["modules"]) == set()
