"""`[generator]` is a pure function of the seed and respects its limits."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise
from pathlib import Path

import pytest

from kcontroller_chaos.admin import GENERATED
from kcontroller_chaos.backends import simulated
from kcontroller_chaos.campaign.actions import ADMIN, Action
from kcontroller_chaos.campaign.file import Campaign, load_campaign
from kcontroller_chaos.campaign.generator import PROVOKED_S
from kcontroller_chaos.campaign.schedule import Schedule, build_schedule
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.placement import DATA_POINTS, POINTS
from kcontroller_chaos.runner.run import Options, check
from pytest_kcontroller.errors import NotOnThisBackend, UsageError

EXPLORE = Path(__file__).parents[3] / "chaos" / "campaigns" / "explore.toml"
SEEDS = range(1, 51)
HEAD = '[campaign]\nname = "x"\nduration_s = 20\n'
TOPIC = '[[topics]]\nname = "t"\n'


@pytest.fixture(scope="module")
def explore() -> Campaign:
    """The file without its `[vary]`, so that every seed has the same generator. test_episodes.py covers the rest."""
    campaign = load_campaign(EXPLORE)
    return replace(campaign, build=None, generator=replace(campaign.generator, episodes=0, quiet_s=0))


def generated(campaign: Campaign) -> Iterator[Action]:
    for seed in SEEDS:
        yield from build_schedule(campaign, seed).actions


def loaded(tmp_path: Path, text: str) -> Campaign:
    (tmp_path / "campaign.toml").write_text(text)
    return load_campaign(tmp_path / "campaign.toml")


def test_schedule_depends_only_on_the_seed_and_round_trips(explore: Campaign, tmp_path: Path) -> None:
    assert build_schedule(explore, 7) == build_schedule(explore, 7)
    assert len({repr(build_schedule(explore, seed).actions) for seed in (1, 2, 3)}) == 3
    build_schedule(explore, 7).save(tmp_path / "s")
    assert Schedule.load(tmp_path / "s", explore) == build_schedule(explore, 7)


@pytest.mark.parametrize(
    ("fault_id", "section"),
    [
        ("drawn-0", '[generator]\nfaults = ["kill"]\n'),
        ("admin-0", '[[workload]]\nkind = "admin"\naction = "create_topic"\nat_s = 1\ntopic = "t"\n'),
    ],
)
def test_rejects_reserved_fault_ids(tmp_path: Path, fault_id: str, section: str) -> None:
    fault = f'[[faults]]\nkind = "kill"\nat_s = 1\nid = "{fault_id}"\n'
    with pytest.raises(
        UsageError, match=rf"campaign.toml:7: `faults.id`: the id '{fault_id}' is reserved for the actions of "
    ):
        loaded(tmp_path, HEAD + fault + section)
    assert loaded(tmp_path, HEAD + fault).faults[0].id == fault_id, "as shrinking writes it"


def with_mode(name: str) -> str:
    """A kind named without a mode gets its default mode."""
    modes = () if ":" in name else load_catalogue().kind(name).modes
    return f"{name}:{modes[0]}" if modes else name


@pytest.mark.slow
def test_every_listed_fault_action_and_target_is_generated(explore: Campaign) -> None:
    actions = list(generated(explore))
    assert explore.generator is not None
    names = {action.kind if action.mode is None else f"{action.kind}:{action.mode}" for action in actions}
    assert names == {*map(with_mode, explore.generator.faults), *explore.generator.admin}
    triggers = {(action.when or "").partition(":")[0] for action in actions}
    assert triggers == {"", "recovering", *POINTS} - {*DATA_POINTS}, "those need records"
    targets = {str(action.target).partition(":")[0] for action in actions if action.what != ADMIN}
    assert targets == {"any", "controller", "leader-of", "node", "others", "random", "same"}


def test_depose_only_targets_the_controller(explore: Campaign) -> None:
    deposes = [action for action in generated(explore) if action.kind == "depose"]
    assert {action.target for action in deposes if not str(action.when).startswith("failover:")} == {"controller"}


def test_faults_end_before_heal_before_end_s(explore: Campaign) -> None:
    spec = explore.generator
    assert spec is not None
    limit_us = (explore.duration_s - spec.heal_before_end_s) * 1e6
    for action in generated(explore):
        assert (action.at_us or 0) + (action.within_us or 0) + (action.duration_us or 0) <= limit_us
        assert action.what == ADMIN or action.if_possible


def test_respects_max_concurrent_plus_one_provoking_fault(explore: Campaign) -> None:
    explore = without_follow_ups(explore)
    spec = explore.generator
    assert spec is not None
    for seed in SEEDS:
        spans = [
            (a.at_us or 0, (a.at_us or 0) + (a.within_us or 0) + (a.duration_us or 0))
            for a in build_schedule(explore, seed).actions
            if a.what != ADMIN and not down(a)
        ]
        for begin, _ in spans:
            assert sum(1 for other, end in spans if other <= begin < end) <= spec.max_concurrent + 1


def without_follow_ups(campaign: Campaign) -> Campaign:
    assert campaign.generator is not None
    return replace(campaign, generator=replace(campaign.generator, follow_ups=0))


def down(action: Action) -> bool:
    """Returns whether the action keeps a node down for the whole run."""
    return str(action.target).startswith("node:")


def test_next_action_follows_a_crash_point_immediately(explore: Campaign) -> None:
    explore = without_follow_ups(explore)
    for seed in SEEDS:
        actions = [action for action in build_schedule(explore, seed).actions if not down(action)]
        for one, other in pairwise(actions):
            if one.when is not None:
                assert other.when is None
                assert int(PROVOKED_S[0] * 1e6) <= (other.at_us or 0) - (one.at_us or 0) <= int(PROVOKED_S[1] * 1e6)


@pytest.mark.slow
def test_swarm_gives_each_seed_a_subset(explore: Campaign) -> None:
    """Each seed uses some of the faults, and half of the seeds keep nodes down throughout."""
    spec = explore.generator
    assert spec is not None
    in_use, downs = [], []
    for seed in SEEDS:
        actions = build_schedule(explore, seed).actions
        downs.append(sum(map(down, actions)))
        in_use.append({(a.kind, a.mode) for a in actions if a.what != ADMIN and not down(a)})
    assert max(map(len, in_use)) <= len(spec.faults) // 2
    assert len({tuple(sorted(map(str, used))) for used in in_use}) > len(SEEDS) // 2
    assert len(SEEDS) / 4 < sum(1 for number in downs if number) < len(SEEDS) * 3 / 4
    assert max(downs) == explore.cluster.nodes - 1
    only = {
        name: replace(explore, generator=replace(spec, faults=(name, "pause"))) for name in ("kill", "graceful_stop")
    }
    assert {name: any(map(down, generated(campaign))) for name, campaign in only.items()} == {
        "kill": True,
        "graceful_stop": False,
    }
    no_swarm = replace(explore, generator=replace(spec, swarm=False))
    assert not any(down(action) for action in generated(no_swarm))
    assert (
        max(len({(a.kind, a.mode) for a in build_schedule(no_swarm, seed).actions}) for seed in SEEDS)
        > len(spec.faults) // 2 + 1
    )


@pytest.mark.parametrize("faults", ['["pause"]', '["pause", "pause"]'])
def test_swarm_with_one_fault_uses_it(tmp_path: Path, faults: str) -> None:
    campaign = loaded(tmp_path, HEAD + TOPIC + f"[generator]\nswarm = true\nfaults = {faults}\n")
    assert {action.kind for action in generated(campaign)} == {"pause"}


def test_adding_a_scheduled_fault_keeps_the_generated_ones(tmp_path: Path) -> None:
    text = HEAD + TOPIC + '[generator]\nfaults = ["kill", "pause"]\n'
    alone = build_schedule(loaded(tmp_path, text), 3).actions
    both = build_schedule(loaded(tmp_path, text + '[[faults]]\nkind = "depose"\nat_s = 1\n'), 3).actions
    assert set(map(repr, alone)) < set(map(repr, both))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lines", "message"),
    [
        ("faults = []", "`generator.faults`: `faults` is empty"),
        ('faults = ["kil"]', "did you mean `kill`"),
        ('faults = ["kill:hard"]', "'kill:hard' is not known"),
        ('faults = ["kill"]\nevery_s = [3, 1]', "<= min <= max"),
        ('faults = ["kill"]\nlasting_s = 3', "3 is not [min, max]"),
        ('faults = ["kill"]\ncrash_points = 2', "2 is more than 1"),
        ('faults = ["kill"]\nheal_before_end_s = 30', "no fault can be healed 30 s before the end"),
        ('faults = ["kill"]\ntargets = ["leader"]', "the target `leader` needs a partition"),
        ("every_s = [1, 2]", "the key `faults` is missing"),
    ],
)
def test_invalid_generator_reports_line_and_key(tmp_path: Path, lines: str, message: str) -> None:
    with pytest.raises(UsageError) as raised:
        loaded(tmp_path, f"{HEAD}[generator]\n{lines}\n")
    assert message in str(raised.value)
    assert "campaign.toml:" in str(raised.value)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lines", "message"),
    [
        ('when = "write:0"', "unknown trigger 'write:0'"),
        ('when = "write:x"', "did you mean `write:N`?"),
        ('when = "write:²"', "unknown trigger 'write:²'"),
        (f'when = "write:{"9" * 5000}"', "unknown trigger"),
        (f'at_s = 1\ntarget = "node:{"9" * 5000}"', "unknown target"),
        (f'at_s = 1\ntarget = "leader-of:orders-{"9" * 5000}"', "unknown target"),
        ('when = "write:1"\ntarget = "others"', "use `any`"),
        ('when = "write:1"\nafter_ms = 5', "`after_ms` cannot be used with a crash point"),
        ("at_s = 1\nstill_ms = 5", "`still_ms` needs a crash point"),
        ('when = "epoch.changed"\nat_s = 1', "has both `at_s` and `when`"),
        ('at_s = 1\ntarget = "any"', "`any` needs a crash point"),
        ('at_s = 1\nuntil = "write:1"', "unknown trigger"),
    ],
)
def test_invalid_crash_point_is_rejected(tmp_path: Path, lines: str, message: str) -> None:
    with pytest.raises(UsageError) as raised:
        loaded(tmp_path, f'{HEAD}[[faults]]\nkind = "kill"\n{lines}\n')
    assert message in str(raised.value)


@pytest.mark.parametrize("when", ["write:2", "written:1", "request:7"])
def test_crash_points_need_the_simulator(tmp_path: Path, when: str) -> None:
    campaign = loaded(tmp_path, f'{HEAD}[[faults]]\nkind = "kill"\nwhen = "{when}"\n')
    with pytest.raises(NotOnThisBackend, match="backend 'process' does not support crash points"):
        check(campaign, Options(backend="process"))
    check(campaign, Options(backend="sim"))


def test_noop_fault_accepts_generated_kinds(explore: Campaign) -> None:
    check(explore, Options(backend="sim", noop_fault="partition:inbound"))
    with pytest.raises(UsageError, match="has no fault"):
        check(explore, Options(backend="sim", noop_fault="partition:nowhere"))


@pytest.mark.slow
def test_explore_draws_every_fault_and_mode_of_the_simulator_and_every_admin_action() -> None:
    campaign, catalogue = load_campaign(EXPLORE), load_catalogue(installed=False)
    classes = (fault for kind in catalogue.kinds.values() for fault in kind.classes)
    supported = {(fault.kind, fault.mode) for fault in classes if not set(fault.needs) & set(simulated().lacks)}
    for kind in ("bandwidth", "latency", "partition", "reset"):
        supported.remove((kind, "client"))  # it tests clients, and a hunt looks for bugs in the nodes
    supported.remove(("produce_error", None))
    actions = [action for seed in range(1, 301) for action in build_schedule(campaign, seed).actions]
    drawn = {(action.kind, action.mode) for action in actions}
    assert drawn == supported | {(kind, None) for kind in GENERATED}, "list it in chaos/campaigns/explore.toml"
    assert not any(one.faults for one in (campaign, *campaign.alternatives)), "it names no bug and reacts to no event"


def test_everything_toml_has_every_fault_kind_of_the_simulator() -> None:
    everything = load_campaign(EXPLORE.with_name("everything.toml"))
    assert everything.generator is not None
    named = {name.partition(":")[0] for name in everything.generator.faults}
    kinds = load_catalogue(installed=False).kinds.values()
    supported = {kind.name for kind in kinds if not set(kind.classes[0].needs) & set(simulated().lacks)}
    assert named == supported - {"produce_error"}, "`faults` in chaos/campaigns/everything.toml"
