"""An entry of a campaign file that no seed could run or measure gets a note, or an error if it lacks its client."""

import json
import re
from pathlib import Path

import pytest

from kcontroller_chaos.admin import ACTIONS, GENERATED
from kcontroller_chaos.campaign import keys
from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.limits import LIMITS
from kcontroller_chaos.search import InProcessExecutor, RunSpec, compare
from kcontroller_chaos.znode_invariants import KINDS
from pytest_kcontroller import cli
from pytest_kcontroller.errors import UsageError
from tests.tools.campaign_texts import shrunk_text

CATALOGUE = load_catalogue(installed=False)
HEAD = '[campaign]\nname = "c"\nduration_s = 8\n'
TOPIC = '[[topics]]\nname = "t"\n'
KILL = '[[faults]]\nkind = "kill"\ntarget = "random"\nat_s = 1\n'
SYSTEM = '[system]\ncommand = "true {zk}"\n'
PRODUCE, CONSUME = (f'[[workload]]\nkind = "{kind}"\n' for kind in ("produce", "consume"))
COMMAND = '[[workload]]\nkind = "command"\ncommand = "true"\n'
GENERATOR = '[generator]\nfaults = ["kill"]\n'


def load(text, **options):
    return parse_campaign((HEAD + text).encode(), Path("c.toml"), CATALOGUE, **options)


def action(kind, at_s=1, topic="t", more=""):
    return f'[[workload]]\nkind = "admin"\naction = "{kind}"\nat_s = {at_s}\ntopic = "{topic}"\n{more}\n'


def expected(invariant, faults="[]"):
    return f'[[expected]]\ninvariant = "{invariant}"\nfaults = {faults}\nreason = "x"\nuntil = 2999-01-01\n'


def assert_border(noted, effective, place):
    if place.endswith(("workload.topic", "workload.partition")):
        with pytest.raises(UsageError, match=rf"c.toml:\d+: `{re.escape(place)}`"):
            load(noted)
        assert parse_campaign(shrunk_text(HEAD + noted).encode(), Path("c.toml"), CATALOGUE).notes
    else:
        assert_noted(noted, place)
    assert load(effective).notes == ()
    assert load(noted, stored=True).notes == ()


def assert_noted(noted, place):
    notes = load(noted).notes
    assert notes
    for note in notes:
        assert re.match(rf"c.toml:\d+: `{re.escape(place)}`", note)


def assert_needs_client(rejected, accepted, place):
    with pytest.raises(UsageError, match=rf"c.toml:\d+: `{re.escape(place)}`") as raised:
        load(rejected)
    assert load(accepted).notes == ()
    assert load(rejected, stored=True).notes == ()
    (note,) = parse_campaign(shrunk_text(HEAD + rejected).encode(), Path("c.toml"), CATALOGUE).notes
    assert raised.value.what in note
    assert "line 1 marks this file as shrunk" in note


LIMIT_BORDERS = {
    "recovery_ms": (TOPIC, KILL),
    "leaderless_partition_s": (KILL, action("create_topic")),
    "records_lost": (TOPIC + CONSUME, PRODUCE),
    "offsets_rewritten": (TOPIC + PRODUCE, CONSUME),
    "records_duplicated": (TOPIC, PRODUCE),
    "records_reprocessed": (TOPIC + COMMAND, 'consumes = ["t"]\n'),
    **dict.fromkeys(("consumer_recovery_s", "aborted_inputs_handled"), (TOPIC + KILL + COMMAND, 'consumes = ["t"]\n')),
    **dict.fromkeys(("consumer_lag", "rebalances", "commits_rewound"), (TOPIC + COMMAND, 'consumes = ["t"]\n')),
    "client_unavailable_s": (TOPIC + '[[workload]]\nkind = "probe"\n', PRODUCE),
    "longest_outage_s": (TOPIC + '[[workload]]\nkind = "probe"\n', PRODUCE),
    "failover_ms": (SYSTEM + KILL, '[[invariants]]\nkind = "one_owner"\npath = "/a"\n'),
    "writes_lost": (SYSTEM + COMMAND, 'final_command = "true"\n'),
    **dict.fromkeys(("respawns", "unexplained_respawns"), (SYSTEM, "respawn = true\n")),
    **dict.fromkeys(
        ("values_duplicated", "stale_reads", "values_never_written", "failed_writes_stored"), (TOPIC + PRODUCE, COMMAND)
    ),
}
"""A campaign that cannot measure the figure, and the addition with which it can."""
WITHOUT_CLIENT = ("recovery_ms", "leaderless_partition_s", "failover_ms", "respawns", "unexplained_respawns")


