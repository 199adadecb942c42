"""The README's comparison with Kafka has the figures of the tests."""

import re

from kcontroller_chaos.conformance.recordings import builtin_recordings
from kcontroller_chaos.mutants import kcontroller_mutants
from tests.docs.pages import ROOT
from tests.fidelity.evaluation import why_not_run
from tests.fidelity.vectors import shared


def text_of(page: str) -> str:
    """Returns a page as one line."""
    return " ".join((ROOT / page).read_text("utf-8").split())


def test_the_counts_of_recordings_and_vectors() -> None:
    vectors = [vector for vector in shared() if why_not_run(vector) is None]
    assert f"[{len(builtin_recordings())} recordings]" in text_of("README.md")
    assert f"[{len(vectors):,} test vectors]" in text_of("README.md")


def test_the_count_of_kafkas_own_tests() -> None:
    """Each adapted test starts its docstring with the name of the original."""
    originals = set()
    for file in (ROOT / "tests/fidelity/upstream").glob("test_*.py"):
        originals.update(re.findall(r'"""(\w+Test\.test\w+)', file.read_text("utf-8")))
    assert f"[{len(originals)} of Kafka's own integration tests]" in text_of("README.md")


def test_the_count_of_reintroduced_bugs() -> None:
    """Several mutants can share a bug, such as KAFKA-7235 and KAFKA-7235-broker."""
    names = " ".join(mutant.name for mutant in kcontroller_mutants())
    bugs = set(re.findall(r"KAFKA-\d+", names))
    assert f"reintroduce {len(bugs)} bugs" in text_of("README.md")
