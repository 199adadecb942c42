"""`[vary]`: each seed merges one option of each group into the campaign."""

import json
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.campaign.toml_writer import campaign_text
from kcontroller_chaos.search.compared_variants import variant_spec
from kcontroller_chaos.search.in_process import InProcessExecutor
from kcontroller_chaos.search.replaying import StoredRun
from kcontroller_chaos.search.spec import RunSpec
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError

BASE = """\
[campaign]
name = "varied"
duration_s = 3
[cluster]
nodes = 3
session_timeout_ms = 1000
[[topics]]
name = "orders"
partitions = 2
replication_factor = 3
[generator]
faults = ["kill"]
every_s = [0.5, 1]
heal_before_end_s = 1
"""
VARIED = f"""{BASE}\
[vary.size.three]
weight = 3
[vary.size.two]
cluster.nodes = [4, 9]
topics = [{{ name = "orders", replication_factor = 2 }}, {{ name = "more" }}]
generator = {{ faults = ["pause"], every_s = [0.6, 0.9] }}
[vary.unclean]
off = {{}}
on = {{ cluster.config."unclean.leader.election.enable" = true }}
"""
SPEC = RunSpec(campaign=VARIED, backend="sim")
VARIATIONS = SPEC.load_campaign().variations
TWO, THREE = (
    replace(
        SPEC, seed=next(seed for seed in range(1, 99) if VARIATIONS.choices(seed) == {"size": size, "unclean": "on"})
    )
    for size in ("two", "three")
)


def test_choices_never_change_because_stored_runs_replay_by_them() -> None:
    assert [seed for seed in range(1, 31) if VARIATIONS.choices(seed)["size"] == "two"] == [
        1,
        5,
        6,
        9,
        16,
        17,
        18,
        23,
        24,
        26,
    ]


def test_groups_are_independent_and_options_are_weighted() -> None:
    counts = Counter(tuple(VARIATIONS.choices(seed).values()) for seed in range(4000))
    expected = {("three", "off"): 1500, ("three", "on"): 1500, ("two", "off"): 500, ("two", "on"): 500}
    assert dict(counts) == pytest.approx(expected, rel=0.15)


def test_an_option_merges_tables_extends_lists_and_replaces_numbers() -> None:
    campaign = TWO.load_campaign()
    assert (campaign.cluster.ids, campaign.cluster.session_timeout_ms) == ((4, 9), 1000)
    assert [(one.name, one.partitions, one.replication_factor) for one in campaign.topics] == [
        ("orders", 2, 2),
        ("more", 1, 1),
    ]
    assert campaign.generator is not None
    assert (campaign.generator.faults, campaign.generator.every_s) == (("kill", "pause"), (0.6, 0.9))
    assert campaign.for_seed(THREE.seed) == THREE.load_campaign()


def test_noop_fault_accepts_a_fault_that_only_other_seeds_have() -> None:
    replace(THREE, noop_fault="pause").check()


@pytest.mark.slow
def test_a_stored_run_records_its_options_and_replays_with_them(tmp_path: Path) -> None:
    executor = InProcessExecutor()
    (kept,) = executor.run([replace(TWO, out=tmp_path)])
    assert kept.directory is not None and kept.details is not None
    assert json.loads((kept.directory / "run.json").read_text())["campaign"]["choices"] == {
        "size": "two",
        "unclean": "on",
    }
    assert {fault["node"] for fault in kept.details["faults"]} - {None} <= {4, 9}
    stored = StoredRun.load(kept.directory, out=tmp_path)
    _, in_memory = executor.run([replace(THREE, keep=False), replace(TWO, keep=False)])
    (replayed,) = executor.run([stored.spec])
    for run in (in_memory, replayed):
        assert stored.reproduced_by(run) and not stored.first_difference(run)


def test_a_shrunk_campaign_has_its_options_for_every_seed() -> None:
    campaign = TWO.load_campaign()
    text = campaign_text(campaign, build_schedule(campaign, TWO.seed).actions, THREE.seed, "shrunk")
    shrunk = replace(THREE, campaign=text).load_campaign()
    assert (shrunk.cluster, shrunk.topics, shrunk.choices) == (campaign.cluster, campaign.topics, {})


