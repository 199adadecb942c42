"""Parsing layout files, and expanding them into a campaign."""

import json
from pathlib import Path

import pytest

from kcontroller_chaos.campaign import load_campaign
from kcontroller_chaos.campaign.plans import read_plan
from kcontroller_chaos.campaign.specs import TopicSpec
from kcontroller_chaos.layouts.layout import Layout, read_layout
from kcontroller_chaos.search import RunSpec
from pytest_kcontroller.errors import UsageError

HEAD = '[campaign]\nname = "x"\nduration_s = 5\n'
CAMPAIGN = HEAD + '[cluster]\nlayout = "layout.txt"\n'
ORDERS = Layout((7, 1001, 1002), {"orders": ((1002, 7), (7, 1001))})
CAPTURED = Path(__file__).parents[2] / "data" / "layouts"


def orders_in(file: Path) -> str:
    return "".join(line for line in file.read_text().splitlines(keepends=True) if "orders" in line)


def reassignment(*partitions: tuple[object, object, object]) -> str:
    entries = [{"topic": topic, "partition": n, "replicas": ids, "log_dirs": ["any"]} for topic, n, ids in partitions]
    return json.dumps({"version": 1, "partitions": entries})


def row(topic: str = "t", partition: int = 0, replicas: str = "1") -> str:
    return f"Topic: {topic} Partition: {partition} Leader: 1 Replicas: {replicas} Isr: 1\n"


FORMATS = {
    **{file.stem: orders_in(file) for file in sorted(CAPTURED.glob("*.txt"))},
    "lower-case": orders_in(CAPTURED / "0.10.2.2-zookeeper.txt").partition("\n")[2].lower(),
    "json": reassignment(("orders", 1, [7, 1001]), ("orders", 0, [1002, 7])),
}
PASTED = (
    "me@kafka-1:~$ bin/kafka-topics.sh --bootstrap-server :9092 --describe | grep Topic:\n"
    "[2024-05-01 10:00:00,000] WARN Connection to node -1 could not be established.\n\n"
    + FORMATS["3.9.1-bootstrap-server"].expandtabs()
    + "me@kafka-1:~$ "
)


CURRENT, PROPOSED = "Current partition replica assignment\n", "Proposed partition reassignment configuration\n"
MOVED = reassignment(("orders", 0, [7]))
GENERATED = f"{CURRENT}{FORMATS['json']}\n\n{PROPOSED}{MOVED}\n"
MODERN = FORMATS["3.9.1-bootstrap-server"]
SAVED = {
    "joined": " ".join(MODERN.split()),
    "one word per line": "\n".join(MODERN.split()),
    "quoted": "".join(f"> > {line}" for line in MODERN.splitlines(keepends=True)),
    "coloured": MODERN.replace("orders", "\x1b[01;31m\x1b[Korders\x1b[m\x1b[K"),
    "non-breaking": MODERN.replace(" ", "\xa0").replace("\t", "\u200b\xa0"),
    "prefixed": "".join(f"kafka-1 | {line}" for line in MODERN.splitlines(keepends=True)),
    "no observers": MODERN.replace("\tElr", "\tOffline: \tObservers: \tElr"),
    "after a JSON log": '{"level": "WARN"}\n' + MODERN,
    "fenced": f"# Our cluster\n```json\n{json.dumps(json.loads(FORMATS['json']), indent=2)}\n```\n",
    "rollback": f"{CURRENT}\n{FORMATS['json']}\n\nSave this to use as the --reassignment-json-file option\n",
    "generated": GENERATED,
    "generated and joined": " ".join(GENERATED.split()),
    "proposal first": f"{PROPOSED}{MOVED}\n{CURRENT}{FORMATS['json']}",
}


def read(folder: Path, text: str) -> Layout:
    (folder / "layout").write_text(text)
    return read_layout(folder / "layout")


@pytest.mark.parametrize("text", SAVED.values(), ids=SAVED)
def test_a_file_is_read_however_it_was_saved(tmp_path: Path, text: str) -> None:
    layout = read(tmp_path, text)
    assert layout == ORDERS
    assert layout.configs in ({}, {"orders": {"cleanup.policy": "compact", "retention.ms": "86400000"}})


