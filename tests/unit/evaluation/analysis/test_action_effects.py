"""Which effects the actions of a test have, and what ends them."""

import pytest

from kcontroller_chaos.analysis.faults import fault_periods
from kcontroller_chaos.effects import Exit, LinkCut, LinkDelay, LinkReset, SessionEnd
from tests.tools.histories.events import S, action, at, history


def outbound(effect, link, **fields):
    return effect(link=link, connections="outbound", **fields)


@pytest.mark.parametrize(
    ("name", "arguments", "effects"),
    [
        ("kill", "1", [(1, Exit())]),
        ("stop", "1", [(1, Exit(graceful=True))]),
        ("expire_session", "1", [(1, SessionEnd(at_once=True))]),
        ("restart", "1", []),
        ("net.cut", "1, zookeeper", [(1, outbound(LinkCut, "zookeeper"))]),
        ("net.cut", "client, 1", [(1, outbound(LinkCut, "client"))]),
        (
            "net.cut",
            "1, 2, plane=data",
            [(1, outbound(LinkCut, "data", peer=2)), (2, outbound(LinkCut, "data", peer=1))],
        ),
        ("net.reset", "1, zookeeper", [(1, outbound(LinkReset, "zookeeper"))]),
        ("net.slow", "1, zookeeper, ms=5", [(1, outbound(LinkDelay, "zookeeper", delay_ms=5))]),
        ("net.slow", "1, zookeeper, ms=0", []),
    ],
)
def test_the_node_and_effect_of_an_action(name, arguments, effects):
    periods = fault_periods(history(action(10, name, arguments)))
    assert [(*period.nodes, *period.effects) for period in periods] == effects


CUT = ("net.cut", "1, zookeeper")
SLOW = ("net.slow", "1, zookeeper, ms=5")
ENDS = {
    "a restart ends a kill": (("kill", "1"), ("restart", "1"), 20),
    "a resume does not": (("kill", "1"), ("resume", "1"), 60),
    "a kill ends a pause": (("pause", "1"), ("kill", "1"), 20),
    "an expiry is over at once": (("expire_session", "1"), ("restart", "1"), 10),
    "so is a reset": (("net.reset", "1, zookeeper"), ("net.heal", ""), 10),
    "its node is healed": (CUT, ("net.heal", "1"), 20),
    "another link is healed": (CUT, ("net.heal", "2, zookeeper"), 60),
    "a delay does not end a cut": (CUT, SLOW, 60),
    "nor does a second cut": (CUT, CUT, 60),
    "a cut does not end a delay": (SLOW, CUT, 60),
    "a delay replaces a delay": (SLOW, SLOW, 20),
    "but not on another link": (SLOW, ("net.slow", "2, zookeeper, ms=5"), 60),
}


@pytest.mark.parametrize(("first", "second", "end_s"), ENDS.values(), ids=ENDS)
def test_an_action_lasts_until_it_is_undone_or_the_run_ends(first, second, end_s):
    run = history(action(10, *first), action(20, *second), at(60, "run.ended"))
    assert fault_periods(run)[0].to_us == end_s * S