def test_a_compared_setting_overrides_the_options() -> None:
    variant = variant_spec(TWO, TWO.load_campaign(), {"config.unclean.leader.election.enable": False}, "variant A")
    assert variant.load_campaign().cluster.config == {"unclean.leader.election.enable": False}
    assert [replace(variant, seed=spec.seed).load_campaign().cluster.nodes for spec in (TWO, THREE)] == [2, 3]


def test_plan_shows_the_options(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "varied.toml").write_text(VARIED)
    assert main(["campaign", "plan", str(tmp_path / "varied.toml"), "--seed", str(TWO.seed)]) == 0
    assert "on 2 nodes\n  this seed's options: size=two, unclean=on\n" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lines", "message"),
    [
        ("[vary.size]", ":15: `vary.size`: this group has no options"),
        ("[vary.size]\none = 1", ":16: `vary.size.one`: this option is not a table"),
        ("[vary.size.one]\nweight = 0", ":16: `vary.size.one`: 0 is less than 1"),
        ("[vary.size.one]\nclusters.nodes = 1", "an option cannot set `clusters`"),
        ('[vary.size.one]\ncampaign.name = "x"', "an option cannot set `campaign.name`"),
        ("[vary.size.one]\ncluster.kafka_compat = []", "an option cannot set `cluster.kafka_compat`"),
        ("[vary.size.one]\ncluster.nodes = 1", ":15: `vary.size.one`: `topics.replication_factor`: 3 replicas do not"),
        ("[vary.size.one]\nweight = 2\ncluster.node = 3", ":17: `vary.size.one.cluster.node`: unknown key"),
        ("[vary.size.one]\nweight = 2\ncluster = { nodes = 0 }", ":17: `vary.size.one.cluster.nodes`: "),
        (
            "[vary.size.a]\n[vary.size.b.cluster]\nsession_timeout_ms = 900\nnodes = 0",
            ":18: `vary.size.b.cluster.nodes`",
        ),
        ("[vary.size.a]\n[vary.size.b.cluster]\nnodes = 1", ":16: `vary.size.b`: `topics.replication_factor`"),
        ("[vary.size]\na = {}\nb.cluster.nodes = 0", ":17: `vary.size.b.cluster.nodes`: "),
        (
            '[[vary.t.a.topics]]\nname = "x"\npartitions = 1\n[[vary.t.a.topics]]\nname = "orders"\npartitions = 0',
            ":20: `vary.t.a.topics.partitions`: ",
        ),
        (
            '[[vary.f.a.faults]]\nkind = "kill"\nat_s = 1\n[[vary.f.a.faults]]\nkind = "kil"',
            ":19: `vary.f.a.faults.kind`",
        ),
        (
            "[vary.size.a]\nweight = 1\nnodes = 5",
            ":17: `vary.size.a`: an option cannot set `nodes`\n  -> write cluster.nodes",
        ),
        (
            "[vary.size]\ncluster.nodes = 5",
            "the option's name is missing\n  -> write [vary.size.OPTION], and cluster.nodes",
        ),
        (
            '[vary.t.a]\n[vary.t.a.topics]\nname = "x"',
            ":16: `vary.t.a`: `topics` is not an array of tables\n  -> write [[vary.t.a",
        ),
        ("[vary.t.a]\ntopics = [1]", "`vary.t.a`: `topics`: "),
        ("[vary.t.a]\ncluster = []", "`vary.t.a`: `cluster`: "),
        (
            '[vary.ids.high]\ncluster.nodes = [5, 6, 7]\n[vary.racks.a]\ncluster.racks = { 0 = "a", 1 = "a", 2 = "a" }',
            "`vary`: seed 1 combines ids=high, racks=a: `cluster.racks`",
        ),
    ],
)
def test_an_invalid_option_is_reported(lines: str, message: str) -> None:
    with pytest.raises(UsageError) as raised:
        RunSpec(campaign=f"{BASE}{lines}\n").load_campaign()
    assert message in str(raised.value)


def test_only_with_limits_an_option_to_the_seeds_of_another() -> None:
    text = f'{VARIED}[vary.extra.on]\nonly_with = "size.two"\n'
    variations = RunSpec(campaign=text).load_campaign().variations
    choices = [variations.choices(seed) for seed in range(40)]
    assert {(one["size"], one.get("extra")) for one in choices} == {("two", "on"), ("three", None)}
    with pytest.raises(UsageError, match="is not an option of an earlier group"):
        RunSpec(campaign=text.replace('"size.two"', '"extra.on"')).load_campaign()
