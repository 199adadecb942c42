"""timeline.json and recovery times, computed from small histories."""

import json
import shutil
import xml.etree.ElementTree as ElementTree
from itertools import count
from pathlib import Path
from typing import Any

from kcontroller_chaos.evaluation.timeline import timeline
from kcontroller_chaos.evaluation.verdict import evaluate_history, evaluate_run
from kcontroller_chaos.evaluation.windows import MAX_EVENTS
from kcontroller_chaos.history.read import History, build_history
from kcontroller_chaos.history.rundir import RunDirectory
from kcontroller_chaos.znode_invariants import one_owner
from pytest_kcontroller.runtime.real import RunStart
from tests.tools.leaders_plot import picture

LOG = Path(__file__).parents[2] / "data/zookeeper_log"
_SEQ = count()


def event(t_us: int, kind: str, writer: str = "engine", **fields: Any) -> dict[str, Any]:
    return {"writer": writer, "seq": next(_SEQ), "t_us": t_us, "kind": kind, **fields}


def txn(t_us: int, session: str, type: str = "multi", cxid: int = 1, **written: Any) -> dict[str, Any]:
    ops = [
        {"type": "delete" if value is None else "set", "path": path, "data": value and json.dumps(value)}
        for path, value in written.items()
    ]
    return event(t_us, "zk.txn", "zookeeper", zxid=t_us, session=session, type=type, cxid=cxid, ops=ops)


def elected(t_us: int, session: str, node: int, epoch: int) -> dict[str, Any]:
    election = txn(t_us, session, **{"/controller": {"brokerid": node}, "/controller_epoch": epoch})
    election["ops"][0] |= {"type": "create", "ephemeral": True}
    return election


def state(t_us: int, session: str, epoch: int, leader: int, leader_epoch: int) -> dict[str, Any]:
    value = {"controller_epoch": epoch, "leader": leader, "isr": [1, 2], "leader_epoch": leader_epoch}
    return txn(t_us, session, **{"/brokers/topics/t/partitions/0/state": value})


def fault_event(step: str, t_us: int, name: str = "f", kind: str = "kill", **fields: Any) -> dict[str, Any]:
    asked = {"nodes": [1], "sessions": ["0xa"], "zxid": t_us} if step == "asked" else {}
    common = {"fault": name, "fault_kind": kind, "mode": None, "node": 1, "session": "0xa"}
    return event(t_us, f"fault.{step}", **{**common, **asked, **fields})


def timeline_of(*events: dict[str, Any]) -> dict[str, Any]:
    history = History(tuple(sorted(events, key=lambda e: (e["t_us"], e["writer"], e["seq"]))))
    return timeline(history, evaluate_history(history))


ZOMBIE = (
    event(1, "run.started"),
    txn(2, "0xa", "create-session"),
    txn(3, "0xb", "create-session"),
    event(4, "zk.state", "node-1", state="connected", session="0xa"),
    event(4, "zk.state", "node-2", state="connected", session="0xb"),
    txn(5, "0x9", **{"/brokers/topics/t": {"partitions": {"0": [1, 2]}}}),
    elected(6, "0xa", 1, 1),
    event(7, "controller.elected", "node-1", epoch=1, session="0xa"),
    state(8, "0xa", 1, 1, 0),
    event(10, "zk.state", "node-1", state="suspended", session="0xa"),
    txn(20, "0xa", "close-session", cxid=0),
    elected(30, "0xb", 2, 2),
    event(31, "controller.elected", "node-2", epoch=2, session="0xb"),
    state(40, "0xb", 2, -1, 1),
    state(50, "0xb", 2, 2, 2),
    event(60, "zk.state", "node-1", state="expired", session="0xa"),
    event(61, "controller.resigned", "node-1", epoch=1, reason="the session expired"),
)


def test_keeps_zookeeper_and_node_views() -> None:
    result = timeline_of(*ZOMBIE)

    spans = [(c["view"], c["node"], c["epoch"], c["from_us"], c["to_us"]) for c in result["controllers"]]
    assert spans == [
        ("zookeeper", 1, 1, 6, 20), ("zookeeper", 2, 2, 30, None), ("node", 1, 1, 7, 61), ("node", 2, 2, 31, None),
    ]  # fmt: skip
    of_node_1 = [
        (s["view"], s["state"], s["from_us"], s["to_us"], s["ended"]) for s in result["sessions"] if s["node"] == 1
    ]
    assert of_node_1 == [
        ("zookeeper", "alive", 2, 20, "expired"),
        ("client", "connected", 4, 10, None),
        ("client", "suspended", 10, 60, None),
        ("client", "expired", 60, None, None),
    ]


