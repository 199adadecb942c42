"""Former module paths and names give the current objects, silently."""

import importlib
import json
import runpy
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.compat.names import FAULTS
from kcontroller_chaos.injection import Placement
from kcontroller_chaos.search import RunSpec, StoredSchedule
from pytest_kcontroller.compat import aliases
from pytest_kcontroller.compat.imports import with_former_names
from pytest_kcontroller.seams import Mutant, installed
from tests.tools.public_surface.facts import json_output
from tests.tools.public_surface.python_api import resolve

PAGES = [Path(__file__).parents[3] / "docs" / name for name in ("3-reference/compatibility.md", "4-internals/seams.md")]


@pytest.mark.parametrize(("former", "current"), [*aliases.MODULES.items(), *aliases.NAMES.items()])
def test_a_former_name_is_the_current_object(former, current):
    assert resolve(former) is resolve(current)


@pytest.mark.slow
def test_former_imports_are_silent_in_a_new_process():
    lines = [f"import {module}" for module in aliases.MODULES]
    lines += ["from {} import {}".format(*name.split(":")) for name in aliases.NAMES]
    ran = subprocess.run([sys.executable, "-W", "error", "-c", "\n".join(lines)], capture_output=True, text=True)
    assert (ran.returncode, ran.stderr) == (0, "")


def test_unknown_names_still_fail():
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module("pytest_kcontroller.no_such_module")
    with pytest.raises(AttributeError, match="NoSuchName"):
        resolve("kcontroller_chaos.injection:NoSuchName")


def test_a_moved_package_covers_its_submodules_and_its_main(pytester, monkeypatch):
    pytester.makepyfile(
        **{"after_move/__init__": "", "after_move/part": "loads = []", "after_move/__main__": "ran_as = __name__"}
    )
    pytester.syspathinsert()
    monkeypatch.setitem(aliases.MODULES, "before_move", "after_move")
    assert importlib.import_module("before_move.part") is importlib.import_module("after_move.part")
    assert runpy.run_module("before_move", run_name="__main__")["ran_as"] == "__main__"
    with pytest.raises(ModuleNotFoundError):
        importlib.import_module("before_move.missing")


def test_a_renamed_method_follows_the_current_one(monkeypatch):
    monkeypatch.setitem(aliases.ATTRIBUTES, "Base.former", "current")

    @with_former_names
    class Base:
        def current(self):
            return "base"

    class Derived(Base):
        def current(self):
            return "derived"

    assert (Base().former(), Derived().former(), Base.former) == ("base", "derived", Base.current)


def test_renamed_fields_and_parameters_keep_their_former_names():
    mutant = Mutant("m", "d", "s", (), kafkas=True)
    assert (mutant.kafkas, mutant.in_kafka, replace(mutant, kafkas=False).in_kafka) == (True, True, False)
    with installed(None, kafkas=[mutant]) as counts:
        assert counts() == {}
    at = Placement(nodes=3, session_timeout_ms=1000, still_ms=5)
    assert (at.still_ms, at.pause_ms) == (5, 5)
    spec = RunSpec(campaign="", schedule=StoredSchedule(1, (), no_room="why"))
    assert json.loads(spec.to_json())["schedule"]["no_room"] == spec.schedule.no_room == "why"
    assert RunSpec.from_json(spec.to_json()).schedule.no_fault_reason == "why"
    action = Action(id="a", stream="s", does=(fault := load_catalogue().named("kill")()), still_us=7)
    assert (action.does, action.definition, action.pause_us, action.entry["still_us"]) == (fault, fault, 7, 7)


def test_json_output_has_former_and_current_keys():
    findings = json_output("doctor")["findings"]
    assert findings and all(finding["said"] == finding["found"] for finding in findings)
    (kill,) = json_output("faults", "kill")["faults"]
    assert list(kill["modes"]) == ["sigkill", "sigterm"]
    assert "mode" in [key["name"] for key in kill["keys"]]


def test_the_docs_list_former_faults_and_keys_and_name_the_file_of_python_aliases():
    names = [*FAULTS, "pytest_kcontroller/compat/aliases.py"]
    names += [former for keys in aliases.JSON_KEYS.values() for former in keys]
    text = "".join(page.read_text() for page in PAGES)
    assert [name for name in names if f"`{name}`" not in text] == []


def test_the_sections_of_a_campaign_keep_their_former_names():
    text = """
        campaign = { name = "former", duration_s = 5 }
        topics = [{ name = "orders" }]
        workload = [{ kind = "produce" }, { kind = "admin", action = "create_topic", topic = "late", at_s = 1 }]
        faults = [{ kind = "depose", when = "write:1", at_s = 1, still_ms = 200 }]
    """
    campaign = RunSpec(campaign=text, backend="sim").load_campaign()
    assert campaign.workload[0].does.kind == "create_topic"
    assert campaign.client_workloads[0].does.kind == "produce"
    assert campaign.faults[0].still_ms == 200
