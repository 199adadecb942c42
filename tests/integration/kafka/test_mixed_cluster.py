"""A Kafka 3.9.1 broker among three built-in nodes. Each side takes turns as the controller of the other."""

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from kazoo.exceptions import NoNodeError

from pytest_kcontroller import KafkaRelease, KafkaReleases, KCluster, ReleaseBroker
from tests.tools.waiting import wait_until

BUILTIN, KAFKA = (0, 1, 2), 3
SESSION_MS = 3000
TOPICS = {"ours": {0: (0, 1, 2), 1: (1, 2, 0), 2: (2, 0, 1)}, "theirs": {0: (KAFKA,)}}


class Mixed:
    """Nodes 0 to 2 are built-in, and broker 3 is Apache Kafka."""

    def __init__(self, kcluster: KCluster, kafka: ReleaseBroker) -> None:
        self.kcluster, self.kafka, self.zk = kcluster, kafka, kcluster.zk

    # --- reading ZooKeeper

    def read(self, path: str) -> dict[str, Any] | None:
        """Returns None for a missing znode. One request, because the brokers write concurrently."""
        try:
            found: dict[str, Any] = json.loads(self.zk.get(path)[0])
        except NoNodeError:
            return None
        return found

    def controller(self) -> int | None:
        found = self.read("/controller")
        return None if found is None else int(found["brokerid"])

    def live(self) -> list[int]:
        return sorted(int(name) for name in self.zk.get_children("/brokers/ids"))

    def state(self, topic: str, partition: int) -> dict[str, Any] | None:
        return self.read(f"/brokers/topics/{topic}/partitions/{partition}/state")

    def leaderless(self) -> list[str]:
        """Returns the partitions that have a live replica but no live leader."""
        live, found = self.live(), list[str]()
        for topic in self.zk.get_children("/brokers/topics"):
            for number, replicas in json.loads(self.zk.get(f"/brokers/topics/{topic}")[0])["partitions"].items():
                state = self.state(topic, int(number))
                if {*replicas} & {*live} and (state is None or state["leader"] not in live):
                    found.append(f"{topic}-{number}: {state}")
        return found

    # --- moving the controller

    def delete(self) -> None:
        """Deletes /controller once Kafka watches it again. Kafka would miss an earlier deletion (UNWATCHED-CONTROLLER)."""
        wait_until(self.kafka_watches, lambda: self.zk.command(b"wchp"))
        self.zk.delete("/controller")

    def kafka_watches(self) -> bool:
        """Returns True if `wchp` lists Kafka's session among the watchers of /controller."""
        there = self.zk.exists(f"/brokers/ids/{KAFKA}")
        _, _, below = f"\n{self.zk.command(b'wchp')}".partition("\n/controller\n")
        return there is not None and hex(there.ephemeralOwner) in below.partition("\n/")[0].split()

    def kill(self) -> None:
        """Kills the controller, waits for its session to expire, and restarts it."""
        controller = self.controller()
        if controller == KAFKA:
            self.kafka.kill()
        else:
            assert controller is not None
            self.kcluster.kill(controller)
        wait_until(lambda: controller not in self.live(), self.live)
        if controller == KAFKA:
            self.kafka.start()
        else:
            self.kcluster.restart(controller)

    def expire(self) -> None:
        """Keeps the controller from reaching ZooKeeper until its session expires."""
        controller = self.controller()
        if controller == KAFKA:
            self.kafka.pause()
            wait_until(lambda: KAFKA not in self.live(), self.live)
            self.kafka.resume()
        else:
            assert controller is not None
            self.kcluster.expire_session(controller, "natural")
        wait_until(lambda: controller in self.live(), self.live)

    def pass_to(self, to_kafka: bool, how: Callable[[], None]) -> None:
        """Deposes the controller with `how`, and pauses the other side so that the chosen side wins the election."""
        how()
        with self.paused(kafka=not to_kafka):
            while (now := self.controller()) is None or (now == KAFKA) is not to_kafka:
                if now is not None:
                    self.delete() if to_kafka else self.zk.delete("/controller")  # a paused broker sets no new watch
                wait_until(lambda: self.controller() is not None, self.live)
        wait_until(lambda: not self.leaderless(), self.leaderless)

    @contextmanager
    def paused(self, *, kafka: bool) -> Iterator[None]:
        if kafka:
            self.kafka.pause()
        else:
            for node in BUILTIN:
                self.kcluster.pause(node)
        try:
            yield
        finally:
            if kafka:
                self.kafka.resume()
            else:
                for node in BUILTIN:
                    self.kcluster.resume(node)

    def create(self, topic: str, assignment: dict[int, tuple[int, ...]]) -> None:
        """Creates the topic by writing its znode, which works with either controller."""
        partitions = {str(number): list(replicas) for number, replicas in assignment.items()}
        self.zk.create(f"/brokers/topics/{topic}", json.dumps({"version": 1, "partitions": partitions}).encode())
        wait_until(lambda: not self.leaderless(), self.leaderless)

    # --- checking what the brokers received

    def kafka_leads(self, topic: str, partition: int) -> None:
        """Waits until Kafka logs that it leads the partition."""
        said = f"Leader {topic}-{partition} with topic id "
        wait_until(lambda: said in self.kafka.log.read_text(errors="replace"), self.kafka.last_lines)

    def builtin_leads(self, topic: str) -> None:
        def said() -> bool:
            return any(topic in event["topics"] for event in self.kcluster.khistory.of("broker.become-leader"))

        wait_until(said, lambda: f"nobody leads {topic}")