def test_leaderless_partition_is_a_gap() -> None:
    spans = [
        (s["leader"], s["leader_epoch"], s["controller_epoch"], s["from_us"], s["to_us"])
        for s in timeline_of(*ZOMBIE)["leaders"]
    ]
    assert spans == [(None, None, None, 5, 8), (1, 0, 1, 8, 40), (None, 1, 2, 40, 50), (2, 2, 2, 50, None)]


def test_process_exit_ends_node_spans() -> None:
    result = timeline_of(
        event(1, "node.started", "node-1", node=1, pid=5),
        event(2, "zk.state", "node-1", state="connected", session="0xa"),
        event(3, "controller.elected", "node-1", epoch=1, session="0xa"),
        event(9, "process.exited", node=1, status=-9),
        event(20, "node.started", "node-1.2", node=1, pid=6),
        event(21, "zk.state", "node-1.2", state="connected", session="0xc"),
    )
    assert [(c["from_us"], c["to_us"]) for c in result["controllers"]] == [(3, 9)]
    assert [(s["session"], s["node"], s["to_us"]) for s in result["sessions"]] == [("0xa", 1, 9), ("0xc", 1, None)]


def test_violation_window_marks_witness_and_drops_low_rank_events() -> None:
    answers = [
        event(1_000_000 + n, "leader.answered", "node-2", topic="t", partition=0, leader=2, leader_epoch=2, epoch=2)
        for n in range(3 * MAX_EVENTS)
    ]
    far = event(5_000_000, "controller.resigned", "node-2", epoch=2, reason="far away")
    (window,) = timeline_of(*ZOMBIE, *answers, fault_event("asked", 900_000), state(1_000_001, "0xa", 1, 1, 3), far)[
        "windows"
    ][:1]

    assert (window["about"], window["name"]) == ("invariant", "no-stale-epoch-write")
    (witness,) = [e for e in window["events"] if e["witness"]]
    assert witness["text"] == (
        "accepts from node 1 (session 0xa): /brokers/topics/t/partitions/0/state: leader 1, ISR [1, 2], "
        "controller epoch 1; zxid 0xf4241"
    )
    texts = [e["text"] for e in window["events"]]
    assert (
        "fault f (kill on node 1): asked" in texts and "resigned as controller of epoch 1: the session expired" in texts
    )
    assert not any("far away" in text for text in texts)
    assert len(texts) == MAX_EVENTS and window["left_out"] == 3 * MAX_EVENTS + len(ZOMBIE) - 1 + 2 - MAX_EVENTS
    assert [e["t_us"] for e in window["events"]] == sorted(e["t_us"] for e in window["events"])


def test_unobserved_fault_has_window_and_reason() -> None:
    unseen = (
        fault_event("asked", 70),
        fault_event("applied", 71),
        fault_event("not-observed", 90, why="not within 5 s"),
    )
    result = timeline_of(*ZOMBIE, *unseen, fault_event("healed", 95))
    (window,) = [w for w in result["windows"] if w["about"] == "fault"]
    assert (window["name"], window["at_us"]) == ("f", 90)
    (witness,) = [e["text"] for e in window["events"] if e["witness"]]
    assert witness == "fault f (kill on node 1): not observed, not within 5 s"
    assert [f["why"] for f in result["faults"]] == ["not-observed: not within 5 s"]


def test_killed_and_empty_runs_have_a_timeline(tmp_path: Path) -> None:
    campaign = {"name": "x", "file": "x.toml", "sha256": ""}
    empty = RunDirectory.create(tmp_path, campaign, 1, RunStart(10**18, 0), backend="process").path
    evaluate_run(empty)
    assert json.loads((empty / "timeline.json").read_text())["last_us"] == 0
    killed = RunDirectory.create(tmp_path, campaign, 2, RunStart(10**18, 0), backend="process").path
    shutil.copy(LOG / "log.1", killed / "zookeeper")
    line = json.dumps(event(1, "zk.state", "node-0", state="connected", session="0x1"))
    (killed / "history/node-0.jsonl").write_text(f'{line}\n{{"wri')
    evaluate_run(killed)
    result = json.loads((killed / "timeline.json").read_text())
    assert (result["ended_us"], len(result["leaders"]), result["windows"]) == (None, 2, [])
    assert [c["view"] for c in result["controllers"]] == ["zookeeper", "zookeeper"]


