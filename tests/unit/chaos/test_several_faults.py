"""Several faults at once, and one fault on several nodes: their claims, their order and their steps."""

import asyncio
from types import SimpleNamespace

import pytest

from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.campaign.schedule import Schedule
from kcontroller_chaos.faults import Fault
from kcontroller_chaos.faults.kill import Kill
from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.injection import EVERYTHING, NETWORK, PROCESS, SESSION, TASKS
from kcontroller_chaos.runner.admission import Admission
from kcontroller_chaos.runner.claims import Claims
from kcontroller_chaos.runner.fault_runner import FaultRunner
from kcontroller_chaos.runner.order import LATE_US, Order
from kcontroller_chaos.runner.wrappers import Group
from kcontroller_chaos.search import InProcessExecutor, RunSpec
from pytest_kcontroller.errors import EnvironmentFailure


def members(*nodes):
    return [SimpleNamespace(fault="f", node=node, session=100 + node, cluster=None) for node in nodes]


# --- claims ---


def test_fault_claims_each_resource_on_each_node():
    claims = Claims().of([PROCESS, SESSION], members(0, 1), running=range(4))
    assert claims == [(PROCESS, 0), (SESSION, 100), (PROCESS, 1), (SESSION, 101)]


@pytest.mark.parametrize(
    ("held", "claims_network"),
    [((PROCESS, 1), True), ((PROCESS, 0), False), ((PROCESS, 7), False), ((TASKS, 1), False)],
)
def test_process_fault_claims_the_network_if_no_two_nodes_stay_unaffected(held, claims_network):
    claims = Claims({"idle": [], "other": [held]})
    assert ((NETWORK, None) in claims.of([PROCESS], members(0), running=range(3))) is claims_network


def test_every_holder_of_any_claim_conflicts():
    claims = Claims({"a": [(PROCESS, 1)], "b": [(TASKS, 2), (PROCESS, 1)], "c": [(PROCESS, 10)], "idle": []})
    assert claims.holders([(PROCESS, 0), (PROCESS, 1)]) == ["a", "b"]
    assert claims.holders([(EVERYTHING, None)]) == ["a", "b", "c"]
    claims.take([(EVERYTHING, None)], "outage")
    assert claims.holders([(PROCESS, 0)]) == ["outage"]


def test_release_affects_only_its_fault_and_node():
    claims = Claims({"kill-1": [(PROCESS, 1), (TASKS, 1), (SESSION, 1), (PROCESS, 2)], "kill-10": [(PROCESS, 1)]})
    claims.release_node("kill-1", 1)
    assert claims.taken == {"kill-1": [(SESSION, 1), (PROCESS, 2)], "kill-10": [(PROCESS, 1)]}
    claims.release("kill-1")
    assert list(claims.taken) == ["kill-10"]


# --- order ---


def order_of(clock, **relations):
    actions = tuple(Action(id=name, definition=Kill(), stream=name, at_us=1000) for name in ("a", "b", "c"))
    return Order(Schedule(1, actions, **relations), SimpleNamespace(now_us=lambda: clock.now_us)), actions


def test_time_since_the_predecessors_counts_from_the_last_to_end():
    clock = SimpleNamespace(now_us=0)
    order, (a, b, _) = order_of(clock, follows={"c": ("a", "b")})
    assert order.since_predecessors_us("c") is None
    order.begin(a)
    order.begin(b)
    order.end("a")
    clock.now_us = 30
    assert order.since_predecessors_us("c") == 0
    order.end("b")
    clock.now_us = 100
    assert order.since_predecessors_us("c") == 70


def test_fault_waits_if_any_holder_is_its_predecessor():
    order, _ = order_of(SimpleNamespace(now_us=0), follows={"c": ("b",)})
    assert order.must_wait_for("c", ["a", "b"])
    assert not order.must_wait_for("c", ["a"])
    assert not order.must_wait_for("b", ["c"])


@pytest.mark.parametrize(("late_us", "reported_us"), [(LATE_US, 0), (LATE_US + 1, LATE_US + 1)])
def test_delay_is_reported_only_beyond_the_jitter_and_behind_another_fault(late_us, reported_us):
    clock = SimpleNamespace(now_us=500)
    order, actions = order_of(clock, follows={"b": ("a",)}, during={"c": ("a",)})
    clock.now_us += 1000 + late_us
    assert [order.begin(action) for action in actions] == [0, reported_us, reported_us]


