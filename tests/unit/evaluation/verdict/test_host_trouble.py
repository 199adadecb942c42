"""When a failure is blamed on the environment, and when a violation stands."""

import pytest

from kcontroller_chaos.analysis.health.model import Health
from kcontroller_chaos.analysis.health.stalls import CAUSE, unstalled
from kcontroller_chaos.analysis.judge import VIOLATED, WAIVED, Obligation, decide
from kcontroller_chaos.analysis.tolerances import PROGRAM_WORK
from kcontroller_chaos.checking import LIVENESS, SAFETY, Verdict
from kcontroller_chaos.effects import Exit, LinkCut, ZooKeeperDown
from kcontroller_chaos.evaluation.coverage import Plan
from kcontroller_chaos.evaluation.host_trouble import host_trouble
from kcontroller_chaos.evaluation.limits import Measurements, check_limits
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.invariants import Invariant
from tests.tools.histories.events import S, at, fault, history, stall

CUT = LinkCut(link="zookeeper")
STARTED, ENDED = at(0, "run.started"), at(60, "run.ended")
GRANTED = at(0, "session.granted", node=1, session="0xa", timeout_ms=3000)
EXPIRED = at(20, "zk.txn", zxid=2, type="close-session", session="0xa", cxid=0)
EXITED = at(20, "process.exited", node=1, status=1)
FULL = at(20.1, "host.disk-full", directory="/tmp/x", since_us=20 * S)


@pytest.mark.parametrize(
    ("events", "blamed"),
    [
        ([EXPIRED], False),
        ([stall(18, 19.1), EXPIRED], True),
        ([stall(18, 18.9), EXPIRED], False),
        ([stall(17, 17.6), stall(18, 18.6), EXPIRED], True),
        ([stall(18, 18.6), stall(18, 18.6, "zookeeper"), EXPIRED], False),
        ([stall(10, 14), EXPIRED], False),
        ([stall(21, 25), EXPIRED], False),
        ([stall(16, 20)], False),
        ([stall(16, 20), EXPIRED | {"cxid": 7}], False),  # the client closed it
        ([stall(16, 20), EXPIRED | {"session": "0xb"}], False),  # not a node's
        ([stall(16, 20, "zookeeper"), EXPIRED], True),
        ([stall(16, 20), *fault(15, 19, CUT), EXPIRED], False),
        ([stall(16, 20), *fault(15, 19, CUT, node=2), EXPIRED], True),
        ([stall(16, 20), *fault(5, 9, CUT), EXPIRED], True),
        ([stall(16, 20), *fault(21, 25, CUT), EXPIRED], True),
        ([stall(16, 20), *fault(15, 19, LinkCut(link="data")), EXPIRED], True),
        ([stall(16, 20), *fault(15, 19, ZooKeeperDown(), node=None), EXPIRED], False),
        ([EXITED], False),
        ([stall(16, 20), EXITED], True),
        ([stall(16, 20), EXITED | {"t_us": 15 * S}, EXPIRED], False),
        ([stall(16, 20), EXITED | {"t_us": 15 * S, "node": 2}, EXPIRED], True),
        ([stall(16, 20), EXITED | {"t_us": 13 * S}, EXPIRED], True),
        ([stall(16, 20), *fault(19, 21, Exit(), ends_process=True), EXITED], False),
        ([stall(16, 20), *fault(19, 21, Exit(), ends_process=True, node=2), EXITED], True),
        ([stall(57, 61), EXITED | {"t_us": 61 * S}], False),  # the teardown
        ([FULL], True),
        ([at(62, "host.disk-full", directory="/tmp/x", since_us=61 * S)], False),
    ],
)
def test_the_host_is_blamed_only_with_evidence(events, blamed):
    assert bool(host_trouble(history(GRANTED, *events, ENDED))) == blamed


@pytest.mark.parametrize(
    ("part", "down_s", "stalled_s"), [("zookeeper", 15, 0), ("zookeeper", 5, 4), ("harness", 15, 4)]
)
def test_a_fault_on_zookeeper_is_no_stall(part, down_s, stalled_s):
    events = history(*fault(down_s, down_s + 5, ZooKeeperDown(), node=None), stall(16, 20, part))
    assert unstalled(events).delay_us(0, 60 * S) == stalled_s * S


@pytest.mark.parametrize("resume_us", [None, S])
@pytest.mark.parametrize(("done_s", "ruling"), [(14.9, (WAIVED, CAUSE)), (15.1, (VIOLATED, ""))])
def test_a_stall_extends_a_deadline_by_its_length(done_s, ruling, resume_us):
    needs = Health(history(stall(1, 9), stall(11, 14))).working([], PROGRAM_WORK)
    assert decide(Obligation((10 * S, round(done_s * S)), needs, 2 * S, resume_us=resume_us))[:2] == ruling


