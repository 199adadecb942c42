"""The commands and notes that `kcontroller rebalance` prints for a cluster that is busy or partly down."""

import io
import json
import subprocess
import threading
from pathlib import Path

import pytest

from kcontroller_plugins import RankingSelector, RankingStrategy
from pytest_kcontroller.cli import main
from pytest_kcontroller.hookspecs import hookimpl
from tests.tools.plan_page import printed_commands

REPLICAS = [(1, 3, 2), (3, 2, 4), (2, 4, 1), (4, 1, 3)]
RACKS = {1: "a", 2: "a", 3: "b", 4: "b"}
TYPED_RACKS = ["--racks", "1=a,2=a,3=b,4=b"]
DRAIN = ["--assignment", "fewest-moves", "--brokers", "1,3,4"]
PROGRESS_SHOWN = threading.Event()


class SpareController(RankingSelector):
    name = "spare-controller"
    defines_preferred_leader = True

    def rank(self, partition, broker):
        return broker == partition.cluster.controller


class WaitsForProgress(RankingSelector):
    name = "waits-for-progress"
    defines_preferred_leader = True

    def rank(self, partition, broker):
        return PROGRESS_SHOWN.wait()


class OnlySpareOnNine(RankingStrategy):
    name = "only-spare-on-nine"

    def allows(self, slot, broker):
        return (broker.id == 9) == (slot.request.topic == "spare")


@hookimpl
def kcontroller_assignment_strategies():
    return [OnlySpareOnNine]


@hookimpl
def kcontroller_leader_selectors():
    return [SpareController, WaitsForProgress]


@pytest.fixture(autouse=True)
def _directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def export(*, live=(1, 2, 3, 4), controller=1, racks=RACKS, leaders=()):
    """Writes what kcat, kafka-topics and kafka-broker-api-versions print. `leaders` overrides some by partition."""
    kcat = [f" {len(live)} brokers:"]
    kcat += [f"  broker {broker} at host:9092{' (controller)' * (broker == controller)}" for broker in live]
    kcat.append('  topic "orders" with 4 partitions:')
    described = []
    for number, replicas in enumerate(REPLICAS):
        isr = [broker for broker in replicas if broker in live]
        leader = dict(leaders).get(number, isr[0])
        all_ids, isr_ids = (",".join(map(str, ids)) for ids in (replicas, isr))
        kcat.append(f"    partition {number}, leader {leader}, replicas: {all_ids}, isrs: {isr_ids}")
        described.append(f"Topic: orders Partition: {number} Leader: {leader} Replicas: {all_ids} Isr: {isr_ids}\n")
    Path("kcat.txt").write_text("\n".join(kcat))
    Path("topics.txt").write_text("".join(described))
    versions = [f"host:9092 (id: {broker} rack: {racks.get(broker, 'null')}) -> (\n)\n" for broker in live]
    Path("racks.txt").write_text("".join(versions))


def summary(capsys, *options, status=0):
    assert main(["rebalance", *options, "--plugin", __name__]) == status
    return capsys.readouterr().err


@pytest.mark.parametrize(
    "files", [["kcat.txt", *TYPED_RACKS], ["topics.txt", "--racks", "racks.txt"]], ids=["kcat", "api-versions"]
)
@pytest.mark.parametrize("racks", [RACKS, {}], ids=["racks", "no racks"])
def test_only_the_drain_of_a_dead_broker_has_no_throttle(capsys, files, racks):
    export(racks=racks)
    running = summary(capsys, *files, *DRAIN)
    export(racks=racks, live=(1, 3, 4))
    dead = summary(capsys, *files, *DRAIN)

    assert "--execute --throttle" in running and "--verify\n" in running and "down" not in running
    assert "--execute >> plan.json.log" in dead and "--verify --preserve-throttles" in dead
    assert "broker 2 is down" in dead and "copying is unlimited" in dead
    assert dead.endswith("must show no replica on broker 2\n")
    assert "Kafka 2.6 or later" in dead


def test_typed_racks_do_not_show_that_a_broker_is_down(capsys):
    export()
    Path("racks.txt").write_text("1=a,3=b,4=b")

    text = summary(capsys, "topics.txt", "--racks", "racks.txt", *DRAIN)

    assert "--throttle" in text and "down" not in text


@pytest.mark.parametrize(("fenced", "status"), [("true", 2), ("false", 0)])
def test_a_fenced_broker_is_down(capsys, fenced, status):
    export()
    entry = f"id: 3 rack: {RACKS[3]}"
    Path("racks.txt").write_text(Path("racks.txt").read_text().replace(entry, f"{entry} isFenced: {fenced}"))

    text = summary(capsys, "topics.txt", "--racks", "racks.txt", *DRAIN, status=status)

    assert ("broker 3 is down" in text) == (fenced == "true")


