"""The public surface is what tests/data/compat/public_surface.txt pins, and the check notices a break."""

import importlib
import re

import pytest

from pytest_kcontroller import model
from tests.tools.public_surface import python_api, snapshot


@pytest.mark.slow
def test_nothing_public_is_removed_or_changed_incompatibly():
    pinned = snapshot.read()
    assert len(pinned) > 3000
    assert snapshot.broken(pinned) == [], "restore these, or add an alias (docs/3-reference/compatibility.md)"


@pytest.mark.parametrize("name", python_api.MODULES)
def test_a_public_module_lists_its_names(name):
    imported = {}
    exec(f"from {name} import *", imported)
    assert imported.keys() - {"__builtins__"} == set(importlib.import_module(name).__all__)


def test_the_documented_modules_are_the_pinned_ones():
    page = (python_api.ROOT / "docs/3-reference/compatibility.md").read_text()
    table = page.partition("| Module | Contents |")[2].partition("\n\n")[0]
    documented = {f"{model.__name__}.{name}" for name in model.__all__}
    for cell in re.findall(r"(?m)^\| (`.*?) \|", table):
        first, *siblings = re.findall(r"`([\w.]+)`", cell)
        documented |= {first, *(first.rpartition(".")[0] + name for name in siblings if name.startswith("."))}
    assert documented == set(python_api.MODULES)


@pytest.mark.parametrize(
    "line",
    [
        "python pytest_kcontroller.gone",
        "python pytest_kcontroller:KCluster.gone",
        "python pytest_kcontroller:KCluster.kill(self, victim)",
        "command kcontroller doctor --gone",
        "exit violated 7",
        "json doctor .findings[].gone",
    ],
)
def test_regeneration_refuses_to_drop_a_broken_line(line, tmp_path):
    path = tmp_path / "surface.txt"
    path.write_text(f"{line}\n")
    with pytest.raises(SystemExit) as refused:
        snapshot.extend(path)
    assert line in str(refused.value)
    assert path.read_text() == f"{line}\n"


@pytest.mark.slow
def test_regeneration_keeps_old_lines_and_adds_lines_that_hold(tmp_path):
    path = tmp_path / "surface.txt"
    narrower = "python kcontroller_chaos.checking:Verdict.of(checks)"
    path.write_text(f"{narrower}\n")
    snapshot.extend(path)
    lines = snapshot.read(path)
    assert {narrower, "fixture kcluster scope=function", "python pytest_kcontroller:KCluster.net"} <= set(lines)
    assert snapshot.broken(lines) == []


@pytest.mark.parametrize(
    ("pinned", "current", "accepted"),
    [
        ("(a)", "(a, b=1, *, c=2)", True),
        ("(a)", "(a=1)", True),
        ("(*, a, b)", "(b, a)", True),
        ("(a, /)", "(b)", True),
        ("(a, **more)", "(a, b=1, **rest)", True),
        ("(a)", "(b)", False),
        ("(a)", "(a, b)", False),
        ("(a)", "(a, *, b)", False),
        ("(a)", "(*, a)", False),
        ("(a)", "(a, /)", False),
        ("(a, b)", "(b, a)", False),
        ("(a=1)", "(a)", False),
        ("(a=1)", "(a=2)", False),
        ("(*, a=1)", "()", False),
        ("(*rest)", "()", False),
        ("(a) async", "(a)", False),
        ("(a)", "", False),
    ],
)
def test_a_signature_may_only_widen(pinned, current, accepted):
    assert python_api.accepts(pinned, current) is accepted
