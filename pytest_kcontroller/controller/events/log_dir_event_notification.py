"""LogDirEventNotification: a broker reports a failed log directory (KIP-112)."""

from dataclasses import dataclass

from pytest_kcontroller.controller.events.event import TermEvent
from pytest_kcontroller.controller.notifications import notifications
from pytest_kcontroller.controller.term import Term
from pytest_kcontroller.controller.transitions import ReplicaState, ReplicaTransition
from pytest_kcontroller.zookeeper.znodes import LOG_DIR_EVENT_NOTIFICATION, decode_log_dir_event


@dataclass(frozen=True, slots=True)
class LogDirEventNotification(TermEvent):
    """Finds the replicas that a broker has lost (KafkaController.processLogDirEventNotification).

    The notification names only the broker. The controller sends it a LeaderAndIsr for all its replicas, and the
    response identifies the failed ones.
    """

    name = "LogDirEventNotification"
    source = "the children of /log_dir_event_notification"
    metric = "LogDirChangeRateAndTimeMs"

    async def process(self, term: Term) -> None:
        async with notifications(term, LOG_DIR_EVENT_NOTIFICATION, decode_log_dir_event) as brokers:
            for broker in brokers:
                if broker not in term.context.brokers:
                    term.skipped.report(LOG_DIR_EVENT_NOTIFICATION, f"ignored broker {broker}, which is not registered")
            online = ReplicaTransition(target=ReplicaState.ONLINE, cause=self.name)
            await term.replicas.transition(term.context.replicas_on(dict.fromkeys(brokers)), online)