def test_a_plan_that_names_a_dead_broker_is_refused(capsys):
    export(live=(1, 3, 4))
    selector = ["topics.txt", "--selector", "same-rack", "--racks", "racks.txt"]

    assert "without a rack: [2] (broker 2 is down" in summary(capsys, *selector, status=2)
    text = summary(capsys, *selector, "--racks", "2=a", "-o", "plan.json", status=2)
    assert "Kafka would reject the plan" in text and "broker 2 is down, according to racks.txt" in text
    assert not Path("plan.json").exists()


def mark_offline(broker):
    """Adds Confluent's field `Offline:` to each partition that has `broker` as a replica, but not in its ISR."""
    lines = []
    for line in Path("topics.txt").read_text().splitlines():
        replicas, isr = line.partition("Replicas:")[2].split("Isr:")
        is_offline = str(broker) in replicas and str(broker) not in isr
        lines.append(f"{line} Offline: {broker if is_offline else ''}\n")
    Path("topics.txt").write_text("".join(lines))


def test_a_broker_that_the_layout_calls_offline_can_only_be_drained(capsys):
    export(live=(1, 3, 4))
    mark_offline(2)
    plan = ["topics.txt", *TYPED_RACKS, "--assignment", "fewest-moves", "--brokers"]

    assert "dead broker (broker 2 is down, according to topics.txt)" in summary(capsys, *plan, "2,3,4", status=2)
    drain = summary(capsys, *plan, "1,3,4,5", "--racks", "5=a")
    assert "--execute >> plan.json.log" in drain and "copying is unlimited" in drain


@pytest.mark.parametrize("evidence", ["an ISR", "a list"])
def test_a_broker_with_a_failed_disk_is_not_down(capsys, evidence):
    export()
    Path("racks.txt").rename("all.txt")
    export(live=(1, 3, 4))
    if evidence == "an ISR":
        Path("topics.txt").write_text(Path("topics.txt").read_text().replace("Isr: 1,3\n", "Isr: 1,3,2\n"))
    mark_offline(2)
    racks = TYPED_RACKS if evidence == "an ISR" else ["--racks", "all.txt"]

    text = summary(capsys, "topics.txt", *racks, *DRAIN)

    assert "--execute --throttle" in text and "broker 2 is down" not in text


@pytest.mark.parametrize(
    ("in_layout", "in_racks", "note"),
    [
        ((1, 3, 4), (1, 2, 3, 4), "no partition with a leader has broker 2 in sync"),
        ((1, 2, 3, 4), (1, 3, 4), "the files disagree"),
    ],
)
def test_a_list_of_brokers_from_another_time_gets_a_note(capsys, in_layout, in_racks, note):
    export(live=in_racks)
    assert note not in summary(capsys, "topics.txt", "--racks", "racks.txt", *DRAIN)
    Path("racks.txt").rename("older.txt")
    export(live=in_layout)

    assert note in summary(capsys, "topics.txt", "--racks", "older.txt", *DRAIN)


@pytest.mark.parametrize(("broker", "status"), [(3, 2), (2, 0)], ids=["target", "drained"])
def test_a_broker_that_did_not_answer_can_only_be_drained(capsys, broker, status):
    export()
    entry = f"(id: {broker} rack: {RACKS[broker]}) -> "
    error = "ERROR: org.apache.kafka.common.errors.DisconnectException"
    Path("racks.txt").write_text(Path("racks.txt").read_text().replace(f"{entry}(\n)", entry + error))

    text = summary(capsys, "topics.txt", "--racks", "racks.txt", *DRAIN, status=status)

    assert f"broker {broker}" in text and "printed an error" in text and "export again" in text


@pytest.mark.parametrize(
    ("replicas", "isr", "live", "status"),
    [
        ("1,3,2,4", "1,3,2", (1, 2, 3, 4), 2),
        ("1,3,2,4", "1,3,2,4", (1, 2, 3, 4), 0),
        ("1,3,2,4", "1,3,4", (1, 3, 4), 0),
        ("1,3,2", "1,3", (1, 2, 3, 4), 0),
    ],
    ids=["moving", "in sync", "dead", "lagging"],
)
def test_kcat_shows_a_move_as_extra_replicas_with_a_live_one_out_of_sync(capsys, replicas, isr, live, status):
    export(live=(*live, 5), racks={})
    lines = Path("kcat.txt").read_text().splitlines()
    lines[-4] = f"    partition 0, leader 1, replicas: {replicas}, isrs: {isr}"
    Path("kcat.txt").write_text("\n".join(lines))
    drain = ["--assignment", "fewest-moves", "--brokers", "1,3,4,5", "--racks", "racks.txt"]

    text = summary(capsys, "kcat.txt", *drain, status=status)

    assert ("seem to be moving: orders-0" in text) == bool(status)


