"""The invariants about partition leaders hold for the real broker, and report bugs that are planted in it."""

from pathlib import Path

import pytest

from kcontroller_chaos import search
from kcontroller_chaos.audit.leader.report import ERRORS, IN_TIME, ISR, RESPONSES
from pytest_kcontroller.broker.replication import leader, manager, purgatory
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.simulated

CAMPAIGN = """
campaign = { name = "leaders", duration_s = 9 }
topics = [{ name = "orders", replicas = [[1, 2, 0]] }]
workload = [{ kind = "produce", rate = 4, timeout_s = 3 }, { kind = "consume", rate = 2 }]
faults = [
    { kind = "partition", mode = "data", target = "node:2", at_s = 1, duration_s = 4.5 },
    { kind = "pause", target = "node:1", at_s = 7, duration_s = 0.8 },
]

[cluster]
nodes = 3
config = { "replica.lag.time.max.ms" = 1000, "replica.fetch.backoff.ms" = 100 }
"""


def verdicts(tmp_path: Path) -> dict[str, str]:
    (file := tmp_path / "leaders.toml").write_text(CAMPAIGN)
    spec = search.RunSpec.from_file(file, backend="sim", keep=False)
    (run,) = search.run(spec, [1], executor=search.InProcessExecutor())
    return {entry["name"]: entry["verdict"] for entry in run.invariants}


def test_a_correct_leader_holds_although_a_pause_delays_its_responses(tmp_path: Path) -> None:
    found = verdicts(tmp_path)
    assert [found[name] for name in (RESPONSES, ISR, IN_TIME)] == ["held"] * 3
    assert found[ERRORS] != "violated"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("owner", "name", "replacement", "invariant"),
    [
        (purgatory.Purgatory, "wake", lambda *_: None, IN_TIME),
        exhaustive(leader.Leader, "shrunk_isr", lambda *_: None, IN_TIME),
        (leader.Leader, "expanded_isr", lambda *_: None, IN_TIME),
        exhaustive(leader.Leader, "shrunk_isr", lambda self, _: (1,) if len(self.replica.isr) > 1 else None, ISR),
        (leader.Follower, "on_fetch", lambda self, _, end, __: setattr(self, "end_offset", end), RESPONSES),
        exhaustive(manager.ReplicaManager, "_advance_high_watermark", lambda *_: None, RESPONSES),
        (manager, "check_follower_epoch", lambda *_: manager.ErrorCode.FENCED_LEADER_EPOCH, ERRORS),
    ],
    ids=["no-wake-up", "no-shrink", "no-expansion", "eager-shrink", "early-commit", "no-commit", "wrong-fence"],
)
def test_a_planted_bug_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, owner: object, name: str, replacement: object, invariant: str
) -> None:
    monkeypatch.setattr(owner, name, replacement)
    assert verdicts(tmp_path)[invariant] == "violated"
