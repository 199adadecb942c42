"""The defaults of `kcontroller hunt`, and its command for more seeds."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from kcontroller_chaos.search import InProcessExecutor
from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.campaigns import executors


def test_default_campaign_is_explore(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["hunt", "--max-seconds", "0"]) == 5
    assert capsys.readouterr().out.endswith("more seeds: kcontroller hunt builtin:explore --from-seed 1\n")


def test_more_seeds_stay_on_spark_without_its_settings(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    pytest.importorskip("pyspark")

    @contextmanager
    def without_spark(*_: object) -> Iterator[InProcessExecutor]:
        yield InProcessExecutor()

    monkeypatch.setattr(executors, "chosen", without_spark)
    spark = ["--executor", "spark", "--master", "local"]
    assert main(["hunt", "--max-seconds", "0", *spark, "--conf", "spark.password=secret"]) == 5
    assert capsys.readouterr().out.endswith(f" --from-seed 1 {' '.join(spark)}\n")