@pytest.mark.parametrize("partitions", [1, 2])
@pytest.mark.parametrize(("replicas", "status"), [("3,4,1,2", 2), ("1,2,6", 0)], ids=["moving", "dead"])
def test_kcat_shows_a_move_of_all_partitions_of_a_topic(capsys, partitions, replicas, status):
    export(live=(1, 2, 3, 4, 5))
    lines = [Path("kcat.txt").read_text(), f'  topic "moved" with {partitions} partitions:']
    lines += [f"    partition {number}, leader 1, replicas: {replicas}, isrs: 1,2" for number in range(partitions)]
    Path("kcat.txt").write_text("\n".join(lines))
    drain = ["--assignment", "fewest-moves", "--brokers", "2-5", *TYPED_RACKS, "--racks", "5=b"]

    text = summary(capsys, "kcat.txt", *drain, status=status)

    assert ("seem to be moving: moved-0" in text) == bool(status)


@pytest.mark.parametrize(
    ("states", "status"),
    [
        pytest.param([("1,2,3", "1,2,3"), ("4,5,2,3,1", "2,3,1")], 2, id="one moves"),
        pytest.param([("4,5,1,2,3", "1,2,3"), ("4,5,2,3,1", "2,3,1")], 2, id="all move"),
        pytest.param([("1,2,3", "1,2"), ("2,3,1", "2,1")], 2, id="all move or lag"),
        pytest.param([("3,1", "1"), ("3,2", "2")], 2, id="all move with one replica"),
        pytest.param([("1,2,3", "1,2"), ("2,4,1", "2,4,1")], 0, id="one lags"),
        pytest.param([("1,2,3", "1,2,3"), ("2,3,1,4", "2,3,1,4")], 0, id="more replicas in sync"),
    ],
)
def test_kafka_topics_may_show_a_move_without_marking_it(capsys, states, status):
    factor = len(states[0][0].split(","))  # the tool prints that of the first partition
    lines = [f"Topic: orders\tPartitionCount: 2\tReplicationFactor: {factor}\tConfigs: "]
    for number, (replicas, isr) in enumerate(states):
        lines.append(f"\tTopic: orders\tPartition: {number}\tLeader: {isr[0]}\tReplicas: {replicas}\tIsr: {isr}")
    Path("topics.txt").write_text("\n".join(lines))
    drain = ["--assignment", "fewest-moves", "--brokers", "1,2,4,5", *TYPED_RACKS, "--racks", "5=b"]

    text = summary(capsys, "topics.txt", *drain, status=status)

    assert ("seem to be moving" in text) == bool(status)


@pytest.mark.parametrize(("live", "status"), [((1, 2, 3, 4), 2), ((1, 2, 4), 0)], ids=["live", "down"])
def test_a_topic_is_settled_if_the_broker_that_lags_is_known_to_be_down(capsys, live, status):
    export(live=live)
    header = "Topic: orders\tPartitionCount: 1\tReplicationFactor: 3\tConfigs: \n"
    Path("topics.txt").write_text(f"{header}\tTopic: orders\tPartition: 0\tLeader: 1\tReplicas: 1,3,2\tIsr: 1,2\n")
    drain = ["--assignment", "fewest-moves", "--brokers", "1,2,4", "--racks", "racks.txt"]

    text = summary(capsys, "topics.txt", *drain, status=status)

    assert ("no partition is settled in orders" in text) == bool(status)


@pytest.mark.parametrize("status", [0, 1])
def test_the_execute_command_keeps_kafkas_status_and_shows_its_error(capsys, status):
    export()
    execute = printed_commands(summary(capsys, "topics.txt", *TYPED_RACKS, *DRAIN))[0]
    stand_in = execute.replace("kafka-reassign-partitions.sh", f"sh -c 'echo the response; exit {status}' --")

    done = subprocess.run(["sh", "-c", stand_in], capture_output=True, text=True)

    assert done.returncode == status
    assert done.stdout == "the response\n" * status
    assert Path("plan.json.log").read_text() == "the response\n"


def test_kafkas_list_may_have_a_broker_without_replicas(capsys):
    export(live=(1, 2, 3, 4, 5), racks={**RACKS, 5: "b"})

    assert "stay empty" in summary(capsys, "topics.txt", "--racks", "racks.txt", "--assignment", "fewest-moves")


def test_plugins_check_says_why_a_dead_broker_has_no_rack(capsys):
    export(live=(1, 3, 4))

    assert main(["plugins", "check", "striped", "--layout", "topics.txt", "--broker-racks", "racks.txt"]) == 2
    assert "broker 2 is down" in capsys.readouterr().err


def test_a_mistyped_new_broker_is_down(capsys):
    export()

    text = summary(capsys, "kcat.txt", "--assignment", "fewest-moves", "--brokers", "1,3,4,55", status=2)

    assert "broker 55 is down" in text and "--execute" not in text


