"""Third-party producers meet rejected requests and dropped responses."""

import json
from pathlib import Path
from typing import Any

import pytest

from pytest_kcontroller import KCluster
from pytest_kcontroller.cli import main
from tests.tools import order_producers
from tests.tools.leaked_sockets import IGNORED
from tests.tools.order_producers import CLIENTS
from tests.tools.tiers import exhaustive, exhaustive_except

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings(IGNORED),
    pytest.mark.filterwarnings("ignore::DeprecationWarning"),
]
CAMPAIGN = """
[campaign]
name = "orders"
duration_s = 1

[cluster]
nodes = 1
session_timeout_ms = 15000

[[topics]]
name = "orders"

[[workload]]
kind = "command"
command = '{{python}} {program} {client} {{bootstrap}} {policy}'
ready = 'log:"ok", "f": "produce"'
expect = [{{topic = "orders"}}]
catch_up_s = 1

[[faults]]
kind = "produce_error"
error = "MESSAGE_TOO_LARGE"
at_s = 0
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize("idempotent", [False, True], ids=["plain", "idempotent"])
@pytest.mark.parametrize("client", exhaustive_except(list(CLIENTS), "confluent-kafka"))
@pytest.mark.kcontroller(backend="process", nodes=1, session_timeout_ms=15_000)
def test_duplicates_retries_and_errors(kcluster: KCluster, chaos: Any, client: str, idempotent: bool) -> None:
    kcluster.create_topic("orders")
    kcluster.wait_until_converged()
    with CLIENTS[client](kcluster.bootstrap_servers, idempotent=idempotent) as send:
        with chaos.fault("drop_reply", request="Produce"):
            assert send(b"dropped") is None
        with chaos.fault("produce_error", error="REQUEST_TIMED_OUT", count=1):
            assert send(b"timed out") is None
        with chaos.fault("produce_error", error="NOT_ENOUGH_REPLICAS", count=2):
            assert send(b"retried") is None
        with chaos.fault("produce_error", error="MESSAGE_TOO_LARGE"):
            assert send(b"rejected") in ("MSG_SIZE_TOO_LARGE", "MessageSizeTooLargeError")
        later_error = send(b"later")

    skips_sequence = idempotent and client != "confluent-kafka"  # only librdkafka starts a new epoch
    assert (later_error is not None) == skips_sequence, later_error
    copies = 1 if idempotent else 2
    expected = [b"dropped"] * copies + [b"timed out"] * copies + [b"retried"]
    if not skips_sequence:
        expected.append(b"later")
    assert [record.value for record in kcluster.consume("orders")] == expected
    kcluster.check()


@pytest.mark.parametrize(("policy", "violated"), [("drop", ["expected-messages-arrive"]), exhaustive("resend", [])])
@pytest.mark.parametrize("client", exhaustive_except(list(CLIENTS), "confluent-kafka"))
def test_an_application_must_send_a_rejected_record_again(
    tmp_path: Path, client: str, policy: str, violated: list[str]
) -> None:
    file = tmp_path / "orders.toml"
    file.write_text(CAMPAIGN.format(program=order_producers.__file__, client=client, policy=policy))
    main(["campaign", "run", str(file), "--backend", "process", "--out", str(tmp_path)])
    (path,) = tmp_path.glob("orders/*/verdicts.json")
    verdicts = json.loads(path.read_text())
    assert [one["name"] for one in verdicts["invariants"] if one["verdict"] == "violated"] == violated
    assert verdicts["overall"] == ("violated" if violated else "held"), verdicts["parts"]
