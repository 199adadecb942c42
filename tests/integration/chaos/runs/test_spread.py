"""Each seed delays the whole schedule by its share of `spread_s`, which keeps the file's order and overlaps."""

import sys
import tomllib
from dataclasses import replace
from itertools import pairwise

import pytest

from kcontroller_chaos.campaign.schedule import build_schedule, run_duration_s
from kcontroller_chaos.campaign.toml_writer import campaign_text
from kcontroller_chaos.search import InProcessExecutor, RunSpec, StoredRun, regression, shrink
from pytest_kcontroller.errors import UsageError

pytestmark = pytest.mark.simulated

CAMPAIGN = """
campaign = { name = "spread", duration_s = 12 }
cluster = { session_timeout_ms = 1000 }

[[faults]]
id = "first"
kind = "pause"
target = "node:1"
at_s = 1
spread_s = 10
duration_s = 2
"""
LATER = """
[[faults]]
id = "during"
kind = "pause"
target = "node:2"
at_s = 2
duration_s = 0.5

[[faults]]
id = "conflicting"
kind = "pause"
target = "node:1"
at_s = 4
duration_s = 0.5
"""
GATE = """
campaign = { name = "gate", duration_s = 40 }
cluster = { session_timeout_ms = 1000 }
thresholds = { max_longest_outage_s = 4 }
topics = [{ name = "orders", replicas = [[0, 1, 2]], config = { "min.insync.replicas" = 2 } }]
workload = [{ kind = "produce", idempotent = true, rate = 2, ready_s = 30 }]
"""
"""Two brokers that are dead at once stop all writes. One does not."""
REJECTS_WRITES = 'kind = "admin", action = "set_config", topic = "orders", setting = "max.message.bytes", value = "1"'
HOLD = '[[faults]]\nkind = "hold"\ntarget = "controller"\n'
PLUGIN = """
from dataclasses import dataclass

from kcontroller_chaos.faults import Fault, parameter
from pytest_kcontroller.hookspecs import hookimpl


@dataclass(frozen=True, kw_only=True)
class Ripple(Fault):
    "Spreads."

    kind = "ripple"
    spread_s: str = parameter("near", "how far")

    def declared_effects(self):
        return []

    async def inject(self, on):
        pass

    async def observe(self, on):
        return {}


@hookimpl
def kcontroller_faults():
    return [Ripple]
"""


def load(text, **options):
    return RunSpec(campaign=text, backend="sim", **options).load_campaign()


def delay_s(text, seed):
    return build_schedule(load(text), seed).delay_s


def kill(node, keys, duration_s=6):
    return f'[[faults]]\nkind = "kill"\ntarget = "node:{node}"\nduration_s = {duration_s}\n{keys}\n'


def admin(at_s, topic="late"):
    return f'[[workload]]\nkind = "admin"\naction = "create_topic"\ntopic = "{topic}"\nat_s = {at_s}\n'


def verdicts(text, seeds, out):
    specs = [RunSpec(campaign=text, seed=seed, backend="sim", out=out) for seed in seeds]
    return {run.verdict for run in InProcessExecutor().run(specs)}


def run(text, seed, out):
    (summary,) = InProcessExecutor().run([RunSpec(campaign=text, seed=seed, backend="sim", out=out)])
    return summary


def starts_s(summary):
    return {fault["id"]: fault["applied_us"] / 1e6 for fault in summary.details["faults"]}


@pytest.mark.parametrize("first", [0, 1, 151_500_228, 2**63 - 10])
def test_any_five_seeds_cover_the_range(first):
    delays_s = sorted(delay_s(CAMPAIGN, seed) for seed in range(first, first + 5))
    gaps_s = [later - earlier for earlier, later in pairwise([*delays_s, delays_s[0] + 10])]
    assert 0 <= delays_s[0] < delays_s[-1] < 10
    assert max(gaps_s) < 2.4


@pytest.mark.parametrize(
    ("text", "expected_s"),
    [
        pytest.param(CAMPAIGN, 6.18, id="stated"),
        pytest.param(CAMPAIGN + kill(2, 'when = "healed:first"\nspread_s = 100'), 61.803, id="the largest counts"),
        pytest.param(CAMPAIGN.replace("spread_s = 10", ""), 0, id="no gate"),
        pytest.param(GATE + kill(0, "at_s = 1"), 9.27, id="gate"),
        pytest.param(GATE + kill(0, "at_s = 1") + kill(1, "at_s = 9\nspread_s = 0"), 0, id="turned off"),
        pytest.param(GATE + '[generator]\nfaults = ["kill"]', 0, id="gate without listed faults"),
        pytest.param(CAMPAIGN.replace("duration_s = 12", "duration_s = 12, delay_s = 2"), 2, id="fixed"),
    ],
)
def test_the_delay_of_seed_1(text, expected_s):
    assert delay_s(text, 1) == expected_s


