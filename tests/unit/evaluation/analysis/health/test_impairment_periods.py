"""From when to when a fault, a hold point or a stall impairs node 1, and which cause it names."""

import pytest

from kcontroller_chaos.analysis.health.impairments import Part
from kcontroller_chaos.analysis.health.model import Health
from kcontroller_chaos.analysis.health.stalls import unstalled
from kcontroller_chaos.effects import Exit, Pause, SessionEnd, ZooKeeperDown, ZooKeeperIsolation, ZooKeeperLag
from tests.tools.histories.cluster_duties import cluster, dies, restarts
from tests.tools.histories.events import S, action, at, fault, history
from tests.tools.histories.servers import isolation, lag, move, observed
from tests.tools.histories.service_events import expired, of_node, opened, put


def impairments(part, events):
    return Health(cluster(*events), session_timeout_ms=3000).impairments(part, node=1)


def periods_s(part, events):
    return [(impairment.start_us / S, impairment.end_us / S) for impairment in impairments(part, events)]


POINT = "controller.event"
REACHED = of_node(1, 10, "hold.reached", point=POINT)
STOP = fault(10, 20, Exit(graceful=True))
PARTS = {
    "stopping until its next start": (Part.STOPPING, [*STOP, *restarts(12, 2), *restarts(15, 1)], [(10, 15)]),
    "stopped as it starts": (Part.STOPPING, [*restarts(10, 1), *STOP], [(10, 20)]),
    "a kill is no shutdown": (Part.STOPPING, fault(10, 20, Exit()), []),
    "fault without effects": (Part.TASKS, fault(10, 20), [(10, 20)]),
    "fault with effects": (Part.TASKS, fault(10, 20, Pause()), []),
    "held until its next start": (Part.EVENTS, [REACHED, *restarts(15, 1)], [(10, 15)]),
    "lost response": (Part.EVENTS, [of_node(1, 10, "answer.lost", point=POINT)], [(10, 10)]),
}


@pytest.mark.parametrize(("part", "events", "periods"), PARTS.values(), ids=PARTS)
def test_when_a_part_of_the_node_is_impaired(part, events, periods):
    assert periods_s(part, events) == periods


def test_a_node_may_be_frozen_until_its_fault_is_applied():
    asked, applied, healed = fault(10, 20, Exit())
    assert periods_s(Part.PROCESS, [asked, applied | {"t_us": 12 * S}, healed]) == [(10, 12)]


EXPIRY = [action(10, "expire_session", "1"), opened(15, "0xa1")]
LINGERING = fault(10, 20, SessionEnd(linger_ms=2000), node=2)
ON_SERVER_1 = move(1, 1, 1)
ON_SERVER_2 = move(1, 1, 2)
ZOOKEEPER = {
    "expiry, until its next session": ([*EXPIRY, opened(12, "0xa2"), put(13, "0xa1", "/a")], [(10, 15)]),
    "expiry, until the next action": ([*EXPIRY, action(12, "pause", "2")], [(10, 12)]),
    "session lingers from the start": ([*LINGERING, dies(12, 1)], [(10, 12)]),
    "session lingers from the end": ([*LINGERING, dies(22, 1)], [(20, 22)]),
    "session goes on": ([*LINGERING, put(15, "0xa1", "/a"), expired(16, "0xf")], []),
    "sessions do not linger": ([*fault(10, 20, SessionEnd(), node=2), dies(15, 1)], []),
    "isolated server, with a back-off": ([ON_SERVER_1, *isolation()], [(10, 33)]),
    "lagging server, without one": ([ON_SERVER_1, *lag()], [(10, 30)]),
    "only another session moves": ([ON_SERVER_1, *lag(), move(15, 1, 2, "0xf")], [(10, 30)]),
    "another server": ([ON_SERVER_2, *isolation(), *fault(15, 20, Pause(), name="g")], []),
    "two other servers": ([ON_SERVER_2, *observed(ZooKeeperIsolation(), None, servers=[1, 3])], [(10, 33)]),
    "unobserved leader": ([ON_SERVER_2, *fault(10, 30, ZooKeeperIsolation(servers="leader"), node=None)], [(10, 33)]),
    "fault on no server": ([ON_SERVER_1, *fault(10, 20, Pause())], []),
    "lag that also moves its session": ([ON_SERVER_2, *observed(ZooKeeperLag(delay_ms=5), 1, moved=True)], [(10, 10)]),
}


@pytest.mark.parametrize(("events", "periods"), ZOOKEEPER.values(), ids=ZOOKEEPER)
def test_when_its_link_to_zookeeper_is_impaired(events, periods):
    assert periods_s(Part.ZOOKEEPER, events) == periods


def holding(from_s, to_s, *, node=1, point=POINT, name="f"):
    evidence = at(to_s, "fault.observed", fault=name, node=node, evidence={"point": point})
    return [*fault(from_s, to_s, node=node, name=name), evidence]


NO_FAULT = f"the hold point {POINT}"
CAUSES = {
    "at that time": (holding(10, 10), "f (mine)"),
    "the latest of two": ([*holding(8, 20), *holding(9, 20, name="g")], "g (mine)"),
    "earlier": (holding(8, 9.9), NO_FAULT),
    "later": (holding(10.1, 20), NO_FAULT),
    "another node": (holding(8, 20, node=2), NO_FAULT),
    "another point": (holding(8, 20, point="other"), NO_FAULT),
    "not observed": (fault(8, 20), NO_FAULT),
}


@pytest.mark.parametrize(("events", "cause"), CAUSES.values(), ids=CAUSES)
def test_a_wait_at_a_hold_point_names_the_fault_that_set_it(events, cause):
    (impairment,) = impairments(Part.EVENTS, [REACHED, *events])
    assert impairment.cause == cause


SILENCES = {
    "outage until it begins": (fault(5, 10, ZooKeeperDown(), node=None), 0),
    "outage as it ends": (fault(12, 20, ZooKeeperDown(), node=None), 0),
    "later outage": (fault(12.1, 20, ZooKeeperDown(), node=None), 2),
    "unknown fault without a node": (fault(5, 20, node=None, effects=None), 0),
    "unknown fault on a node": (fault(5, 20, effects=None), 2),
    "fault without effects": (fault(5, 20, node=None), 2),
}


@pytest.mark.parametrize(("events", "stalled_s"), SILENCES.values(), ids=SILENCES)
def test_silence_of_zookeeper_is_a_stall_unless_a_fault_can_explain_it(events, stalled_s):
    silence = at(12, "host.stalled", part="zookeeper", since_us=10 * S, until_us=12 * S)
    assert unstalled(history(*events, silence)).delay_us(0, 60 * S) == stalled_s * S