def recoveries(*events: dict[str, Any]) -> dict[str, tuple[str, int | None]]:
    history = History(tuple(sorted(events, key=lambda e: (e["t_us"], e["writer"], e["seq"]))))
    return {
        entry["fault"]: (entry["recovered"], entry["recovery_us"]) for entry in evaluate_history(history)["recovery"]
    }


STATE = {"leader": 2, "leader_epoch": 0, "isr": [2]}
LED = {"topic": "t", "partition": 0, "replicas": [1, 2], **STATE, "version": 0}
METADATA = {"controller": 2, "brokers": {"2": "h:1"}, "partitions": {"t-0": {**STATE, "partition_epoch": 0}}}
END = (
    event(0, "node.started", "node-2", node=2, pid=1),
    event(890, "broker.become-leader", "node-2", topic="t", partition=0, leader=2, leader_epoch=0, broker_epoch=1),
    event(900, "node.status", node=2, active=True, session="0xb"),
    event(900, "node.metadata", node=2, metadata=METADATA),
    event(
        901, "zk.tree", controller=2, controller_owner="0xb", brokers=[2], partitions=[LED], deleting=[], electing=[]
    ),
)


def test_election_before_observation_is_attributed_to_its_fault() -> None:
    first = [
        fault_event("asked", 1, "first"),
        fault_event("applied", 2, "first"),
        fault_event("observed", 3, "first", evidence={}),
    ]
    second = [
        fault_event("asked", 100, "second"), fault_event("applied", 110, "second"),
        fault_event("observed", 150, "second", evidence={"t_us": 120}),
    ]  # fmt: skip
    failover = event(141, "controller.failover", "node-2", epoch=2)
    healed = [fault_event("healed", 200, name) for name in ("first", "second")]

    result = recoveries(*first, *second, elected(130, "0xb", 2, 2), failover, *healed, *END)

    assert result == {"first": ("nothing to recover", None), "second": ("yes", 21)}


def moved(t_us: int, epoch: int, reason: str = "offline") -> list[dict[str, Any]]:
    """Broker 2 becomes the leader of t-0 and responds 3 microseconds later."""
    columns = {"partition": [0], "leader_epoch": [epoch]}
    elects = {"epoch": 2, "reason": reason, "topics": {"t": {**columns, "leader": [2], "isr": [[2]]}}}
    return [
        state(t_us, "0xb", 2, 2, epoch),
        event(t_us + 1, "leader.elected", "node-2", **elects),
        event(t_us + 3, "leader.answered", "node-2", leader=2, epoch=2, topics={"t": columns}),
    ]


def injected(name: str, at_us: int, observed_us: int, session: str = "0xa", **evidence: Any) -> list[dict[str, Any]]:
    return [
        fault_event("asked", at_us, name, sessions=[session]),
        fault_event("applied", at_us + 1, name),
        fault_event("observed", observed_us, name, evidence=evidence),
    ]


def test_recovery_counts_from_causing_effect() -> None:
    """ZooKeeper expires a paused node's session while a second, harmless fault is active."""
    pause, cut = injected("pause", 10, 12), injected("cut", 30, 35, "0xb")
    closed = txn(50, "0xa", "close-session", cxid=0)
    result = recoveries(*pause, *cut, closed, *moved(60, 1), *END)
    assert result == {"pause": ("yes", 13), "cut": ("nothing to recover", None)}


def test_leader_change_during_controlled_shutdown_is_attributed_to_stop() -> None:
    """Leadership moves before the session closes and before the fault is observed."""
    before, stop = injected("before", 10, 12, "0xb"), injected("stop", 30, 50, zxid=45, t_us=45)
    closed = txn(45, "0xa", "close-session")
    assert recoveries(*before, *stop, *moved(40, 1), closed, *END) == {
        "before": ("nothing to recover", None),
        "stop": ("yes", 12),
    }


def test_attribution_uses_zxid_order() -> None:
    """ZooKeeper's clock is far off. That changes the duration, but not the attribution."""
    expiry = injected("expiry", 10, 55, zxid=50, t_us=5)
    closed = txn(50, "0xa", "close-session", cxid=0) | {"t_us": 5}
    late = txn(51, "0xb", **{"/controller": {"brokerid": 2}, "/controller_epoch": 2}) | {"t_us": 2}
    failover = event(70, "controller.failover", "node-2", epoch=2)
    assert recoveries(*expiry, closed, late, failover, *END) == {"expiry": ("yes", 65)}
    assert recoveries(*expiry, closed, late | {"zxid": 9}, failover, *END)["expiry"][0] == "nothing to recover"


