"""The target `workload:ID` in campaign files, schedules and the analysis."""

import asyncio
from pathlib import Path

import pytest

from kcontroller_chaos.analysis.faults import attempts, describe_faults
from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.campaign.schedule import Schedule, build_schedule
from kcontroller_chaos.workloads.command.client import Launch
from kcontroller_chaos.workloads.command.readiness import ClientReadiness
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from tests.tools.histories.record_runs import Run

OWN = "workload:command-0"
BASE = """
campaign = {name = "c", duration_s = 100}
topics = [{name = "t"}]
workload = [{kind = "produce"}, {kind = "command", command = "true", processes = 2}]
"""


def parse(text):
    return parse_campaign((BASE + text).encode(), Path("c.toml"))


def fault(kind, target, keys=""):
    return f'[[faults]]\nkind = "{kind}"\ntarget = "{target}"\nat_s = 1\n{keys}'


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (fault("kill", "workload:produce-0"), "names no `command` workload"),
        (fault("kill", f"{OWN}/2"), "names no `command` workload or copy"),
        (fault("bounce", OWN), "bounce cannot target a workload"),
        (fault("kill", OWN, 'processes = "main"'), "signals all its processes"),
        (fault("kill", OWN, 'when = "write:1"'), "no crash points"),
        (fault("zookeeper_pause", f"server-of:{OWN}"), "is not a node"),
        ('generator = {faults = ["kill"], targets = ["workload:x"]}', "names no `command` workload"),
        (f'generator = {{faults = ["bounce"], targets = ["random", "{OWN}"]}}', "none of these faults"),
        (f'generator = {{faults = ["kill", "bounce"], targets = ["{OWN}"]}}', "bounce cannot target"),
    ],
)
def test_an_impossible_target_is_rejected(text, message):
    with pytest.raises(UsageError, match=message):
        parse(text)


@pytest.mark.parametrize(("targets", "kinds"), [("", set()), (f'targets = ["random", "{OWN}"]', {"kill"})])
def test_the_generator_targets_a_workload_on_request(targets, kinds, tmp_path):
    campaign = parse(f'[generator]\nfaults = ["kill", "bounce"]\n{targets}')
    schedule = build_schedule(campaign, 1)
    assert {action.kind for action in schedule.actions if action.target == OWN} == kinds
    schedule.save(tmp_path / "schedule.jsonl")
    assert Schedule.load(tmp_path / "schedule.jsonl", campaign).actions == schedule.actions


@pytest.mark.parametrize(("node", "target", "count"), [(None, OWN, 0), (2, "node:2", 1)])
def test_a_fault_on_a_workload_dates_a_loss_but_is_no_fault_of_the_cluster(node, target, count):
    run = Run()
    run.fault("kill", node, "asked", "applied", "observed", target=target)
    assert len(attempts(run.history())) == len(run.verdicts()["recovery"]) == count
    assert (f"kill on {OWN}" in describe_faults(run.history(), 0, run.tick())) == (target == OWN)


@pytest.mark.parametrize("restarted", [True, False])
def test_a_readiness_error_says_whether_the_client_was_restarted(tmp_path, restarted):
    log = tmp_path / "client.log"
    launch = Launch(name="client", command=[], env={}, cwd=tmp_path, work=tmp_path, log=log, restarted=restarted)
    log.touch()
    launch.stdout.touch()
    with pytest.raises(EnvironmentFailure, match="was not ready") as raised:
        asyncio.run(ClientReadiness(launch, "log", ["up"], 0, asyncio.Event(), since=0).wait())
    assert ("must meet `ready` again" in str(raised.value)) == restarted
