"""The bound and the settings that a run records for its checks (docs/4-internals/deadlines.md, The bound)."""

import pytest

from kcontroller_chaos.analysis.health.timing import record_timing
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.cluster.program.definition import Program
from pytest_kcontroller.model.history import RunConfig

CONFIG = {"delete.topic.enable": False}


@pytest.fixture(autouse=True)
def slow_host(monkeypatch):
    monkeypatch.setenv("KC_TIMEOUT_SCALE", "2")


def recorded(*, simulated, **settings):
    events = []
    record_timing(ClusterSettings(**settings), events.append, simulated=simulated)
    return events


@pytest.mark.parametrize(("simulated", "bound_us"), [(True, 500_000), (False, 10_000_000)])
def test_only_a_real_run_adds_the_session_timeout_and_scales_its_bound(simulated, bound_us):
    (timing,) = recorded(simulated=simulated, timed_invariants=True, session_timeout_ms=3000)
    assert timing.bound_us == bound_us


@pytest.mark.parametrize(
    ("simulated", "config", "events"),
    [(True, {}, []), (True, CONFIG, [RunConfig(config=CONFIG, scale=1)]), (False, {}, [RunConfig(config={}, scale=2)])],
)
def test_without_timed_invariants_only_what_differs_from_the_defaults_is_recorded(simulated, config, events):
    assert recorded(simulated=simulated, timed_invariants=False, config=config) == events


def test_a_users_program_gets_no_bound():
    assert recorded(simulated=False, program=Program(command=("serve",))) == []