@pytest.mark.parametrize(("running", "node"), [((0, 1, 2), 1), ((0, 2), 2), ((0,), 1)])
def test_same_is_the_first_running_node_of_the_named_fault(running, node):
    asked = [{"kind": "fault.asked", "fault": name, "nodes": nodes} for name, nodes in (("a-10", [0]), ("a-1", [1, 2]))]
    feed = SimpleNamespace(find=lambda matches: next(filter(matches, asked)))
    clock = SimpleNamespace(now_us=lambda: 0)
    action = Action(id="b", definition=Kill(), stream="b", target="same", when="recovering:a-1")
    schedule = Schedule(1, (action,))
    admission = Admission(SimpleNamespace(all_running=running), feed, clock, schedule, Order(schedule, clock))
    assert asyncio.run(admission.resolve(action)) == (node,)


# --- steps ---


def scripted(calls, failing, *, misses=False):
    """Returns a fault that appends each call to `calls`, and fails those in `failing`."""

    def call(step, on):
        calls.append(f"{step} {on.node}")
        if calls[-1] in failing:
            raise EnvironmentFailure(calls[-1])

    class Scripted(Fault):
        kind = "scripted"
        may_miss = misses

        async def inject(self, on):
            call("inject", on)

        async def observe(self, on):
            call("observe", on)
            return {}

        async def verify_active(self, on):
            call("verify", on)

        async def heal(self, on):
            call("heal", on)

        def within_s(self, on):
            return 60 + on.node

    return Scripted()


def steps_of(fault, nodes, **options):
    events = []
    asyncio.run(FaultRunner(events.append, fault, members(*nodes), "others", **options).run(None))
    return [f"{event.kind.removeprefix('fault.')} {getattr(event, 'why', '')}".strip() for event in events]


@pytest.mark.parametrize(
    ("failing", "steps"),
    [
        ([], ["applied", "observed", "healed"]),
        (["inject 1"], ["not-applied inject 1"]),
        (["heal 0", "heal 1"], ["applied", "observed", "not-healed heal 0"]),
        (["heal 2"], ["applied", "observed", "not-healed heal 2"]),
    ],
)
def test_every_node_is_healed_whichever_step_fails(failing, steps):
    calls = []
    assert steps_of(scripted(calls, failing), [0, 1, 2]) == steps
    assert calls[-3:] == ["heal 0", "heal 1", "heal 2"]


def test_fault_must_last_on_every_node():
    calls = []
    assert steps_of(scripted(calls, ["verify 2"]), [0, 1, 2])[2].startswith("not-lasting verify 2")
    assert calls[:3] == ["inject 0", "inject 1", "inject 2"]


def test_group_has_the_time_of_its_slowest_node():
    nodes = members(1, 5, 2)
    assert Group(scripted([], []), nodes).within_s(nodes[0]) == 65


@pytest.mark.parametrize(
    ("failing", "misses", "options", "steps"),
    [
        (["inject 0"], False, {"if_possible": True}, ["skipped inject 0"]),
        (["inject 0", "heal 0"], False, {"if_possible": True}, ["not-healed heal 0"]),
        (["observe 0"], True, {"if_possible": True}, ["applied", "skipped observe 0"]),
        (["observe 0"], False, {"if_possible": True}, ["applied", "not-observed observe 0", "healed"]),
        (["observe 0"], True, {}, ["applied", "not-observed observe 0", "healed"]),
        (["observe 0"], True, {"if_possible": True, "noop": True}, ["applied", "not-observed observe 0", "healed"]),
    ],
)
def test_which_failures_skip_an_optional_fault(failing, misses, options, steps):
    assert steps_of(scripted([], failing, misses=misses), [0], **options) == steps


# --- on the simulator ---

CAMPAIGN = """
campaign = { name = "several", duration_s = 1 }
cluster = { session_timeout_ms = 1000 }
topics = [{ name = "my-orders", replicas = [[1]] }, { name = "my-orders-1", replicas = [[2]] }]
faults = [
    { id = "a", kind = "pause", target = "leader-of:my-orders-0", at_s = 0, duration_s = 0.1 },
    { id = "b", kind = "session_expiry", mode = "server", target = "leader-of:my-orders-1-0", at_s = 0 },
    { id = "c", kind = "session_expiry", mode = "client", target = "node:0", at_s = 0 },
]
"""


def test_noop_omits_each_listed_kind_or_mode_and_no_other(tmp_path):
    noop = "pause,session_expiry:server"
    spec = RunSpec(campaign=CAMPAIGN, seed=1, backend="sim", out=str(tmp_path), noop_fault=noop)
    (run,) = InProcessExecutor().run([spec])
    events = read_history(run.directory / "history").events
    outcomes = {
        event["fault"]: (event["node"], event["kind"]) for event in events if event["kind"].endswith("observed")
    }
    assert outcomes == {"a": (1, "fault.not-observed"), "b": (2, "fault.not-observed"), "c": (0, "fault.observed")}