@pytest.mark.parametrize("limit", LIMITS, ids=lambda limit: limit.name)
def test_a_limit_needs_a_campaign_that_measures_it(limit):
    without, addition = LIMIT_BORDERS[limit.figure]
    threshold = f"[thresholds]\n{limit.name} = 0\n"
    check = assert_border if limit.figure in WITHOUT_CLIENT else assert_needs_client
    check(threshold + without, threshold + without + addition, f"thresholds.{limit.name}")


STEPS_DOWN = '[[invariants]]\nkind = "steps_down_within"\npath = "/a"\nwithin_s = 1\n'
MOVE = "replicas = [0]\npartition = 1"
OPTIONAL = '[[faults]]\nkind = "kill"\nat_s = 1\ntarget = "leader-of:t-0"\nif_possible = true\n'


@pytest.mark.parametrize(
    ("without", "addition", "place"),
    [
        ('[[invariants]]\nkind = "one_writer"\n', COMMAND, "invariants.kind"),
        ('[[invariants]]\nkind = "no_lost_writes"\n' + COMMAND, 'final_command = "true"\n', "invariants.kind"),
        (STEPS_DOWN, SYSTEM, "invariants.kind"),
        (expected("epochs-grow", '["kill"]'), GENERATOR, "expected.faults"),
        (expected("acknowledged-records-survive") + TOPIC, PRODUCE, "expected.invariant"),
        (expected("consumers-process-records") + TOPIC + COMMAND, 'consumes = ["t"]\n', "expected.invariant"),
        (
            expected("leaders-in-time") + "[cluster]\ntimed_invariants = false\n",
            "[vary.timing.on]\ncluster.timed_invariants = true\n",
            "expected.invariant",
        ),
        (action("delete_topic"), TOPIC, "workload.topic"),
        (action("delete_topic") + action("create_topic"), action("create_topic", 0.5), "workload.at_s"),
        (TOPIC + action("reassign", 2, more=MOVE), action("add_partitions"), "workload.partition"),
        (
            TOPIC + action("reassign", 3, more=MOVE),
            action("delete_topic") + action("create_topic", 2, more="partitions = 2"),
            "workload.partition",
        ),
        (OPTIONAL, TOPIC, "faults.target"),
        ('[generator]\nfaults = ["partition:majorities-ring"]\n', "[cluster]\nnodes = 4\n", "generator.faults"),
        ('[generator]\nfaults = ["partition:majorities-ring"]\n', 'admin = ["add_node"]\n', "generator.faults"),
        (GENERATOR + 'admin = ["reassign", "cancel_reassignment"]\n', TOPIC, "generator.admin"),
        (
            TOPIC + GENERATOR + 'admin = ["delete_topic"]\n',
            '[vary.more.on]\ngenerator.admin = ["create_topic"]\n',
            "generator.admin",
        ),
        (GENERATOR + "every_s = [4, 5]\n", "heal_before_end_s = 3\n", "generator.every_s"),
        (
            '[vary.a.on]\nworkload = [{ kind = "admin", action = "delete_topic", topic = "t", at_s = 1 }]\n',
            '[vary.b.on]\ntopics = [{ name = "t" }]\n',
            "vary.a.on.workload.topic",
        ),
    ],
)
def test_an_entry_needs_something_to_act_on(without, addition, place):
    check = assert_needs_client if place == "invariants.kind" else assert_border
    check(without, without + addition, place)


