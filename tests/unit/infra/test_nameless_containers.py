"""`gc` and `doctor` list a dead container that has lost its name. No engine produces one on demand."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from pytest_kcontroller.infra.docker import leftovers
from pytest_kcontroller.infra.docker.containers import SESSION_LABEL


@pytest.mark.parametrize("names", [[], None])
def test_a_container_without_a_name_goes_by_its_id(monkeypatch, names):
    labels = {SESSION_LABEL: "4711-123456"}
    listed = [
        {"Id": "a" * 64, "Names": ["/named"], "Labels": labels},
        {"Id": "b" * 64, "Names": names, "Labels": labels},
    ]
    client = SimpleNamespace(api=SimpleNamespace(containers=lambda **_: listed))
    monkeypatch.setattr(leftovers, "engine", lambda: nullcontext(client))
    found = [(leftover.name, leftover.id) for leftover in leftovers.leftover_containers()]
    assert found == [("b" * 12, "b" * 64), ("named", "a" * 64)]
