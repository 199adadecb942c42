"""The `admin_client` workload, which manages one topic after another and sends invalid requests.

See docs/2-other-uses/kafka-records.md.
"""

from contextlib import closing, suppress
from dataclasses import dataclass
from itertools import count

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.history.operations import ADMIN_CLIENT, ADMIN_REQUEST
from kcontroller_chaos.workloads._admin_script import Step, script
from kcontroller_chaos.workloads._records import MAX_RATE
from kcontroller_chaos.workloads.process import Process
from kcontroller_chaos.workloads.workload import Workload
from pytest_kcontroller.cluster.capabilities import BROKERS
from pytest_kcontroller.cluster.records import Client, ClientError
from pytest_kcontroller.cluster.records.connections import Connection
from pytest_kcontroller.infra.timing import scaled
from pytest_kcontroller.wire.errors import ErrorCode
from pytest_kcontroller.wire.messages import MetadataRequest


@dataclass(frozen=True, kw_only=True)
class AdminClient(Workload):
    """Creates, describes, changes and deletes its own topics with Kafka's admin requests, valid and invalid ones."""

    kind = ADMIN_CLIENT
    needs = (BROKERS,)

    rate: float = parameter(4, "requests per second", least=0.01, most=MAX_RATE)
    timeout_s: float = parameter(2, "timeout of one request; the broker gets half", unit="s", least=0.1, most=600)

    def stop_s(self) -> float:
        return 2 * self.timeout_s + 1

    async def run(self, on: Process) -> None:
        for number in count():
            if not await on.tick(self.rate):
                return
            with closing(Client(on.cluster, client_id=on.workload)) as client, suppress(ClientError):
                await self._manage(on, client, f"{on.workload}-{number}")

    async def _manage(self, on: Process, client: Client, topic: str) -> None:
        """Runs a topic's script against the node that some broker names as the controller. Raises ClientError.

        All steps use one connection, so that each sees the effects of the earlier ones. After an unexpected response, the
        topic's state is unknown, and the topic is left as it is.
        """
        if not (running := on.cluster.running):
            return
        timeout_s = scaled(self.timeout_s)
        metadata = await client.connection(on.rng.choice(running)).request(MetadataRequest(topics=[]), timeout_s)
        brokers = [broker for broker in metadata.brokers if broker.node_id not in on.cluster.controllers]
        if metadata.controller_id not in on.cluster.all_nodes or not brokers:
            return
        controller = client.connection(metadata.controller_id)
        for step in script(topic, len(brokers), round(timeout_s * 500), on.rng):
            if step.read is None and not await on.tick(self.rate):
                return
            if not await _perform(on, controller, topic, step, timeout_s):
                return


async def _perform(on: Process, connection: Connection, topic: str, step: Step, timeout_s: float) -> bool:
    """Records one request and its response, and returns whether that has the expected error code."""
    operation = on.invoke(
        ADMIN_REQUEST,
        what=step.what,
        topic=topic,
        node=connection.node,
        timeout_ms=getattr(step.request, "timeout_ms", 0),
        expected_error=step.error.name,
        expected_value=step.value,
    )
    try:
        response = await connection.request(step.request, timeout_s)
    except ClientError as failure:
        operation.info(failure.error, responded=False)
        return False
    if (code := step.error_in(response)) == ErrorCode.NONE:
        operation.ok(responded=True, value=None if step.read is None else step.read(response))
    else:
        is_rejection = code == step.error and code != ErrorCode.REQUEST_TIMED_OUT
        (operation.fail if is_rejection else operation.info)(ClientError(code, step.what).error, responded=True)
    return code == step.error
