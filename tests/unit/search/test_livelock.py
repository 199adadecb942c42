"""A simulated run whose nodes keep failing stops early, as a violation."""

from pathlib import Path

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.backends import livelock
from pytest_kcontroller.controller.context import Context


@pytest.mark.slow
@pytest.mark.parametrize("keep", [False, True])
def test_endless_failovers_stop_the_run(monkeypatch: pytest.MonkeyPatch, tmp_path: Path, keep: bool) -> None:
    monkeypatch.setattr(Context, "add_topic", None)  # calling it raises TypeError, so every failover fails
    monkeypatch.setattr(livelock, "MAX_INTERNAL_ERRORS", 10)
    spec = search.RunSpec.from_file("builtin:explore", backend="sim", keep=keep, out=tmp_path)
    [summary] = search.run(spec, [1], executor=search.InProcessExecutor())
    assert summary.verdict == "violated"
    assert "no-internal-errors" in summary.violated
    assert summary.details is not None
    assert "livelock: the nodes raised" in summary.details["parts"]["injected"]["detail"]
