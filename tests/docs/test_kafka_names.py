"""The reference's table leads from Kafka's names to files that mention them, and to tests that exist."""

import json
import re

import pytest
from pages import ROOT

TABLE = (ROOT / "docs/3-reference/kafka-names.md").read_text(encoding="utf-8")
ROWS = [line.strip("| ").split(" | ") for line in TABLE.splitlines() if line.startswith("| ")][1:]
SOURCE_ROOTS = ("pytest_kcontroller/controller", "pytest_kcontroller", "plugins/kcontroller_plugins")


def quoted(cell):
    return re.findall(r"`([^`]+)`", cell)


@pytest.mark.parametrize(("names", "places"), ROWS, ids=[quoted(places)[0] for _, places in ROWS])
def test_a_search_for_kafkas_name_finds_the_file(names, places):
    candidates = [ROOT / root / quoted(places)[0] for root in SOURCE_ROOTS]
    (file,) = [path for path in candidates if path.exists()]
    words = re.findall(r"\w+", file.read_text(encoding="utf-8"))
    assert [name for name in quoted(names) if name not in words] == []


def test_each_row_names_exactly_one_test():
    tests = []
    for file in (ROOT / "tests").rglob("test_*.py"):
        tests += re.findall(r"(?m)^(?:async )?def (test_\w+)", file.read_text(encoding="utf-8"))
    operations = json.loads((ROOT / "tests/data/vectors.json").read_text(encoding="utf-8"))
    del operations["_meta"]
    for vectors in operations.values():
        tests += [f"test_vector[{vector['id']}]" for vector in vectors]
    named = [quoted(places)[1] for _, places in ROWS]
    assert named
    assert [name for name in named if tests.count(name) != 1] == []