def test_new_topic_is_not_a_recovery() -> None:
    assert recoveries(*injected("f", 10, 12), *moved(60, 0, "new"), *END) == {"f": ("nothing to recover", None)}


def test_recovery_ends_when_last_leader_responds() -> None:
    unanswered = moved(40, 1)[:2]
    assert recoveries(*injected("f", 10, 12), *unanswered, *moved(60, 2), *END) == {"f": ("yes", 52)}
    assert recoveries(*injected("f", 10, 12), *moved(40, 1), *moved(60, 2)[:2], *END) == {"f": ("no", None)}


def test_distinguishes_unfinished_recovery_from_nothing_to_recover() -> None:
    seen = [fault_event("asked", 1), fault_event("applied", 2), fault_event("observed", 3, evidence={})]
    assert recoveries(*seen, *END) == {"f": ("nothing to recover", None)}
    assert recoveries(*seen) == {"f": ("no", None)}, "the run was killed before it converged"
    assert recoveries(*seen, elected(10, "0xb", 2, 2), *END) == {"f": ("no", None)}, "no failover was seen"


def test_cluster_failure_is_environment_error_unless_violation_is_proven() -> None:
    failed = event(950, "run.failed", error="ZooKeeper did not start")
    result = evaluate_history(History((failed,)))
    assert result["overall"] == "environment"
    assert result["parts"]["injected"]["detail"] == "the cluster failed: ZooKeeper did not start"
    assert evaluate_history(History((*ZOMBIE, state(70, "0xa", 1, 1, 3), failed)))["overall"] == "violated"


def owning(t_us: int, session: str) -> dict[str, Any]:
    op = {"type": "create", "path": "/my/leader", "data": "", "ephemeral": True}
    return {**txn(t_us, session, "create"), "ops": [op]}


def program_output(t_us: int, node: int, **what: Any) -> dict[str, Any]:
    return event(t_us, "program.said", f"node-{node}", node=node, said=what, since_us=t_us, at_us=None)


SPLIT_BRAIN = build_history(
    [
        txn(1, "0xa", "create-session"), event(1, "session.granted", node=1, session="0xa", timeout_ms=9),
        txn(2, "0xb", "create-session"), event(2, "session.granted", node=2, session="0xb", timeout_ms=9),
        owning(5, "0xa"), program_output(6, 1, leads="/my/leader"),
        fault_event("asked", 10, kind="pause"), fault_event("applied", 10, kind="pause"),
        txn(20, "0xa", "close-session", cxid=0), owning(21, "0xb"), program_output(22, 2, leads="/my/leader", epoch=2),
        fault_event("healed", 30, kind="pause"), program_output(40, 1, follows="/my/leader"), event(50, "run.ended"),
    ]
)  # fmt: skip


def test_owner_spans_from_zookeeper_and_program() -> None:
    result = timeline(SPLIT_BRAIN, evaluate_history(SPLIT_BRAIN, None, one_owner("/my/leader")))
    spans = [(o["view"], o["node"], o["epoch"], o["from_us"], o["to_us"]) for o in result["owners"]]
    assert spans == [
        ("zookeeper", 1, None, 5, 20), ("zookeeper", 2, None, 21, None),
        ("program", 1, None, 6, 40), ("program", 2, 2, 22, None),
    ]  # fmt: skip
    assert {o["path"] for o in result["owners"]} == {"/my/leader"}
    assert timeline_of(*SPLIT_BRAIN.events)["owners"] == [], "no invariant names this path"


def test_plot_has_row_per_owner_and_claimant(tmp_path: Path) -> None:
    value = timeline(SPLIT_BRAIN, evaluate_history(SPLIT_BRAIN, None, one_owner("/my/leader")))
    (tmp_path / "timeline.json").write_text(json.dumps(value), encoding="utf-8")
    svg = ElementTree.fromstring(picture(tmp_path))
    texts = ["".join(one.itertext()) for one in svg.iter("{http://www.w3.org/2000/svg}text")]
    rows = ["OWNER OF /my/leader", "in ZooKeeper", "node 1 claims", "node 2 claims", "node 1: ZooKeeper"]
    assert [row for row in rows if row not in texts] == []
    assert not [text for text in texts if "client" in text], "no client state was recorded"
