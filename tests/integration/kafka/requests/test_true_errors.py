"""Gives each accepted error, and a lost response to each request, to a correct copier in four libraries.

No record may be lost, and transactions may duplicate none. Set KC_ALL_ERRORS=1 for the whole matrix.
"""

import gc
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial

import pytest

from pytest_kcontroller.model.request_faults import CLIENT_REQUESTS, TRUE_ERRORS
from tests.tools import copiers
from tests.tools.relayed_clusters import KAFKA_3, KAFKA_4, committed_values, on_kafka

pytestmark = [
    pytest.mark.jvm,
    pytest.mark.exhaustive,
    # A client that an error has ended leaves its sockets and tasks to the garbage collector.
    pytest.mark.filterwarnings("ignore::ResourceWarning", "ignore::pytest.PytestUnraisableExceptionWarning"),
]

VALUES = list("abcd")
MAX_STARTS = 3
LOST_REPLY = "lost-reply"
ALL_CASES = [(request, error) for request, errors in TRUE_ERRORS.items() for error in errors]
ALL_CASES += [(request, LOST_REPLY) for request in CLIENT_REQUESTS]
CASES = ALL_CASES if os.environ.get("KC_ALL_ERRORS") else ALL_CASES[::6]
BEFORE_KAFKA_4 = ("AddPartitionsToTxn", "AddOffsetsToTxn")
"""Java's producer sends neither to Kafka 4."""
NOT_FOR_AIOKAFKA = (("TxnOffsetCommit", "UNKNOWN_MEMBER_ID"), ("TxnOffsetCommit", "ILLEGAL_GENERATION"))
"""Its request names no member."""
OF_TRANSACTIONS = ("InitProducerId", *BEFORE_KAFKA_4, "TxnOffsetCommit", "EndTxn")


@pytest.fixture(autouse=True)
def collect_ended_clients():
    """Otherwise a later test would get their warnings."""
    yield
    gc.collect()


def fault_of(request, error):
    if error == LOST_REPLY:
        return {"kind": "drop_reply", "request": request}
    if request == "Produce":
        return {"kind": "produce_error", "error": error}
    return {"kind": "request_error", "request": request, "error": error}


def run_with_restarts(copy):
    for _ in range(MAX_STARTS - 1):
        try:
            return copy()
        except Exception as error:  # noqa: BLE001 - as a supervisor would
            print(f"restarted after {error!r}")
    return copy()


@pytest.fixture
def check_copiers(cluster, chaos, java, new_topic):
    def check(request, error):
        atomic = request in OF_TRANSACTIONS or error in ("TRANSACTION_ABORTABLE", "INVALID_PRODUCER_EPOCH")
        protocol = "consumer" if request == "ConsumerGroupHeartbeat" else "classic"
        libraries = {"java": partial(java, "copy"), "confluent": partial(copiers.with_confluent_kafka, cluster)}
        if protocol == "classic":
            libraries["python"] = partial(copiers.with_kafka_python, cluster)
        if protocol == "classic" and (request, error) not in NOT_FOR_AIOKAFKA:
            libraries["aio"] = partial(copiers.with_aiokafka, cluster)
        source = new_topic("source", VALUES)
        sinks = {new_topic(name): copy for name, copy in libraries.items()}

        with ExitStack() as faults, ThreadPoolExecutor() as pool:
            for sink in sinks:
                faults.enter_context(chaos.fault(**fault_of(request, error), client_id=sink, count=1))
            copies = [partial(copy, source, sink, len(VALUES), atomic, protocol) for sink, copy in sinks.items()]
            list(pool.map(run_with_restarts, copies))

        for sink in sinks:
            cluster.wait_until(lambda sink=sink: VALUES[-1] in committed_values(cluster, sink))
            copied = committed_values(cluster, sink)
            assert (copied if atomic else list(dict.fromkeys(copied))) == VALUES, sink

    return check


@on_kafka(KAFKA_4)
class TestOnKafka4:
    @pytest.mark.parametrize(("api", "error"), [case for case in CASES if case[0] not in BEFORE_KAFKA_4])
    def test_a_correct_copier_holds(self, check_copiers, api, error):
        check_copiers(api, error)


@on_kafka(KAFKA_3)
class TestOnKafka3:
    @pytest.mark.parametrize(("api", "error"), [case for case in CASES if case[0] in BEFORE_KAFKA_4])
    def test_a_correct_copier_holds(self, check_copiers, api, error):
        check_copiers(api, error)