def test_a_plan_is_the_proposed_document(tmp_path: Path) -> None:
    (plan := tmp_path / "plan").write_text(GENERATED.replace('["any"]', '["any", "/data"]', 2))
    assert read_plan(plan, "plan") == {"file": "plan", "notes": [], "replicas": {"orders-0": [7]}}
    plan.write_text(MOVED.replace("any", "/data"))
    assert read_plan(plan, "plan")["notes"] == ["`log_dirs` is ignored, so brokers choose the directory: orders-0"]
    plan.write_text(GENERATED.removesuffix(MOVED + "\n"))
    with pytest.raises(UsageError, match="no JSON after the title `Proposed`"):
        read_plan(plan, "plan")


def test_notes_name_what_a_run_does_not_reproduce(tmp_path: Path) -> None:
    assert read(tmp_path, row()).notes == ()
    assert read(tmp_path, row()[:-1] + " Tier: hot Elr: N/A <- slow\n").notes == (
        "unknown fields are ignored: Tier",
        "text beside a topic or partition is ignored: '<- slow'",
    )
    assert read_layout(CAPTURED / "2.8.2-zookeeper.txt").notes == (
        "pending deletions are not reproduced, so these topics stay: deleted",
        "offline replicas and partitions start online: deleted-0, offline-0",
        "shrunk ISRs are not reproduced, so these partitions start in sync: deleted-0, moving-0, orders-0, orders-1",
        "partitions start on their preferred leader, not on the listed one: moving-0, orders-1",
    )


def test_replica_counts_may_differ_within_a_topic(tmp_path: Path) -> None:
    text = "Topic: t PartitionCount: 2 ReplicationFactor: 2\n" + row() + row(partition=1, replicas="1,2")
    assert load_campaign(written(tmp_path, text)).topics[0].replicas == ((1,), (1, 2))


def test_topic_configs_apply_unless_turned_off(tmp_path: Path) -> None:
    configs = 'cleanup.policy=compact,delete,x.y={"a":1,"b":2},remote.storage.enable=true,segment.ms=5,'
    configs += "min.insy\nnc.replicas=2"
    text = f"Topic: t PartitionCount: 1 ReplicationFactor: 1 Configs: {configs}\n" + row()
    off = load_campaign(written(tmp_path, text, CAMPAIGN + "layout_configs = false"))
    assert off.topics[0].config == {}
    assert off.notes == (
        "layout.txt: `layout_configs = false` leaves out these topic configs: cleanup.policy, min.insync.replicas",
    )
    on = load_campaign(written(tmp_path, text))
    assert on.topics[0].config == {"cleanup.policy": "compact,delete", "segment.ms": "5", "min.insync.replicas": "2"}
    assert on.notes == (
        "layout.txt: these topic configs cannot be applied: x.y, remote.storage.enable=true",
        "layout.txt: these topic configs have an effect only on Apache Kafka's brokers: segment.ms",
    )


def written(folder: Path, layout: str, campaign: str = CAMPAIGN) -> Path:
    (folder / "layout.txt").write_text(layout)
    (folder / "c.toml").write_text(campaign)
    return folder / "c.toml"


@pytest.mark.parametrize("text", [*FORMATS.values(), PASTED, PASTED * 2], ids=[*FORMATS, "pasted", "twice"])
@pytest.mark.parametrize(("encoding", "newline"), [("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n")])
def test_every_format_gives_the_same_layout(tmp_path: Path, text: str, encoding: str, newline: str) -> None:
    (tmp_path / "layout").write_text(text, encoding=encoding, newline=newline)
    assert read_layout(tmp_path / "layout") == ORDERS


@pytest.mark.parametrize(
    ("name", "topics"),
    [
        ("0.10.2.2-zookeeper", {"moving": ((7, 1001, 1002),), "deleted": ((7, 1001),)}),
        ("2.8.2-zookeeper", {"moving": ((7, 1001, 1002),), "deleted": ((7, 1001),)}),
        ("3.9.1-bootstrap-server", {"moving": ((7, 1001),)}),
    ],
)
def test_output_of_kafka_releases(name: str, topics: dict[str, tuple[tuple[int, ...], ...]]) -> None:
    expected = Layout(ORDERS.brokers, {**ORDERS.topics, "offline": ((7,),), **topics})
    assert read_layout(CAPTURED / f"{name}.txt") == expected