@pytest.mark.parametrize(
    ("text", "place"),
    [
        (expected("epochs-grow"), "expected.invariant"),
        ('[cluster]\nkafka_release = "3.9.1"\n', "cluster.kafka_release"),
        ("[cluster]\ntimed_invariants = true\n", "cluster.timed_invariants"),
    ],
)
def test_an_entry_needs_brokers(text, place):
    assert_border(text + SYSTEM, text, place)


def test_options_may_meet_the_needs_of_a_limit_together():
    options = "".join(f'[vary.{kind}.on]\nworkload = [{{ kind = "{kind}" }}]\n' for kind in ("produce", "consume"))
    assert load(f"{TOPIC}[thresholds]\nmax_offsets_rewritten = 0\n{options}").for_seed(1).limits


def option(name, entries):
    return entries.replace("[[", f"[[vary.{name}.on.")


def test_options_may_create_a_partition_together():
    options = option("a", TOPIC + "partitions = 4\n") + option("b", action("add_partitions", more="partitions = 2"))
    options += option("c", action("add_partitions"))
    move = TOPIC + options + action("reassign", 2, more="replicas = [0]\npartition = {}")
    assert_border(move.format(7), move.format(6), "workload.partition")
    fault = TOPIC + options + OPTIONAL
    assert_border(fault.replace("t-0", "t-7"), fault.replace("t-0", "t-6"), "faults.target")


def test_an_option_may_use_a_topic_that_another_creates_at_the_same_time():
    creation = option("a", action("create_topic", 1, "other") + action("create_topic", 3))
    early, tied = (creation + option("b", action("add_partitions", at_s)) for at_s in (2.9, 3))
    assert_border(early, tied, "vary.b.on.workload.at_s")


ADD_NODE = '[[workload]]\nkind = "admin"\naction = "add_node"\nat_s = 1\n'


def test_options_may_add_nodes_together():
    text = '[cluster]\nnodes = 2\n[generator]\nfaults = ["partition:majorities-ring"]\n' + option("a", ADD_NODE)
    assert_border(text, text + option("b", ADD_NODE), "generator.faults")


def test_a_client_may_close_its_session_after_a_long_pause():
    text = (
        '[cluster]\nsession_timeout_ms = 1000\n[[faults]]\nkind = "session_expiry"\nmode = "client"\nwhen = "write:1"\n'
    )
    assert_border(text + "still_ms = 1001\n", text + "still_ms = 1000\n", "faults.still_ms")


def test_an_optional_fault_may_suit_a_varied_cluster():
    ring = '[[faults]]\nkind = "partition"\nmode = "majorities-ring"\ntarget = "random"\nat_s = 1\nif_possible = true\n'
    assert_border(ring, ring + "[vary.size.big]\ncluster.nodes = 4\n", "faults.kind")


@pytest.mark.parametrize(
    ("target", "useless", "useful"),
    [("t-5", "create_topic", "add_partitions"), ("drawn-3-0", "add_partitions", "legacy_create_topic")],
)
def test_only_generated_actions_that_can_create_a_partition_count(target, useless, useful):
    text = TOPIC + OPTIONAL.replace("t-0", target) + GENERATOR + 'admin = ["elect_preferred", "{}"]\n'
    assert_border(text.format(useless), text.format(useful), "faults.target")


def test_the_generator_creates_no_misspelt_topic():
    text = f"{TOPIC}{GENERATOR}admin = {list(GENERATED)}\n"
    assert_border(text + OPTIONAL.replace("t-0", "u-0"), text + OPTIONAL.replace("t-0", "__u-0"), "faults.target")


def test_an_action_may_name_a_topic_of_an_admin_client():
    client = '[[workload]]\nkind = "admin_client"\n'
    (spec,) = load(client).client_workloads
    noted, effective = (client + action("delete_topic", topic=name) for name in ("other-0", f"{spec.id}-0"))
    assert_border(noted, effective, "workload.topic")


