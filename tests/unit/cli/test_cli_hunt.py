"""The defaults of `kcontroller hunt`, and its last lines."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from kcontroller_chaos.search import InProcessExecutor
from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.campaigns import executors


@pytest.mark.slow
def test_default_campaign_is_explore(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["hunt", "--max-seconds", "0"]) == 5
    assert capsys.readouterr().out.endswith("more seeds: kcontroller hunt builtin:explore --from-seed 1\n")


def test_more_seeds_stay_on_spark_without_its_settings(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    pytest.importorskip("pyspark")

    @contextmanager
    def without_spark(*_: object, **__: object) -> Iterator[InProcessExecutor]:
        yield InProcessExecutor()

    monkeypatch.setattr(executors, "chosen", without_spark)
    spark = ["--executor", "spark", "--master", "local"]
    assert main(["hunt", "--max-seconds", "0", *spark, "--conf", "spark.password=secret"]) == 5
    assert capsys.readouterr().out.endswith(f" --from-seed 1 {' '.join(spark)}\n")


TYPO = """
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.seams import Mutant

@hookimpl
def kcontroller_mutants():
    return [Mutant("TYPO", "Raises NameError.", "custom", (("controller.isr-without", lambda *_: undefined),))]
"""


@pytest.mark.exhaustive
def test_a_mutant_that_raises_is_found_with_a_warning(tmp_path, capsys, monkeypatch) -> None:
    (tmp_path / "typo_mutant.py").write_text(TYPO)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    options = ["--jobs", "1", "--no-shrink", "--max-runs", "3", "--out", str(tmp_path), "--mutant"]
    assert main(["hunt", "builtin:smoke", *options, "TYPO", "--plugin", "typo_mutant"]) == 1
    assert "not a mistake in the mutant" in capsys.readouterr().out
    assert main(["hunt", "builtin:mutants/KAFKA-3143", *options, "KAFKA-3143"]) == 1
    assert "not a mistake in the mutant" not in capsys.readouterr().out
