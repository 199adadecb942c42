"""Campaigns above the size limits are rejected, and planning does linear work below them."""

import cProfile
import json
import pstats

import pytest

from kcontroller_chaos.admin import GENERATED
from kcontroller_chaos.campaign.file import load_campaign
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.campaign.tables import MAX_ENTRIES
from pytest_kcontroller.errors import UsageError

HEAD = '[campaign]\nname = "big"\nduration_s = 86400\n'
FIRST = '[[faults]]\nid = "f0"\nkind = "pause"\nat_s = 0\n'


def load(tmp_path, text):
    file = tmp_path / "big.toml"
    file.write_text(HEAD + text)
    return load_campaign(file)


@pytest.mark.slow
def test_too_many_entries_are_rejected_with_the_limit(tmp_path):
    with pytest.raises(UsageError, match=r"big.toml:\d+: `faults`: has 100,001 entries; the limit is 100,000"):
        load(tmp_path, "[[faults]]\n" * (MAX_ENTRIES + 1))


def test_a_generator_that_would_produce_too_much_is_rejected(tmp_path):
    with pytest.raises(UsageError, match="about 863,950 actions per seed; the limit is 500,000"):
        load(tmp_path, '[generator]\nfaults = ["kill"]\nevery_s = [0.1, 0.1]\nlasting_s = [0, 0]\n')


@pytest.mark.parametrize(
    "keys", ["", "every_s = [0.01, 0.01]\nlasting_s = [10, 20]", 'admin = ["create_topic", "reassign", "delete_topic"]']
)
def test_a_day_of_faults_at_a_moderate_rate_is_accepted(tmp_path, keys):
    assert load(tmp_path, f'[generator]\nfaults = ["kill"]\n{keys}\n').generator is not None


def test_a_file_of_several_megabytes_is_accepted(tmp_path):
    assert load(tmp_path, f"# {'x' * 3_000_000}\n").name == "big"


@pytest.mark.slow
def test_generating_admin_actions_makes_a_linear_number_of_calls(tmp_path):
    def calls_per_action(every_s):
        keys = f'faults = ["kill"]\nevery_s = [{every_s}, {every_s}]\nadmin = {json.dumps(list(GENERATED))}'
        campaign = load(tmp_path, f"[generator]\n{keys}\n")
        with cProfile.Profile() as profile:
            actions = build_schedule(campaign, 1).actions
        return pstats.Stats(profile).total_calls / len(actions)

    assert calls_per_action(40) < 1.1 * calls_per_action(200)


@pytest.mark.slow
@pytest.mark.parametrize(
    "entry",
    [
        '[[faults]]\nkind = "pause"\nat_s = {n}\nduration_s = 1000\n',
        '[[faults]]\nid = "f{n}"\nkind = "pause"\nwhen = "healed:f{previous}"\n',
        '[[topics]]\nname = "t{n}"\n[[faults]]\nkind = "kill"\ntarget = "leader-of:t{n}-0"\nat_s = {n}\n'
        '[[workload]]\nkind = "admin"\naction = "create_topic"\ntopic = "w{n}"\nat_s = {n}\n',
    ],
    ids=["overlapping faults", "a chain of triggers", "topics and workload"],
)
def test_planning_makes_a_linear_number_of_calls(tmp_path, entry):
    def calls(count):
        text = FIRST + "".join(entry.format(n=n, previous=n - 1) for n in range(1, count + 1))
        with cProfile.Profile() as profile:
            build_schedule(load(tmp_path, text), 1)
        return pstats.Stats(profile).total_calls

    calls(1)  # fills the caches
    small, medium, large = calls(100), calls(200), calls(300)
    assert large - medium < 1.05 * (medium - small)


def test_cycle_is_reported_at_its_first_member(tmp_path):
    waits = {"outside": "c", "b": "c", "c": "b"}
    text = "".join(f'[[faults]]\nid = "{a}"\nkind = "pause"\nwhen = "healed:{b}"\n' for a, b in waits.items())
    with pytest.raises(UsageError, match=r"big.toml:11: .*: 'b' for 'c', 'c' for 'b'"):
        load(tmp_path, text)


def topics(count, factor=1):
    entry = '[[topics]]\nname = "t{}"\npartitions = 10000\nreplication_factor = {}\n'
    return "[cluster]\nnodes = 5\n" + "".join(entry.format(number, factor) for number in range(count))


@pytest.mark.parametrize(
    ("text", "message"),
    [(topics(25), "250,001 partitions; the limit is 250,000"), (topics(20, 5), "1,000,005 replicas; the limit is 1,")],
    ids=["partitions", "replicas"],
)
def test_topics_and_admin_actions_share_one_limit(tmp_path, text, message):
    load(tmp_path, text)
    one_more = '[[workload]]\nkind = "admin"\naction = "add_partitions"\ntopic = "t0"\nat_s = 1\n'
    with pytest.raises(UsageError, match=rf"big.toml:\d+: `workload.partitions`: .* {message}"):
        load(tmp_path, text + one_more)


def test_too_many_partitions_are_rejected_before_a_workload_lists_them(tmp_path):
    with pytest.raises(UsageError, match=r"`topics.partitions`: .* 260,000 partitions"):
        load(tmp_path, topics(1000) + '[[workload]]\nkind = "produce"\n')