def test_only_a_gate_runs_five_seeds_by_default():
    texts = (GATE, GATE.replace("duration_s = 40", 'duration_s = 40, seeds = "7"'), CAMPAIGN)
    assert [list(load(text).seeds) for text in texts] == [[1, 2, 3, 4, 5], [7], [1]]


def test_listed_triggered_and_generated_faults_move_together(tmp_path):
    text = CAMPAIGN + LATER + kill(0, 'when = "healed:conflicting"', 1) + '[generator]\nfaults = ["latency"]\n'
    moved = starts_s(run(text, 1, tmp_path))
    unmoved = starts_s(run(text.replace("spread_s = 10", ""), 1, tmp_path))
    assert len(moved) > 4
    assert moved == pytest.approx({name: start_s + 6.18 for name, start_s in unmoved.items()}, abs=0.3)


def test_a_planned_overlap_happens_in_every_seed(tmp_path):
    assert verdicts(GATE + kill(0, "at_s = 1") + kill(1, "at_s = 2"), range(1, 4), tmp_path) == {"violated"}


def test_clients_see_the_effect_of_an_admin_action_that_moves_past_the_duration(tmp_path):
    gate = GATE.replace("workload = [", f"workload = [{{ {REJECTS_WRITES}, at_s = 33 }}, ")
    assert verdicts(gate + kill(2, "at_s = 1", duration_s=2), [1], tmp_path) == {"violated"}


def test_a_hold_keeps_its_admin_action(tmp_path):
    assert verdicts(CAMPAIGN + HOLD + "at_s = 0.5\nduration_s = 2\n" + admin(1.5), [1], tmp_path) == {"held"}


def test_a_trigger_does_not_time_out_before_its_admin_action(tmp_path):
    triggered = kill(2, 'when = "znode.created:/brokers/topics/late"', duration_s=2)
    assert verdicts(CAMPAIGN + triggered + admin(11), [1], tmp_path) == {"held"}


def test_a_replay_keeps_the_moment(tmp_path):
    first = run(CAMPAIGN + LATER, 1, tmp_path)
    (replay,) = InProcessExecutor().run([StoredRun.load(first.directory, out=tmp_path).spec])
    assert first.verdict == "held"
    assert replay.details["faults"] == first.details["faults"]


@pytest.mark.exhaustive
def test_a_shrunk_gate_and_its_test_keep_the_moment_and_the_timeouts(tmp_path):
    gate = GATE.replace("cluster = { session_timeout_ms = 1000 }", "")
    found = run(gate + '[[faults]]\nkind = "pause"\ntarget = "node:0"\nat_s = 1\nduration_s = 35', 1, tmp_path)

    shrunk = shrink(found.directory, out=tmp_path, executor=InProcessExecutor())

    assert delay_s(shrunk.exported.campaign, 2) == 9.27
    for spec in (shrunk.exported, regression.spec_in(shrunk.test)):
        (again,) = InProcessExecutor().run([replace(spec, out=tmp_path)])
        assert starts_s(again) == pytest.approx(starts_s(found), abs=0.4)
        assert again.details["figures"]["longest_outage_s"] == pytest.approx(30, abs=1)


def test_a_schedule_of_1_3_0_keeps_its_moved_times_and_its_longer_run():
    campaign = load(CAMPAIGN + LATER)
    moved = [replace(action, at_us=action.at_us + 9_000_000) for action in build_schedule(campaign, 1).actions]

    shrunk = tomllib.loads(campaign_text(campaign, moved, 1, "shrunk"))

    assert shrunk["campaign"]["duration_s"] == run_duration_s(campaign, moved) == pytest.approx(21, abs=0.2)
    assert [fault["at_s"] for fault in shrunk["faults"]] == pytest.approx([10, 11, 13], abs=0.2)


def test_a_negative_spread_is_rejected():
    with pytest.raises(UsageError, match="spread_s"):
        load(CAMPAIGN.replace("spread_s = 10", "spread_s = -1"))


def test_a_plugins_own_key_keeps_its_meaning(tmp_path, monkeypatch, request):
    (tmp_path / "ripples.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(tmp_path)
    request.addfinalizer(lambda: sys.modules.pop("ripples", None))

    campaign = load(
        CAMPAIGN.replace("pause", "ripple").replace("spread_s = 10", 'spread_s = "far"'), plugins=("ripples",)
    )

    schedule = build_schedule(campaign, 1)
    (action,) = schedule.actions
    assert action.parameters == {"spread_s": "far"}
    assert schedule.delay_s == 0
