"""`kcontroller rebalance`: its inputs, its plan, and what it does when the strategy fails."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.placement.brokers import parse_brokers, parse_racks
from pytest_kcontroller.cli.placement.log_dirs import read_log_dirs
from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.model.assignment import AssignmentError, AssignmentRequest
from pytest_kcontroller.plugin.manager import load_plugins
from pytest_kcontroller.plugin.rebalancing import rebalance
from pytest_kcontroller.testing.builders import seeded_draw
from tests.tools import schemas
from tests.tools.planned_layouts import without_racks

Capture = pytest.CaptureFixture[str]
SCHEMA = json.loads((Path(__file__).parents[3] / "docs/cli.schema.json").read_text())
LAYOUT = """\
Topic: my-orders  Partition: 0  Leader: 1  Replicas: 1,3  Isr: 1,3
Topic: my-orders  Partition: 1  Leader: 4  Replicas: 4,2  Isr: 4,2
Topic: my-orders  Partition: 2  Leader: 2  Replicas: 2,3  Isr: 2,3
"""
DRAIN = ["--brokers", "1-3", "--racks", "1=a,2=a", "--racks", "3=b,4=b"]
PLAN = {"version": 1, "partitions": [{"topic": "my-orders", "partition": 1, "replicas": [3, 2]}]}
SEEN: list[AssignmentRequest] = []


class Odd:
    """Keeps every partition in place, unless `does` names a mistake."""

    name = "odd"

    def __init__(self, does: str = "") -> None:
        self.does = does

    def assign(self, request: AssignmentRequest, draw: Callable[[int], int]) -> Any:
        print("placing")
        SEEN.append(request)
        while self.does == "hang":
            pass
        if error := {"raise": KeyError(7), "exit": SystemExit(0), "reject": AssignmentError("too big")}.get(self.does):
            raise error
        return {
            n: request.existing[n] for n in range(request.first_partition, request.first_partition + request.partitions)
        }


class Forgetful(Odd):
    name = "forgetful"

    def assign_all(self, requests: list[AssignmentRequest], draw: Callable[[int], int]) -> list[Any]:
        return []


@hookimpl
def kcontroller_assignment_strategies() -> list[type]:
    return [Odd, Forgetful]


@pytest.fixture(autouse=True)
def _files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def replica(name: str, size: int, *, future: bool = False) -> dict[str, object]:
        return {"partition": name, "size": size, "offsetLag": 0, "isFuture": future}

    first = [replica("my-orders-0", 10), replica("my-orders-1", 2048), replica("other-0", 1)]
    second = [replica("my-orders-1", 100), replica("my-orders-0", 99_999, future=True)]
    failed = {"logDir": "/bad", "error": "org.apache.kafka.common.errors.KafkaStorageException", "partitions": []}
    brokers = [
        {"broker": 1, "logDirs": [{"logDir": "/a", "error": None, "partitions": first}]},
        {"broker": 2, "logDirs": [failed, {"logDir": "/a", "error": None, "partitions": second}]},
    ]
    status = "Querying brokers for log directories information\nReceived log directory information from brokers 1,2\n"
    text = status + json.dumps({"brokers": brokers, "version": 1})
    monkeypatch.chdir(tmp_path)
    Path("layout.txt").write_text(LAYOUT)
    Path("dirs.txt").write_text(text)
    Path("cut.txt").write_text(text[:-20])
    Path("foreign.txt").write_text(text.replace("my-orders", "theirs"))
    Path("link.txt").symlink_to("layout.txt")


def run(*options: str, strategy: str = "fewest-moves") -> int:
    return main(["rebalance", "layout.txt", "--assignment", strategy, "--plugin", __name__, *options])


def test_stdout_is_the_plan_alone(capsys: Capture) -> None:
    assert run(*DRAIN) == 0
    out, err = capsys.readouterr()
    assert json.loads(out) == PLAN
    assert err.splitlines()[:10] == [
        "fewest-moves moves 1 replica and changes 1 of 3 partitions (1 with a new preferred leader)",
        "  broker     rack  replicas  preferred leaders",
        "  1          a     1 -> 1    1 -> 1",
        "  2          a     2 -> 2    1 -> 1",
        "  3          b     2 -> 3    0 -> 1",
        "  4          b     1 -> 0    1 -> 0             drained",
        "  max - min        1 -> 2    1 -> 0",
        "most leaders on one broker after any one broker fails: 2 -> 2",
        "partitions in fewer racks than possible: 0 -> 0",
        "fewest moves that give each broker this number of replicas: 1",
    ]
    assert "--reassignment-json-file plan.json --execute --throttle 50000000 >> plan.json.log || {" in err


@pytest.mark.slow
def test_sizes_come_from_the_largest_current_replica(capsys: Capture) -> None:
    assert run(*DRAIN, "--log-dirs", "dirs.txt", "--json", "-o", "plan.json") == 0
    document = json.loads(capsys.readouterr().out)
    schemas.validate(document, SCHEMA)
    assert document["plan"] == json.loads(Path("plan.json").read_text()) == PLAN
    assert document["bytes_moved"] == 2048
    assert [broker["bytes"] for broker in document["after"]["brokers"]] == [11, 2048, 2058]
    assert document["notes"] == [
        "the log directory /bad of broker 2 has failed",
        "partitions without a size count as 0 bytes: 1, such as my-orders-2",
        "--log-dirs has replicas that the layout lacks: 1, such as my-orders-1 on broker 1; "
        "they count only for their partition's size, so check that both files are current",
        "partitions outside the layout do not move, and count as fixed load: 1, such as other-0",
        "these brokers count no fixed load, because --log-dirs does not list them: [3]",
    ]


def log_dirs(name: str, brokers: dict[int, dict[str, int]]) -> str:
    """Writes the sizes of each broker's replicas, and returns the option. A trailing `+` marks a future replica."""
    entries = []
    for broker, sizes in brokers.items():
        replicas = [{"partition": key.rstrip("+"), "size": size, "isFuture": "+" in key} for key, size in sizes.items()]
        entries.append({"broker": broker, "logDirs": [{"logDir": "/a", "error": None, "partitions": replicas}]})
    Path(name).write_text(json.dumps({"version": 1, "brokers": entries}))
    return f"--log-dirs={name}"