def test_a_partition_must_be_added_before_the_action():
    text = TOPIC + action("reassign", 2, more=MOVE)
    assert_border(text + action("add_partitions", 3), text + action("add_partitions", 1), "workload.at_s")


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        (action("add_partitions") + action("create_topic"), "reorder the two entries"),
        (action("add_partitions") + action("create_topic", 2), "set `at_s` to more than 2"),
        (TOPIC + GENERATOR + 'admin = ["delete_topic"]\n', "the topics that it creates, and deletes only the latter"),
    ],
)
def test_the_hint_names_the_remedy(text, hint):
    (note,) = load(text).notes
    assert hint in note.partition(" -> ")[2]


def test_the_hint_for_a_large_topic_names_the_remedy():
    with pytest.raises(UsageError, match="use several topics"):
        load(TOPIC + "partitions = 10001\n")


def test_all_generated_actions_are_possible_together():
    assert load(f"{GENERATOR}admin = {list(GENERATED)}\n").notes == ()


def test_a_shrunk_campaign_names_its_exemption_only_where_it_applied():
    text = shrunk_text(HEAD + expected("epochs-grow", '["kill"]'))
    (note,) = parse_campaign(text.encode(), Path("c.toml"), CATALOGUE).notes
    assert note.endswith("the entry never matches -> remove the entry")


def test_an_entry_for_an_absent_fault_gets_the_kinds_of_the_campaign():
    (note,) = load(KILL.replace("kill", "graceful_stop") + expected("epochs-grow", '["kill"]')).notes
    assert note.endswith("the entry never matches -> write graceful_stop, or remove the entry")


def test_each_entry_has_one_note_although_the_options_inherit_it():
    text = action("delete_topic") + action("create_topic", 2) + option("a", KILL) + option("b", action("delete_topic"))
    places = [note.split("`")[1] for note in load(text).for_seed(1).notes]
    assert places == ["workload.at_s", "vary.b.on.workload.at_s"]


def test_notes_beyond_twenty_are_counted():
    notes = load(action("delete_topic") * 22 + action("create_topic", 2)).notes
    assert notes[20:] == ("c.toml: 2 more entries can never take effect",)


PLUGIN = """
from dataclasses import dataclass
from kcontroller_chaos.faults.pause import Pause
from pytest_kcontroller.hookspecs import hookimpl

@dataclass(frozen=True, kw_only=True)
class Tool(Pause):
    "Runs a user's code."
    kind = "tool"
    def declared_effects(self): return super().declared_effects()

@hookimpl
def kcontroller_faults():
    return [Tool]
"""


def test_a_fault_of_a_plugin_may_create_any_topic(tmp_path, monkeypatch):
    (tmp_path / "topic_tool.py").write_text(PLUGIN)
    monkeypatch.syspath_prepend(tmp_path)
    text = HEAD + KILL + action("delete_topic") + "[thresholds]\nmax_leaderless_partition_s = 1\n"
    assert RunSpec(campaign=text.replace("kill", "tool"), plugins=("topic_tool",)).load_campaign().notes == ()
    with pytest.raises(UsageError, match="creates no topic 't'"):
        RunSpec(campaign=text, plugins=("topic_tool",)).load_campaign()


BASELINE = HEAD + "[thresholds]\nmax_recovery_ms = 1\nfaults_applied = 0\noperations_ok = 0\n"


def test_a_run_has_the_notes_and_no_idle_limit_holds():
    text = shrunk_text(BASELINE + "max_leaderless_partition_s = 1\nmax_records_lost = 0\n")
    spec = RunSpec(campaign=text, backend="sim", keep=False)
    (summary,) = InProcessExecutor().run([spec])
    assert summary.exit_code == 0
    assert tuple(summary.notes[:3]) == tuple(spec.load_campaign().ineffective)
    assert {"max_recovery_ms", "max_leaderless_partition_s", "max_records_lost"} <= set(summary.never_exercised)


@pytest.mark.slow
def test_a_compared_variant_keeps_the_exemption_and_the_lines_of_the_file():
    text = shrunk_text(BASELINE + "max_records_lost = 0\n")
    spec = RunSpec(campaign=text.replace("\n", "\n" * 9, 1), backend="sim")
    comparison = compare(spec, {}, {"config.min.insync.replicas": 2}, [1], executor=InProcessExecutor())
    notes = tuple(note for note in comparison.notes if note.startswith(spec.file))
    assert notes == tuple(spec.load_campaign().ineffective)


