"""The rules hold, and each of them can fail."""

from pathlib import Path

import pytest
import rules
import set_iteration
from rules import PACKAGES, ROOT, TOP_LEVEL_FILES


def test_every_module_and_package_has_a_docstring(tmp_path: Path) -> None:
    assert rules.modules_without_docstring(rules.sources(*PACKAGES)) == []
    assert rules.folders_without_init(PACKAGES) == []
    assert rules.modules_without_docstring({"a.py": "", "b.py": "'for b'\n"}) == ["a.py"]
    (tmp_path / "a.py").touch()
    assert rules.folders_without_init([tmp_path]) == [str(tmp_path)]


@pytest.mark.parametrize("package", [one for one in PACKAGES if one.name in TOP_LEVEL_FILES], ids=lambda one: one.name)
def test_top_level_of_a_package_has_only_public_modules(package: Path) -> None:
    assert rules.unexpected_top_level_files(package, TOP_LEVEL_FILES[package.name]) == []


def test_a_file_unexpected_top_level_files_is_found(tmp_path: Path) -> None:
    for name in ("errors.py", "relay.py"):
        (tmp_path / name).touch()
    assert rules.unexpected_top_level_files(tmp_path, TOP_LEVEL_FILES["pytest_kcontroller"]) == ["relay.py"]


ANALYSIS = "chaos/kcontroller_chaos/analysis"
OUTSIDE_THE_TABLE = {
    f"{ANALYSIS}/clients/records/availability.py: MIN_BUCKET_US",  # the resolution of a chart
    f"{ANALYSIS}/clients/applications/consumers.py: TICK_US",  # how often a replay reads the clocks
}


def test_analysis_takes_its_tolerances_from_one_table() -> None:
    texts = rules.sources(ROOT / ANALYSIS)
    del texts[f"{ANALYSIS}/tolerances.py"]
    assert set(rules.fixed_durations(texts)) - OUTSIDE_THE_TABLE == set()


def test_a_fixed_duration_is_found() -> None:
    text = "_WAIT_US = 5_000\nIDLE_S = 1.5\nIDLE_US = IDLE_S * 1_000_000\nMAX_SAMPLES = 3\n"
    assert rules.fixed_durations({"a.py": text}) == ["a.py: _WAIT_US", "a.py: IDLE_S"]


def test_deterministic_code_iterates_over_no_set() -> None:
    assert [str(one) for one in set_iteration.find(rules.deterministic_sources())] == []


BAD = """
class Holder:
    names: set[str]
    def __init__(self):
        self.ids: frozenset[int] = frozenset()
    @property
    def live(self) -> set[int]: ...
def brokers() -> set[int]: ...
def f(given: set[int], holder, table):
    for one in given: ...
    for one in {1, 2}: ...
    [one for one in holder.names]
    list(holder.ids)
    tuple(holder.live - {1})
    [*brokers()]
    mine = set(given) | {3}
    {one: 1 for one in mine}
    ",".join(mine)
    mine.pop()
    for key in table.keys() - mine: ...
    min(mine, key=str)
    list(one for one in mine)
    dict.fromkeys(mine)
    yield from mine
"""
GOOD = """
def f(given: set[int], table):
    for one in sorted(given): ...
    len(given), min(given), any(one > 1 for one in given), 3 in given
    {one + 1 for one in given}
    sorted([*given])
    sorted(one for one in given | {1})
    for key in table.keys(): ...
    mine = sorted(given)
    for one in mine: ...
"""


def test_iteration_over_a_set_is_found() -> None:
    found = [one.line for one in set_iteration.find({"bad.py": BAD})]
    assert found == list(range(10, 16)) + list(range(17, 25))


def test_order_independent_uses_of_a_set_are_allowed() -> None:
    assert set_iteration.find({"good.py": GOOD}) == []


def test_checked_folders_exist() -> None:
    """After a folder is renamed, its rule would otherwise pass without checking anything."""
    assert all((ROOT / "pytest_kcontroller" / name).is_dir() for name in rules.DETERMINISTIC)
    assert all(package.is_dir() for package in PACKAGES)