@pytest.mark.parametrize(("full", "target"), [(1, 3), (3, 1)])
def test_a_drain_avoids_the_broker_that_other_topics_fill(full: int, target: int, capsys: Capture) -> None:
    sizes = log_dirs("sizes.json", {1: {}, 2: {"my-orders-1": 100}, 3: {}, full: {"other-0": 900}})
    assert run("--brokers", "1-3", without_racks(range(1, 5)), sizes) == 0
    assert set(json.loads(capsys.readouterr().out)["partitions"][0]["replicas"]) == {2, target}


def test_fixed_load_counts_each_current_replica_once_with_its_own_size(capsys: Capture) -> None:
    first = log_dirs("first.json", {1: {"other-0": 500, "other-0+": 700}, 2: {"other-0": 30, "my-orders-0": 1}})
    second = log_dirs("second.json", {2: {"other-0": 20, "other-1": 4}, 3: {"my-orders-3": 7}, 4: {}})
    SEEN.clear()
    assert run(first, second, first, "--json", strategy="odd") == 0
    rows = json.loads(capsys.readouterr().out)["before"]["brokers"]
    assert [(row["bytes"], row["fixed_bytes"]) for row in rows] == [(501, 500), (34, 34), (8, 7), (0, 0)]
    assert [broker.bytes for broker in SEEN[0].brokers] == [500, 34, 7, 0]


@pytest.mark.parametrize(("broker", "noted"), [(4, False), (3, True)])
def test_a_replica_that_the_layout_lacks_is_noted(broker: int, noted: bool, capsys: Capture) -> None:
    assert run(log_dirs("sizes.json", {broker: {"my-orders-1": 100}})) == 0
    assert ("the layout lacks: 1, such as my-orders-1 on broker 3" in capsys.readouterr().err) == noted


def test_a_drained_broker_keeps_its_fixed_load(capsys: Capture) -> None:
    sizes = log_dirs("sizes.json", {4: {"my-orders-1": 100, "other-0": 900}, 9: {"other-1": 0}})
    assert run("--brokers", "1-3", without_racks(range(1, 5)), sizes) == 0
    err = capsys.readouterr().err
    assert "1000 B -> 900 B" in err and "but keep partitions outside the layout: [4, 9]" in err


