"""Users read plain names and may give either name. Stored values keep the former one."""

import json
import re
from dataclasses import replace
from pathlib import Path

import pytest

from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.checking import plain_name, plain_text
from kcontroller_chaos.compat.plain_names import PLAIN_NAMES
from kcontroller_chaos.invariants import named
from kcontroller_chaos.search import RunSpec
from pytest_kcontroller.cli import main

pytestmark = pytest.mark.simulated

STORED, PLAIN = "dead-leave-isr-at-failover", "dead-brokers-leave-isr"
CAMPAIGN = "builtin:mutants/KAFKA-3143"
PLUGIN = f"""
from kcontroller_chaos.checking import Verdict
from kcontroller_chaos.invariants import Invariant
from pytest_kcontroller.hookspecs import hookimpl

class Mine(Invariant):
    name, kind, expected, source = "{PLAIN}", "safety", "anything", "me"

    def check(self, history):
        return Verdict.of(1)

@hookimpl
def kcontroller_invariants():
    return [Mine]
"""
UNSAFE_CANCEL = """
from contextlib import suppress
import pytest
from pytest_kcontroller.errors import EnvironmentFailure, InvariantError

@pytest.mark.kcontroller(nodes=3, kafka_compat=["KAFKA-14424"], backend="sim")
def test_it(kcluster):
    kcluster.create_topic("orders", assignment={0: [0]})
    kcluster.stop(2)
    kcluster.reassign("orders", 0, [1, 2], wait=False)
    kcluster.wait_until(lambda: 1 in kcluster.describe()["partitions"][0]["isr"])
    kcluster.stop(0)
    kcluster.cancel_reassignment("orders", 0)
    with suppress(EnvironmentFailure):
        kcluster.restore()
    for name in ("all-led-after-healing", "partitions-online-after-healing", "reassignments-end-in-target"):
        with pytest.raises(InvariantError, match=f"violated: {name}"):
            kcluster.check()
    kcluster.check()
"""


def test_a_built_in_invariant_is_shown_by_the_name_of_its_module():
    for one in load_catalogue(installed=False).invariants:
        assert plain_name(one.name) == type(one).__module__.rpartition(".")[2].replace("_", "-")
        assert named(plain_name(one.name)).name == one.name


@pytest.mark.parametrize(
    ("stored", "shown"),
    [
        (
            "not checked by one-believer(/a), failovers-end.",
            "not checked by one-claimed-leader(/a), failovers-complete.",
        ),
        ("fault drawn-1 (kill on node 2) hit drawn-1-0", "fault generated-1 (kill on node 2) hit drawn-1-0"),
        ("drawn-12 (kill:x), drawn-2 (pause)", "generated-12 (kill:x), generated-2 (pause)"),
        ("the topic drawn-3 (new), /brokers/topics/drawn-3 and drawn-3-1 (dead)", None),
        ("runs/one-believer/1, one-believer.toml, my-failovers-end and failovers-end-soon", None),
    ],
)
def test_sentences_get_plain_names_but_topics_and_paths_do_not(stored, shown):
    assert plain_text(stored) == (shown or stored)


@pytest.mark.parametrize("name", [STORED, PLAIN, "one-believer(/a)", "one-claimed-leader(/a)"])
def test_the_catalogue_accepts_either_name(name, capsys):
    assert main(["invariants", name, "--json"]) == 0
    (entry,) = json.loads(capsys.readouterr().out)["invariants"]
    assert (entry["name"], entry["plain_name"]) == (("one_owner",) * 2 if "(" in name else (STORED, PLAIN))


@pytest.mark.parametrize("command", ["invariants", "mutants", "plugins list"])
def test_lists_show_no_stored_name(command, capsys):
    assert main(command.split()) == 0
    shown = capsys.readouterr().out
    assert PLAIN in shown and [name for name in PLAIN_NAMES if name in shown] == []


def test_a_run_shows_the_plain_name_and_stores_the_former_one(tmp_path, capsys):
    assert (
        main(
            [
                "campaign",
                "run",
                CAMPAIGN,
                "--backend=sim",
                "--mutant=KAFKA-3143",
                "--seeds=1",
                f"--out={tmp_path}",
                "--json",
            ]
        )
        == 1
    )
    output = capsys.readouterr()
    assert f"    {PLAIN}: " in output.err and STORED not in output.err
    (result,) = json.loads(output.out)["runs"]
    assert (STORED, PLAIN) in [(one["name"], one["plain_name"]) for one in result["violated"]]
    assert PLAIN not in Path(result["directory"], "verdicts.json").read_text()


@pytest.mark.parametrize("name", [STORED, PLAIN])
def test_a_campaign_and_a_spec_accept_either_name(name):
    entry = f'\n[[expected]]\ninvariant = "{name}"\nreason = "known"\nuntil = 2999-01-01\n'
    spec = RunSpec.from_file(CAMPAIGN, backend="sim")
    campaign = replace(spec, campaign=spec.campaign + entry, invariants=(name,)).load_campaign()
    assert [one.invariant for one in campaign.expected] == [one.name for one in campaign.invariants] == [STORED]


def test_a_plugin_replaces_an_invariant_by_its_plain_name(pytester, capsys):
    pytester.makepyfile(plain_replacement=PLUGIN)
    pytester.syspathinsert()
    catalogue = load_catalogue(["plain_replacement"])
    assert STORED not in catalogue.plugin_of and catalogue.invariant(STORED).source == "me"
    assert main(["plugins", "list", "--plugin", "plain_replacement"]) == 0
    assert f"the built-in invariant {PLAIN}" in capsys.readouterr().out


@pytest.mark.slow
def test_a_failed_check_is_short_and_matches_either_name(pytester):
    pytester.makepyfile(UNSAFE_CANCEL)
    result = pytester.runpytest("-q", "--tb=short", "-p", "no:randomly")
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(
        [
            "E *InvariantError: violated: isr-keeps-a-replica (safety)",
            "E   >*",
            "E   also violated: partitions-online-after-healing (liveness): leader -1*",
        ]
    )
    shown = result.stdout.str()
    assert len(result.outlines) < 50
    assert shown.count("events around") == shown.count("all-led-after-healing") == 1
    assert Path(re.search(r"(?m)^/.*violations-4.txt$", shown)[0]).read_text().count("events around") == 3
