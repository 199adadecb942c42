"""Node ids, racks and explicit replicas in campaign files."""

import pytest

from kcontroller_chaos.admin.reassign import Reassign
from kcontroller_chaos.campaign import Campaign
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.search import RunSpec
from pytest_kcontroller.errors import UsageError

HEAD = '[campaign]\nname = "x"\nduration_s = 30\n[cluster]\n'
SPARSE = 'nodes = [5, 1001, 1003]\nracks = { 5 = "east", 1001 = "east", 1003 = "west" }\n'
TOPIC = '[[topics]]\nname = "t"\n'
KILL = '[[faults]]\nkind = "kill"\nat_s = 1\n'
REASSIGN = '[[workload]]\nkind = "admin"\nat_s = 1\naction = "reassign"\ntopic = "t"\n'
GENERATOR = '[generator]\nfaults = ["kill", "pause"]\nadmin = ["reassign"]\nswarm = true\ncrash_points = 0.5\n'


def loaded(text: str) -> Campaign:
    return RunSpec(campaign=HEAD + text).load_campaign()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("nodes = []\n", ":5: `cluster.nodes`"),
        ("nodes = [1, 1]\n", ":5: `cluster.nodes`: the id 1 is repeated"),
        ("nodes = [-1]\n", "is not a node id"),
        ('racks = { 3 = "a" }\n', ":5: `cluster.racks`: '3' is not a node"),
        (SPARSE + TOPIC + "replicas = [5, 1001]\n", ":9: `topics.replicas`: [5, 1001] is not a list of replica lists"),
        (SPARSE + TOPIC + "replicas = [[5], [0]]\n", "partition 1: there is no node 0"),
        (SPARSE + TOPIC + "replicas = [[5, 5]]\n", "names a node twice"),
        (SPARSE + TOPIC + "replicas = [[]]\n", "needs at least one replica"),
        (SPARSE + TOPIC + "replicas = [[5]]\npartitions = 2\n", ":10: `topics.partitions`: 2 contradicts"),
        (SPARSE + KILL + 'target = "node:1"\n', "there is no node 1\n  -> use one of 5, 1001, 1003"),
        (SPARSE + KILL + 'target = "rack:est"\n', "there is no rack 'est'"),
        (SPARSE + KILL + 'target = "rack"\n', "unknown target"),
        (SPARSE + KILL + 'target = "rack:east"\nwhen = "write:1"\n', "cannot target `rack:east`"),
        (KILL + 'target = "rack:east"\n', "the cluster has none"),
        (GENERATOR + 'targets = ["rack"]\n', "the cluster has none"),
        (SPARSE + GENERATOR + 'targets = ["rack:north"]\n', "there is no rack 'north'"),
        (SPARSE + KILL.replace("kill", "partition") + "peer = 2\n", "there is no node 2"),
        (SPARSE + KILL.replace("kill", "stall") + 'mode = "sender"\nbroker = 2\n', "there is no node 2"),
        (SPARSE + TOPIC + REASSIGN + "replicas = [1002]\n", "list distinct node ids from 5, 1001, 1003"),
    ],
)
def test_invalid_ids_and_racks_are_rejected(text: str, message: str) -> None:
    with pytest.raises(UsageError) as raised:
        loaded(text)
    assert message in str(raised.value)


def test_a_topic_config_is_validated() -> None:
    table = "nodes = 3\n" + TOPIC + 'config = { "min.insync.replicas" = %d }\n'
    assert loaded(table % 2).topics[0].config == {"min.insync.replicas": 2}
    with pytest.raises(UsageError, match=r":8: `topics\.config`: min\.insync\.replicas = 0 is not an integer from 1"):
        loaded(table % 0)


def test_an_added_node_has_the_id_after_the_highest() -> None:
    uses = KILL.replace("kill", "partition") + 'target = "node:1004"\npeer = 1001\n' + REASSIGN + "replicas = [1004]\n"
    add_node = '[[workload]]\nkind = "admin"\nat_s = 0\naction = "add_node"\n'
    assert loaded(SPARSE + TOPIC + uses + add_node).faults[0].target == "node:1004"
    with pytest.raises(UsageError, match="there is no node 1004"):
        loaded(SPARSE + TOPIC + uses)


def test_the_generator_uses_the_ids_and_racks() -> None:
    campaign = loaded(SPARSE + TOPIC + GENERATOR + 'targets = ["rack"]\n')
    actions = [action for seed in range(30) for action in build_schedule(campaign, seed).actions]
    assert {node for one in actions if isinstance(one.definition, Reassign) for node in one.definition.replicas} == {
        5,
        1001,
        1003,
    }
    targets = {action.target for action in actions if action.target and not action.when}
    assert targets == {"node:5", "node:1001", "node:1003", "rack:east", "rack:west"}
    assert {action.target for action in actions if action.when} == {"any"}


def test_a_count_and_its_ids_generate_the_same_schedule() -> None:
    by_count, by_ids = (loaded(f"nodes = {nodes}\n{TOPIC}{GENERATOR}") for nodes in (3, [2, 0, 1]))
    assert all(build_schedule(by_count, seed) == build_schedule(by_ids, seed) for seed in range(10))


def test_a_program_names_its_peers_by_id_and_can_lose_a_rack() -> None:
    text = SPARSE + KILL + 'target = "rack:west"\n[system]\ncommand = "{python} -V {zk} {peer:1003}"\n'
    assert loaded(text).program is not None
    with pytest.raises(UsageError, match="unknown node"):
        loaded(text.replace("peer:1003", "peer:0"))