def test_a_reassignment_in_progress_counts_as_completed(tmp_path: Path) -> None:
    (tmp_path / "layout").write_text(row(replicas="4,2,1").strip() + "\tAdding Replicas: 4\tRemoving Replicas: 1\n")
    assert read_layout(tmp_path / "layout") == Layout((1, 2, 4), {"t": ((4, 2),)})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "layout.txt: lists no partitions"),
        (f"{FORMATS['json']}\n{MOVED}", "has 2 JSON documents"),
        (f"{CURRENT}{FORMATS['json']}\n{CURRENT}{MOVED}", "has 2 JSON documents"),
        (f"{CURRENT}{FORMATS['json'][:-9]}", "layout.txt:2: is not valid JSON"),
        (MOVED + ', {"topic": "t", "partition": 1, "replicas": [1]}]}', 'is outside of a list "partitions"'),
        (MOVED[:-1] + ', "partitions": []}', "has the key 'partitions' twice"),
        (MOVED.replace('"log_dirs": ["any"]', '"observers": [7]'), "orders-0 has the observers [7]"),
        (row(replicas="1,2")[:-1] + " Offline: Observers: 2\n", "t-0 has the observers [2]"),
        (row(replicas="1,2") + "Observers:\n2\n", "t-0 has the observers [2]"),
        (row()[:-1] + " Topic: t Partition: 1\n", "cannot parse 'Topic: t Partition: 1'"),
        (row()[:-1] + " Isr: 2\n", "`Isr:` occurs twice"),
        (row(replicas="1,12")[:-1] + " Adding Replicas: 1 Removing Replicas: 2\n", "removes 2, which is no replica"),
        (row(replicas="1,2")[:-1] + " Adding Replicas: 1\n", "no `Removing Replicas:`"),
        (row(replicas="1,2")[:-1] + " Adding Replicas: 1 Removing Replicas: ", "seems to end within the line of t-0"),
        (row(replicas="1,23")[:-1] + ",2", "seems to end within the line of t-0"),
        (row(replicas="1,2")[:-1] + ",", "ends within a line"),
        (row(replicas="1,2")[:-1] + " Adding Rep", "ends within a line"),
        (row() + "\tTop", "layout.txt:2: the file ends within a line"),
        ("Topic: t PartitionCount: 1\n" + row() + row(partition=1), "`PartitionCount: 1`, but 2 partitions"),
        ("Topic: t PartitionCount: 1 ReplicationFactor: 2\n" + row(), "no partition has that many replicas"),
        (row() + "Topic: t Partition: 1 Leader: 1 Replicas: 1,\n2 Isr: 1\n", "layout.txt:2: cannot parse"),
        (row() + row(partition=2), "partition 1 of the topic 't' is missing"),
        ("Topic: t PartitionCount: 2\n" + row(), "partition 1 of the topic 't' is missing"),
        (row() + "Topic: u PartitionCount: 1\n", "partition 0 of the topic 'u' is missing"),
        (row() + row(replicas="2"), "layout.txt:2: t-0 is listed twice"),
        (row(replicas="1,1"), "layout.txt:1: replicas of t-0: [1, 1] names a node twice"),
        (row(replicas="2147483648"), "2147483648 is not"),
        (row('a"b'), "layout.txt:1: 'a\"b' is not a valid topic name"),
        (row("a.b") + row("a_b"), "'a_b' collides with 'a.b'"),
        ('{"partitions": [\n,]}', "layout.txt:2: is not valid JSON"),
        ('{"topics": [{"topic": "t"}]}', 'has no list "partitions"'),
        (reassignment(("t", 0, [1]), ("t", 1, [True])), "`partitions[1]`"),
        (reassignment(("t", -1, [1])), "is not a partition"),
        (reassignment(("t", 0, [])), "needs at least one replica"),
        pytest.param(reassignment(("t", 0, list(range(201)))), "201 brokers; the limit is 200", id="brokers"),
        pytest.param("".join(row(f"t{n}") for n in range(10_001)), "10,001 topics", id="topics"),
        pytest.param("".join(row(partition=n) for n in range(10_001)), "10,001 partitions", id="partitions"),
        pytest.param("".join(row(f"{n:0240}") for n in range(8000)), "the limit of 2 MiB", id="bytes"),
    ],
)
def test_an_invalid_layout_is_reported_at_its_key(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, text: str, message: str
) -> None:
    monkeypatch.setattr("kcontroller_chaos.campaign.expansion.MAX_ENTRIES", 10_000)  # smaller input is faster to read
    monkeypatch.setattr("kcontroller_chaos.campaign.expansion.MAX_FILE_BYTES", 2 * 2**20)
    with pytest.raises(UsageError) as raised:
        load_campaign(written(tmp_path, text))
    assert "c.toml:5: `cluster." in str(raised.value)
    assert message in str(raised.value)