@pytest.mark.parametrize(
    ("hosted", "strategy", "filled"),
    [
        ({}, "fewest-moves", True),
        ({"other-0": 900}, "fewest-moves", False),
        ({"other-0": 900}, "fewest-moves:fill=[5]", True),
    ],
)
def test_a_broker_with_fixed_load_is_not_empty(
    hosted: dict[str, int], strategy: str, filled: bool, capsys: Capture
) -> None:
    sizes = log_dirs("sizes.json", {1: {"my-orders-0": 1}, 5: hosted})
    assert run("--brokers", "1-5", without_racks(range(1, 6)), sizes, strategy=strategy) == 0
    out, err = capsys.readouterr()
    assert bool(json.loads(out)["partitions"]) == filled
    assert ("are not empty, because they hold partitions outside the layout: [5]" in err) == bool(hosted)


def test_a_drain_needs_the_option_racks_also_without_racks(capsys: Capture) -> None:
    drain = ["--brokers", "1,2,3", "--log-dirs", "dirs.txt", "-o", "plan.json"]
    assert run(*drain) == 2
    assert "--racks: is required" in capsys.readouterr().err and not Path("plan.json").exists()
    assert run(*drain, without_racks(range(1, 5))) == 0
    assert "moves 1 replica (2.0 KiB)" in capsys.readouterr().out


@pytest.mark.parametrize(("adding", "removing"), [("1", "4"), ("1", ""), ("", "4")])
def test_a_reassignment_in_progress_gives_no_plan(adding: str, removing: str, capsys: Capture) -> None:
    fields = f"Leader: 2 Replicas: 1,2,4 Isr: 2,4 Adding Replicas: {adding} Removing Replicas: {removing}"
    Path("layout.txt").write_text(f"Topic: t Partition: 0 {fields}\n{LAYOUT}")
    assert run(*DRAIN, "-o", "plan.json") == 2
    assert "shows reassignments in progress: t-0" in capsys.readouterr().err and not Path("plan.json").exists()


@pytest.mark.parametrize(
    ("fields", "notes"),
    [
        ("Leader: 1 Replicas: 1,2 Isr: 1,2", []),
        ("Leader: 2 Replicas: 1,2 Isr: 1,2", ["first replica does not lead"]),
        ("Leader: none Replicas: 1,2 Isr: 1", ["no leader", "out of sync"]),
        ("Leader: 1 Replicas: 1,2 Isr: 1,2 MarkedForDeletion: true", ["being deleted"]),
        ("Leader: 1 Replicas: 1,2 Isr: 1,2 Tier: hot", ["unknown fields are ignored: Tier"]),
    ],
)
def test_the_layouts_notes_appear_if_they_concern_a_plan(fields: str, notes: list[str], capsys: Capture) -> None:
    Path("layout.txt").write_text(f"{LAYOUT}Topic: t Partition: 0 {fields}\n")
    assert run(*DRAIN, "--json") == 0
    printed = json.loads(capsys.readouterr().out)["notes"]
    assert all(part in note for part, note in zip(notes, printed, strict=True))


def test_a_file_of_racks_may_list_an_empty_broker(capsys: Capture) -> None:
    Path("racks.txt").write_text("1=a,2=a,3=b,4=b,5=c")
    assert run("--brokers", "1-3", "--racks", "racks.txt") == 0
    out, err = capsys.readouterr()
    assert json.loads(out) == PLAN and "stay empty, because --brokers does not list them: [5]" in err
    assert run("--racks", "racks.txt") == run(*DRAIN, "--racks", "5=c") == 2


def test_an_empty_plan_is_valid_json_despite_a_plugin_that_prints(capsys: Capture) -> None:
    assert run(strategy="odd") == 0
    out, err = capsys.readouterr()
    assert json.loads(out) == {"version": 1, "partitions": []} and "nothing to execute" in err


