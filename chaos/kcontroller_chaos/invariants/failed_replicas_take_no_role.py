"""After a log directory fails, its replicas become neither leader nor follower until the broker restarts.

A broker with several log directories must reject the replicas of a failed one until it restarts. A replica recreated
elsewhere would be empty.
"""

from kcontroller_chaos.checking import SAFETY, Verdict
from kcontroller_chaos.history.read import History
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.model.history import BrokerBecomeFollower, BrokerBecomeLeader, BrokerLogDirOffline


class FailedReplicasTakeNoRole(Invariant):
    name = "failed-replicas-take-no-role"
    kind = SAFETY
    expected = "no replica becomes leader or follower after its process has reported its log directory as failed"
    source = "KIP-112; kafka.server.ReplicaManager (HostedPartition.Offline)"

    def check(self, history: History) -> Verdict:
        failed: dict[tuple[str, str], int] = {}
        for offline in history.of(BrokerLogDirOffline):
            for name in offline["partitions"]:
                failed.setdefault((offline["writer"], name), offline["seq"])
        if not failed:
            return Verdict.of(0)
        for event in history.rows(BrokerBecomeLeader, BrokerBecomeFollower):
            writer = str(event["writer"])
            name = f"{event['topic']}-{event['partition']}"
            failure_seq = failed.get((writer, name))
            if failure_seq is None or int(event["seq"]) < failure_seq:
                continue
            role = "leader" if event["kind"] == BrokerBecomeLeader.kind else "follower"
            seen = f"{writer} became {role} of {name}, whose log directory had failed"
            witness = {"writer": writer, "seq": event["seq"], "t_us": event["t_us"], "topic": event["topic"]}
            witness |= {"partition": event["partition"], "leader_epoch": event["leader_epoch"]}
            return Verdict.violated(len(failed), seen=seen, where=f"{writer}, {name}", witness=witness)
        return Verdict.of(len(failed))