@pytest.mark.parametrize(
    ("stalled", "verdict"),
    [((11, 13.5), "unknown"), ((11, 12), "violated"), ((14, 20), "violated"), ((1, 9), "violated")],
)
def test_a_limit_is_unknown_if_a_stall_accounts_for_the_excess(stalled, verdict):
    failover = {"outcome": "unfinished", "elapsed_us": 4 * S, "start_us": 10 * S, "path": "/a", "node": 1}
    failover |= {"fault": "f", "kind": "kill", "mode": None}
    measured = Measurements(history(STARTED, stall(*stalled)), {}, (), None, [failover])
    (entry,) = check_limits({"system": {"command": "x"}, "thresholds": {"max_failover_ms": 2000}}, measured)
    assert entry["verdict"] == verdict


@pytest.mark.parametrize(
    ("second_s", "excused_s", "verdict"), [(3, 0, "violated"), (2, 0, "unknown"), (3, 1, "unknown")]
)
def test_a_stall_in_the_slowest_failover_does_not_excuse_another(second_s, excused_s, verdict):
    common = {"outcome": "replaced", "path": "/a", "node": 1, "fault": "f", "kind": "kill", "mode": None}
    first = common | {"start_us": 10 * S, "elapsed_us": 5 * S}
    second = common | {"start_us": 40 * S, "elapsed_us": second_s * S, "excused_us": excused_s * S}
    measured = Measurements(history(STARTED, stall(10, 14)), {}, (), None, [first, second])
    (entry,) = check_limits({"system": {"command": "x"}, "thresholds": {"max_failover_ms": 2000}}, measured)
    assert entry["verdict"] == verdict


@pytest.mark.parametrize(("done_s", "verdict"), [(43, "violated"), (42, "unknown")])
def test_a_stall_in_the_slowest_recovery_does_not_excuse_another(done_s, verdict):
    common = {"recovered": "yes", "fault": "f", "kind": "kill", "mode": None}
    common |= {"controller_us": None, "published_us": None}
    first = common | {"effect_us": 10 * S, "answered_us": 15 * S}
    second = common | {"effect_us": 40 * S, "answered_us": done_s * S}
    measured = Measurements(history(STARTED, stall(10, 14)), {}, [first, second])
    (entry,) = check_limits({"thresholds": {"max_recovery_ms": 2000}}, measured)
    assert entry["verdict"] == verdict


def test_a_stall_does_not_excuse_a_count():
    measured = Measurements(history(STARTED, stall(10, 20), ENDED), {"respawns": 2}, ())
    (entry,) = check_limits({"system": {"command": "x"}, "thresholds": {"max_respawns": 1}}, measured)
    assert entry["verdict"] == "violated"


def judged(events, witness, of_kind=LIVENESS, plan=None, run=None):
    class Given(Invariant):
        name, kind, expected, source = "given", of_kind, "nothing", "this test"

        def check(self, history):
            return Verdict.of(1) if witness is None else Verdict.violated(1, seen="x", where="y", witness=witness)

    return evaluate_history(history(STARTED, GRANTED, EXPIRED, *events, ENDED), plan, [Given()], run=run)


@pytest.mark.parametrize("trouble", [FULL, stall(19, 20)], ids=["full disk", "stall"])
@pytest.mark.parametrize(
    ("witness", "kind", "verdict"),
    [
        (None, LIVENESS, "environment"),
        ({"due_us": S, "t_us": 18 * S}, LIVENESS, "violated"),
        ({"due_us": S, "t_us": 21 * S}, LIVENESS, "environment"),
        ({"t_us": 18 * S}, LIVENESS, "environment"),  # it only began then
        ({"path": "/a"}, LIVENESS, "environment"),
        ({"t_us": 21 * S}, SAFETY, "violated"),
    ],
)
def test_trouble_of_the_host_hides_only_what_it_can_explain(trouble, witness, kind, verdict):
    assert judged([trouble], witness, kind)["overall"] == verdict


@pytest.mark.parametrize(
    ("from_s", "witness", "verdict"),
    [(54, {"path": "/a"}, "environment"), (55, {"path": "/a"}, "violated"), (54, None, "held")],
)
def test_a_stall_in_the_final_wait_explains_only_a_violation(from_s, witness, verdict):
    assert judged([stall(from_s, 59.5)], witness)["overall"] == verdict


def unstarted(end):
    asked, _, ended = fault(30, 30, node=None, end=end, name="g")
    return [asked, ended | {"why": "no node matched"}]


@pytest.mark.parametrize(
    ("events", "witness", "verdict"),
    [
        (unstarted("not-applied"), {"path": "/a"}, "violated"),
        (unstarted("not-applied"), None, "environment"),
        (unstarted("skipped"), None, "held"),
        ([*fault(30, 31, CUT, end="not-applied", name="g")[::2]], {"path": "/a"}, "environment"),  # may be half done
        ([*unstarted("not-applied"), FULL], {"path": "/a"}, "environment"),
    ],
)
def test_a_missing_target_never_outranks_a_violation(events, witness, verdict):
    assert judged(events, witness, plan=Plan(faults=("g",), faults_applied=0))["overall"] == verdict


def test_a_missing_target_does_not_pass_with_a_known_violation():
    known = {"invariant": "given", "faults": [], "until": "2999-01-01", "reason": "a bug"}
    found = judged(unstarted("not-applied"), {"path": "/a"}, run={"expected": [known], "started": "2026-01-01"})
    assert (found["overall"], found["unexpected"]) == ("violated", "environment")