def test_the_seed_determines_a_random_plan(capsys: Capture) -> None:
    racks = without_racks(range(1, 5))
    plans = [(run(racks, "--seed", seed, strategy="striped"), capsys.readouterr().out) for seed in "1123"]
    assert plans[0] == plans[1] and len(set(plans)) > 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("strategy", "message"),
    [
        ("odd", "topic 'my-orders': partition 1 is assigned to unknown broker 4"),
        ("odd:does=raise", f"the strategy raised KeyError(7) at {__file__}:"),
        ("odd:does=exit", "the strategy raised SystemExit(0)"),
        ("odd:does=reject", "the strategy rejected the request: too big"),
        ("odd:does=hang", "raise --limit-s"),
        ("forgetful", "assign_all returned 0 results for 1 requests"),
    ],
)
def test_a_failing_strategy_gives_no_plan(strategy: str, message: str, capsys: Capture) -> None:
    limit_s = "0.05" if "hang" in strategy else "60"
    assert run(*DRAIN, "-o", "plan.json", "--limit-s", limit_s, "--json", strategy=strategy) == 1
    out, err = capsys.readouterr()
    schemas.validate(json.loads(out), SCHEMA)
    assert message in err and not Path("plan.json").exists()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--brokers 1", "too few brokers (1): the topic 'my-orders' has a partition with 2 replicas"),
        ("--brokers 1,x", "'x' is not a broker id"),
        ("--brokers 3-1", "'3-1' is not a broker id"),
        ("--brokers 1-3,2", "broker 2 is listed twice"),
        ("--racks 1=a,2=a,3=b,4=b,5=c", "unknown broker 5"),
        ("--racks 1=a,2=a", "brokers without a rack: [3, 4]"),
        ("--racks 1=a,1=b", "broker 1 has two racks"),
        ("--racks racks.txt", "'racks.txt' is neither ID=RACK nor a file"),
        ("--log-dirs layout.txt", "lists no log directories"),
        ("--log-dirs cut.txt", "is not valid JSON"),
        ("--log-dirs foreign.txt", "has the size of no partition in the layout"),
        ("-o link.txt", "link.txt: already exists"),
        ("-o cut.txt", "cut.txt: already exists"),
        ("-o missing/plan.json", "no such directory"),
    ],
)
def test_invalid_input_is_rejected(options: str, message: str, capsys: Capture) -> None:
    assert run(*options.split()) == 2
    out, err = capsys.readouterr()
    assert message in err and not out and Path("layout.txt").read_text() == LAYOUT


@pytest.mark.parametrize(
    "text",
    [
        "1=eu-1a, 20=/eu/b",
        "1:eu-1a 20:/eu/b",
        "# id rack\n1 eu-1a\n20\t/eu/b\n",
        '{"1": "eu-1a",\n "20": "/eu/b"}',
        '{ 1 = "eu-1a", 20 = "/eu/b" }',
        "h:9092 (id: 1 rack: eu-1a) -> (\n\tFetch(1): 0 to 17\n)\nh:9093 (id: 20 rack: /eu/b isFenced: false) -> (\n)",
    ],
)
def test_racks_in_a_text_or_a_file(text: str) -> None:
    Path("racks.txt").write_text(text)
    assert parse_racks([text]).by_broker == parse_racks(["racks.txt"]).by_broker == {1: "eu-1a", 20: "/eu/b"}


def test_brokers_as_zookeeper_lists_them() -> None:
    assert parse_brokers("[7, 1, 3-4]") == [1, 3, 4, 7]


@pytest.mark.parametrize("name", ["capacity-weighted", "fewest-moves", "rack-aware", "striped"])
def test_each_partition_keeps_its_replica_count(name: str) -> None:
    topics, strategy = {"t": ((1, 4), (2, 4), (4,), (1, 2, 4), (4, 1))}, load_plugins().assignments.make(name)
    placed = rebalance(strategy, topics, {1: "a", 2: "b", 3: "b"}, {}, seeded_draw(), limit_s=60)["t"]
    assert [len(set(replicas) & {1, 2, 3}) for replicas in placed] == [2, 2, 1, 3, 2]


def test_a_strategy_sees_the_topic_and_the_load_of_all_other_partitions() -> None:
    SEEN.clear()
    topics, sizes = {"a": ((1, 2),), "b": ((2,), (2, 1))}, {"a": {0: 10}, "b": {1: 5}}
    assert rebalance(Odd(), topics, {1: None, 2: None}, sizes, seeded_draw(), limit_s=60) == topics
    assert [[(one.replicas, one.leaders, one.bytes) for one in request.brokers] for request in SEEN] == [
        [(1, 0, 5), (2, 2, 5)],
        [(2, 1, 15), (2, 1, 15)],
        [(1, 1, 10), (2, 1, 10)],
    ]
    assert (SEEN[2].first_partition, SEEN[2].existing, SEEN[2].sizes) == (1, {0: (2,), 1: (2, 1)}, {1: 5})


def test_a_replica_that_is_listed_twice_loads_its_broker_with_the_largest_size(tmp_path):
    directories = [{"partitions": [{"partition": "t-0", "size": size}]} for size in (9, 4)]
    file = tmp_path / "log-dirs.json"
    file.write_text(json.dumps({"version": 1, "brokers": [{"broker": 1, "logDirs": directories}]}))
    assert read_log_dirs([file]).replicas == {1: {("t", 0): 9}}
