"""Which faults on requests a campaign may have on each backend, and which ones the generator draws."""

import pytest

from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.search import RunSpec
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.request_faults import FATAL, TRUE_ERRORS

HEAD = 'campaign = { name = "requests", duration_s = 60 }\ntopics = [{ name = "orders" }]\n'
CLIENT = 'workload = [{ kind = "command", command = "true {bootstrap}", consumes = ["orders"] }]\n'
KINDS = '["produce_error", "request_error", "drop_reply", "hold_request"]'


def spec_of(*tables, backend="kafka"):
    return RunSpec(campaign=HEAD + "".join(tables), file="requests.toml", backend=backend)


def listed(keys):
    return f"faults = [{{ {keys}, at_s = 1 }}]\n"


COMMIT_ERROR = 'kind = "request_error", request = "OffsetCommit", error = "NOT_COORDINATOR"'


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ('kind = "request_error"', "needs `request`.*use one of Fetch"),
        ('kind = "request_error", request = "EndTxn"', "needs `error`.*PRODUCER_FENCED"),
        ('kind = "request_error", request = "Heartbeat", error = "COORDINATOR_LOAD_IN_PROGRESS"', "does not answer"),
        ('kind = "produce_error", error = "OUT_OF_ORDER_SEQUENCE_NUMBER"', "does not answer.*NOT_ENOUGH_REPLICAS"),
        ('kind = "request_error", request = "Produce"', "which has `produce_error`"),
        ('kind = "drop_reply"', "needs a `request` that clients send"),
        ('kind = "hold_request", request = "StopReplica"', "StopReplica needs built-in nodes"),
        ('kind = "drop_reply", request = "Fetch", group = "billing"', "a Fetch request names no group"),
        ('kind = "drop_reply", request = "Heartbeat", topic = "orders"', "a Heartbeat request names no topic"),
        (f'{COMMIT_ERROR}, target = "all"', "use `brokers` for every broker"),
    ],
)
def test_an_impossible_fault_is_refused(keys, message):
    with pytest.raises(UsageError, match=f"(?s){message}"):
        spec_of(CLIENT, listed(keys)).check()


@pytest.mark.parametrize(
    ("cluster", "message"),
    [
        ("controllers = 1", "a cluster with `controllers` has none"),
        ('security = "SSL", config = { "ssl.enabled.protocols" = "TLSv1.2" }', "hide the setting ssl.enabled"),
    ],
)
def test_a_cluster_without_a_relay_is_refused(cluster, message):
    with pytest.raises(UsageError, match=message):
        spec_of(f"cluster = {{ {cluster} }}\n", CLIENT, listed(COMMIT_ERROR)).check()


@pytest.mark.parametrize(
    "keys", [COMMIT_ERROR, 'kind = "hold_request", request = "Produce"', 'kind = "produce_error", topic = "orders"']
)
def test_built_in_nodes_name_the_backend_that_has_the_fault(keys):
    with pytest.raises(UsageError, match="kafka"):
        spec_of(CLIENT, listed(keys), backend="process").check()


def test_a_fault_that_could_hit_only_built_in_workloads_is_refused():
    with pytest.raises(UsageError, match="spares the built-in workloads"):
        spec_of('workload = [{ kind = "produce" }]\n', listed('kind = "produce_error"')).check()


@pytest.mark.parametrize(("backend", "target"), [("kafka", "brokers"), ("process", "controller")])
def test_the_default_target(backend, target):
    (fault,) = spec_of(CLIENT, listed('kind = "produce_error"'), backend=backend).load_campaign().faults
    assert fault.target == target


def test_the_generator_draws_only_what_a_correct_program_survives():
    campaign = spec_of(CLIENT, f"generator = {{ faults = {KINDS} }}\n").load_campaign()
    actions = [action for seed in range(20) for action in build_schedule(campaign, seed).actions]
    assert {action.target for action in actions} == {"brokers"}
    assert len({action.kind for action in actions}) == 4
    for action in actions:
        if error := action.parameters.get("error"):
            assert error in TRUE_ERRORS[action.parameters.get("request", "Produce")]
            assert error not in FATAL


def test_the_plan_shows_the_schedule_of_the_chosen_backend(tmp_path, capsys):
    file = tmp_path / "requests.toml"
    file.write_text(HEAD + 'workload = [{ kind = "command", command = "true" }]\n' + listed('kind = "produce_error"'))
    assert main(["campaign", "plan", str(file), "--backend", "kafka"]) == 0
    assert "produce_error  brokers" in capsys.readouterr().out