@pytest.mark.parametrize(
    ("campaign", "message"),
    [
        (CAMPAIGN.replace("layout.txt", "gone.txt"), "gone.txt: cannot be read"),
        (CAMPAIGN.replace('"layout.txt"', "3"), ":5: `cluster.layout`: 3 is not a file name"),
        (CAMPAIGN + "nodes = 3\n", ":6: `cluster.nodes`: the layout's broker 7 is not a node"),
        (CAMPAIGN + "nodes = [7, 1001]\n", ":6: `cluster.nodes`: the layout's broker 1002 is not a node"),
        (CAMPAIGN + "nodes = ['7']\n", ":6: `cluster.nodes`"),
        (CAMPAIGN + 'racks = { 8 = "a" }\n', ":6: `cluster.racks`: '8' is not a node"),
        (CAMPAIGN + '[[topics]]\nname = "orders"\n', ":7: `topics.name`: the layout already has the topic 'orders'"),
        (CAMPAIGN + '[[topics]]\nname = "t"\n[[topics]]\nname = "t"\n', ":9: `topics.name`: duplicate"),
        (
            CAMPAIGN + '[[faults]]\nkind = "kill"\nat_s = 1\ntarget = "node:0"',
            ":9: `faults.target`: there is no node 0",
        ),
        (CAMPAIGN + '[system]\ncommand = "true {zk}"\n', ":5: `cluster.layout`: this key needs built-in nodes"),
        ('cluster = { layout = "layout.txt" }\n' + HEAD, ":1: `cluster.layout`: a layout cannot be combined"),
        ('topics = [{ name = "t" }]\n' + CAMPAIGN, ":6: `cluster.layout`: a layout cannot be combined"),
    ],
)
def test_errors_name_the_lines_of_the_original_file(tmp_path: Path, campaign: str, message: str) -> None:
    with pytest.raises(UsageError) as raised:
        load_campaign(written(tmp_path, PASTED, campaign))
    assert message in str(raised.value)


@pytest.mark.parametrize(("nodes", "ids"), [("", ORDERS.brokers), ("nodes = [1002, 9, 7, 1001]\n", (7, 9, 1001, 1002))])
def test_a_spec_needs_no_layout_file(tmp_path: Path, nodes: str, ids: tuple[int, ...]) -> None:
    file = written(tmp_path, PASTED, CAMPAIGN + nodes + '[[topics]]\nname = "own"')
    serialised, loaded = RunSpec.from_file(file).to_json(), load_campaign(file)
    (tmp_path / "layout.txt").unlink()
    assert RunSpec.from_json(serialised).load_campaign() == loaded
    assert (loaded.cluster.nodes, loaded.cluster.ids) == (len(ids), ids)
    config = {"cleanup.policy": "compact", "retention.ms": "86400000"}
    assert loaded.topics == (
        TopicSpec(name="own", partitions=1, replication_factor=1),
        TopicSpec(name="orders", partitions=2, replication_factor=2, replicas=ORDERS.topics["orders"], config=config),
    )


def test_a_campaign_given_as_text_reads_no_layout(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r"RunSpec\.from_file"):
        RunSpec(campaign=CAMPAIGN, file=str(written(tmp_path, PASTED))).load_campaign()


@pytest.mark.parametrize("encodings", [("utf-8", "utf-16-le"), ("utf-16", "utf-8")])
def test_an_export_in_two_encodings_is_rejected(tmp_path, encodings):
    row = "\tTopic: {}\tPartition: {}\tLeader: 1\tReplicas: 1,2\tIsr: 1,2\r\n"
    rows = ["".join(row.format(topic, number) for number in range(100)) for topic in ("a", "b")]
    path = tmp_path / "layout.txt"
    path.write_bytes(b"".join(map(str.encode, rows, encodings, strict=True)))
    with pytest.raises(UsageError, match="mixes UTF-8 with UTF-16"):
        read_layout(path)