@pytest.mark.exhaustive
@pytest.mark.kcontroller(session_timeout_ms=SESSION_MS, backends=["process"])
def test_controller_moves_between_builtin_nodes_and_kafka(
    kcluster: KCluster, kafka_release: KafkaReleases, tmp_path: Path
) -> None:
    release = kafka_release("3.9.1")
    kafka = release.start_broker(
        kcluster,
        id=KAFKA,
        config={
            "auto.leader.rebalance.enable": False,
            "zookeeper.session.timeout.ms": SESSION_MS,
            "replica.lag.time.max.ms": 2000,
        },
    )
    mixed = Mixed(kcluster, kafka)
    for topic, assignment in TOPICS.items():
        mixed.create(topic, assignment)
    for number, how in enumerate((mixed.delete, mixed.kill, mixed.expire)):
        for side, to_kafka in (("theirs", True), ("ours", False)):
            mixed.pass_to(to_kafka=to_kafka, how=how)
            name = f"made-by-{side}-{number}"
            mixed.create(name, {0: (0, 1), 1: (KAFKA,)})
            mixed.kafka_leads(name, 1)
            mixed.builtin_leads(name)
    assert kcluster.controller_epoch > 6
    check_kafka_tools(mixed, release, tmp_path)
    check_kafka_leader_shrinks_isr(mixed)
    kafka.stop()
    assert "Controlled shutdown request returned successfully" in kafka.log.read_text()
    kcluster.wait_until_converged()
    kcluster.check()


def check_kafka_tools(mixed: Mixed, release: KafkaRelease, tmp_path: Path) -> None:
    """The tools bootstrap from the Kafka broker, which directs them to the controller."""
    bootstrap = ("--bootstrap-server", mixed.kafka.bootstrap_server)
    output = release.tool("kafka-topics", *bootstrap, "--create", "--topic", "tooled", "--replica-assignment", "0:1")
    assert "Created topic tooled." in output
    plan = tmp_path / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "tooled", "partition": 0, "replicas": [1, 0]}]}))
    output = release.tool("kafka-reassign-partitions", *bootstrap, "--reassignment-json-file", str(plan), "--execute")
    assert "Successfully started partition reassignment for tooled-0" in output
    one = ("--election-type", "preferred", "--topic", "tooled", "--partition", "0")
    assert "Successfully completed leader election" in release.tool("kafka-leader-election", *bootstrap, *one)
    assert (mixed.state("tooled", 0) or {})["leader"] == 1


def check_kafka_leader_shrinks_isr(mixed: Mixed) -> None:
    """A built-in node fetches no records, so the Kafka leader drops it from the ISR. It is then reassigned away."""
    mixed.create("half", {0: (KAFKA, 0)})
    wait_until(lambda: (mixed.state("half", 0) or {})["isr"] == [KAFKA], lambda: mixed.state("half", 0))
    moved = {"version": 1, "partitions": [{"topic": "half", "partition": 0, "replicas": [KAFKA]}]}
    mixed.zk.create("/admin/reassign_partitions", json.dumps(moved).encode())
    wait_until(lambda: not mixed.zk.exists("/admin/reassign_partitions"), lambda: mixed.state("half", 0))
    assert json.loads(mixed.zk.get("/brokers/topics/half")[0])["partitions"] == {"0": [KAFKA]}