@pytest.mark.slow
def test_a_hunt_without_failures_prints_the_notes(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("c.toml").write_text(BASELINE)
    assert cli.main(["hunt", "c.toml", "--max-runs=1", "--jobs=1", "--json"]) == 4
    output = capsys.readouterr()
    (note,) = json.loads(output.out)["notes"]
    assert note.startswith("c.toml:5: `thresholds.max_recovery_ms`: this limit needs a fault")
    assert f"note: {note}" in output.err


def test_an_action_that_needs_its_topic_is_rejected_without_it():
    required = {"reassign": "replicas = [0]", "set_config": 'setting = "retention.ms"\nvalue = "5"'}
    kinds = [kind for kind, declared in ACTIONS.items() if declared.needs_topic]
    text = shrunk_text(HEAD + "".join(action(kind, more=required.get(kind, "")) for kind in kinds))
    (summary,) = InProcessExecutor().run([RunSpec(campaign=text, backend="sim", keep=False)])
    assert [one["status"] for one in summary.details["operations"]] == ["fail"] * len(kinds)


KEYS = {
    "drills": "duplicates in_order respawn singleton also skip",
    "drill": "name description mistake needs copies duplicates on_request",
    "campaign": "name origin duration_s overtime_s seeds delay_s allow_overlap concurrent_topics default_loss_limit "
    "fault_during_plan restarts_wait",
    "cluster": "nodes controllers racks layout layout_configs log_dirs zookeeper session_timeout_ms assignment selectors "
    "plugin_limit_s strict_policies kafka_compat kafka_release config timed_invariants assignment_fallback "
    "plugin_defaults security",
    "generator": "faults every_s lasting_s max_concurrent heal_before_end_s targets admin swarm crash_points "
    "follow_ups episodes quiet_s",
    "thresholds": "faults_applied operations_ok invariants_exercised choices_differed may_be_unused "
    + " ".join(f"max_{n}" for n in LIMIT_BORDERS),
    "expected": "invariant faults reason until",
}
INVARIANTS = (
    "one_owner only_owner_writes owned_after_healing failover_within steps_down_within value_never_decreases "
    "exists_after_healing ephemeral_back_within no_lost_writes one_writer healthy_after_healing"
)


def test_no_new_key_is_forgotten():
    """If a campaign can leave the new key or kind without effect, detect that in feasibility.py. Then list it here."""
    declared = {section.name: set(section.names) for section in keys.sections(CATALOGUE)}
    assert declared.keys() - KEYS.keys() == {"system", "topics", "workload", "faults", "invariants"}
    assert {name: declared[name] for name in KEYS} == {name: set(names.split()) for name, names in KEYS.items()}
    assert set(KINDS) == set(INVARIANTS.split())


@pytest.mark.parametrize("at_s", [0, 1])
def test_admin_actions_with_one_time_keep_the_order_of_the_file(at_s):
    campaign = load("".join(action(kind, at_s) for kind in ("create_topic", "add_partitions", "delete_topic")))
    for seed in range(50):
        first, second, third = build_schedule(campaign, seed).actions
        assert (first.id, second.id, third.id) == ("admin-0", "admin-1", "admin-2")
        assert min(second.at_us - first.at_us, third.at_us - second.at_us) >= 100_000


def test_a_delayed_admin_action_stays_apart_from_the_next_and_delays_no_distant_one():
    later = action("add_partitions", 2.01) + action("add_partitions", 4)
    campaign = load(action("create_topic", 2) + action("add_partitions", 2) + later)
    without_delay = load(action("create_topic", 1) + action("add_partitions", 2) + later)
    for seed in range(50):
        first, second, third, distant = build_schedule(campaign, seed).actions
        assert (second.id, third.id) == ("admin-1", "admin-2")
        if second.at_us == first.at_us + 100_000:
            assert third.at_us - second.at_us >= 10_000
        assert second.at_us < third.at_us
        assert distant == build_schedule(without_delay, seed).actions[-1]