def test_a_dead_broker_outside_the_plan_keeps_the_throttle(capsys):
    export()
    spare = '\n  topic "spare" with 1 partitions:\n    partition 0, leader -1, replicas: 9, isrs: 9\n'
    Path("kcat.txt").write_text(Path("kcat.txt").read_text() + spare)

    options = ["--assignment", "only-spare-on-nine", "--keep-replicas", "--brokers", "1,3,4,9"]

    text = summary(capsys, "kcat.txt", *options, *TYPED_RACKS, "--racks", "9=a")

    assert "note: broker 9 is down" in text and "--execute --throttle" in text


@pytest.mark.parametrize(
    ("files", "live", "controller"),
    [
        (["kcat.txt"], (1, 2, 3, 4), 3),
        (["topics.txt"], (1, 2, 3, 4), 1),
    ],
)
def test_a_selector_gets_kcats_controller_or_the_lowest_live_id(capsys, files, live, controller):
    export(live=live, controller=3)

    assert (
        main(["rebalance", *files, *TYPED_RACKS, "--plugin", __name__, "--selector", "spare-controller", "--json"]) == 0
    )

    document = json.loads(capsys.readouterr().out)
    assert document["controller"] == controller
    assert [row["id"] for row in document["after"]["brokers"] if not row["leaders"]] == [controller]


def test_the_assumed_controller_is_not_down(capsys):
    export(live=(2, 3, 4))
    Path("topics.txt").write_text(
        "Topic: a Partition: 0 Leader: 2 Replicas: 2,3 Isr: 2,3\nTopic: b Partition: 0 Leader: 4 Replicas: 4,1 Isr: 4\n"
    )

    text = summary(capsys, "topics.txt", "--racks", "racks.txt", *TYPED_RACKS, "--selector", "spare-controller")

    assert "assumed controller: broker 2," in text


def test_notes_count_the_leaders_that_the_plan_does_not_announce(capsys):
    export(leaders={0: 3, 1: 2, 2: 1})

    text = summary(capsys, "topics.txt", "--selector", "spare-controller")

    assert "changes 2 of 4 partitions" in text
    assert "first replica does not lead: 2 (broker 1 leads 1, broker 2 leads 1)" in text
    assert "elect with --all-topic-partitions" in text
    assert "the election also moves" not in text

    export(leaders={3: 3})
    text = summary(capsys, "topics.txt", "--selector", "spare-controller")
    assert "the election also moves the leaders of 1 partition" in text
    assert "--all-topic-partitions" not in text

    export(live=(1, 2, 3))
    assert "the election also moves" not in summary(capsys, "topics.txt", "--selector", "spare-controller")


@pytest.mark.parametrize(
    ("out", "log", "status"),
    [
        ("plan.json", "plan.json.log", 2),
        ("plan.json", "plan.json.part.log", 2),
        ("plan[1].json", "plan[1].json.rollback.log", 2),
        (None, "plan.json.log", 2),
        ("plan[1].json", "plan1.json.log", 0),
        ("plan.json", "plan.json.old", 0),
        ("next.json", "plan.json.log", 0),
    ],
)
def test_a_name_with_the_log_of_an_earlier_plan_is_refused(capsys, out, log, status):
    export()
    Path(log).touch()

    text = summary(capsys, "topics.txt", *TYPED_RACKS, *DRAIN, *(["-o", out] if out else []), status=status)

    assert (f"{log}: already exists" in text) == bool(status)
    assert Path(out or "plan.json").exists() == (status == 0)


def test_a_terminal_shows_the_progress_of_a_long_plan(monkeypatch):
    class Terminal(io.StringIO):
        def isatty(self):
            return True

        def write(self, text):
            if "choosing replica 1: " in text:
                PROGRESS_SHOWN.set()
            return super().write(text)

    export()
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr("sys.stderr", Terminal())
    monkeypatch.setattr("pytest_kcontroller.cli.placement.rebalance.QUIET_S", 0.01)
    monkeypatch.setattr("pytest_kcontroller.cli.output.screen.TERMINAL_INTERVAL_S", 0.01)

    status = main(
        ["rebalance", "topics.txt", "--plugin", __name__, "--selector", "waits-for-progress", "--limit-s", "60"]
    )

    assert status == 0 and PROGRESS_SHOWN.is_set()


def test_a_selector_gets_only_a_controller_that_is_among_its_brokers(capsys):
    export(live=(1, 2, 3, 4, 5), controller=5)
    options = ["kcat.txt", "--selector", "spare-controller"]

    assert "assumed controller (kcat names broker 5, which has no replica;" in summary(capsys, *options)
    assert "\ncontroller: broker 5," in summary(capsys, *options, "--racks", "1=a,2=b,3=c,4=a,5=b")
