"""Client workloads in a campaign file, and the workload classes of plugins."""

import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.campaign.file import Campaign, parse_campaign
from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.campaign.toml_writer import campaign_text
from kcontroller_chaos.catalogue import load_catalogue
from kcontroller_chaos.catalogue.workloads import workload_kinds
from kcontroller_chaos.workloads import Process, Workload
from kcontroller_chaos.workloads.produce import Produce
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError
from tests.tools import schemas
from tests.tools.campaign_reference import json_schema

HEAD = '[campaign]\nname = "c"\nduration_s = 5\n'
TOPICS = '[[topics]]\nname = "a"\npartitions = 3\n[[topics]]\nname = "b"\n'
PRODUCE = '[[workload]]\nkind = "produce"\n'
DELETE_B = '[[workload]]\nkind = "admin"\naction = "delete_topic"\nat_s = 1\ntopic = "b"\n'


def parse(text: str) -> Campaign:
    return parse_campaign(text.encode(), Path("c.toml"))


def test_each_partition_gets_its_own_clients() -> None:
    text = f'{HEAD}{TOPICS}{PRODUCE}[[workload]]\nkind = "consume"\n{PRODUCE}topic = "a"\nclients = 2\n'
    assert [(spec.id, spec.topics, spec.processes) for spec in parse(text).client_workloads] == [
        ("produce-0", ("a", "b"), 4),
        ("consume-0", ("a", "b"), 4),
        ("produce-1", ("a",), 6),
    ]


@pytest.mark.slow
@pytest.mark.parametrize("acks", ["0", "1", "-1", '"all"'])
def test_the_parser_and_the_schema_accept_kafkas_acks(acks: str) -> None:
    text = f"{HEAD}{TOPICS}{PRODUCE}acks = {acks}\n"
    schemas.validate(tomllib.loads(text), json_schema(load_catalogue()))
    assert str(parse(text).client_workloads[0].parameters["acks"]) == acks.strip('"')


@pytest.mark.parametrize(
    ("text", "place", "message"),
    [
        (f"{TOPICS}{PRODUCE}acks = 2\n", "11: `workload.acks`", "'2' is not known"),
        (f"{TOPICS}{PRODUCE}acks = true\n", "11: `workload.acks`", "is not an integer or a string"),
        (f"{TOPICS}{PRODUCE}acks = 1\nidempotent = true\n", "12: `workload.idempotent`", "needs acks=all"),
        (f"{TOPICS}{PRODUCE}rate = 0\n", "11: `workload.rate`", "less than 0.01"),
        (f"{TOPICS}{PRODUCE}at_s = 1\n", "11: `workload.at_s`", "produce has no key `at_s`"),
        (f'{TOPICS}{PRODUCE}topic = "c"\n', "11: `workload.topic`", "not one of [[topics]]"),
        (
            f'{TOPICS}[[workload]]\nkind = "consume"\nclients = 51\n',
            "10: `workload.kind`",
            "204 clients; the limit is 200",
        ),
        (f'{TOPICS}[[workload]]\nkind = "producer"\n', "10: `workload.kind`", "did you mean `produce`"),
        (f"{TOPICS}{PRODUCE}{DELETE_B}", "15: `workload.topic`", "deletes the topic 'b', which the workload produce-0"),
        (PRODUCE, "5: `workload.kind`", "add [[topics]]"),
    ],
)
def test_an_invalid_workload_is_rejected_with_its_line(text: str, place: str, message: str) -> None:
    with pytest.raises(UsageError) as raised:
        parse(HEAD + text)
    assert f"c.toml:{place}" in str(raised.value)
    assert message in str(raised.value)


def test_a_shrunk_campaign_keeps_its_workloads() -> None:
    campaign = parse(f'{HEAD}{TOPICS}{DELETE_B}{PRODUCE}topic = "a"\nacks = 1\n')
    for actions in ((), build_schedule(campaign, 1).actions):
        shrunk = parse(campaign_text(campaign, actions, 1, "shrunk"))
        assert (shrunk.client_workloads, len(shrunk.workload)) == (campaign.client_workloads, len(actions))


def test_plan_lists_the_workloads(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["campaign", "plan", "builtin:records"]) == 0
    assert 'workload produce-0: 2 clients, topic="orders"' in capsys.readouterr().out


@dataclass(frozen=True, kw_only=True)
class Idle(Workload):
    kind = "idle"

    async def run(self, on: Process) -> None:
        await on.tick(1)


def variant(**members: Any) -> type:
    return dataclass(frozen=True, kw_only=True)(type("Variant", (Idle,), members))


@pytest.mark.parametrize(
    ("offer", "message"),
    [
        (Idle(), "is not a subclass"),
        (type("Plain", (Idle,), {}), "is not decorated"),
        (variant(kind="Bad Name"), "needs a `kind`"),
        (variant(kind="admin"), "reserved kind"),
        (variant(needs="brokers"), "expected a tuple of Capability"),
        (variant(run=lambda self, on: None), "async def run"),
        (variant(__annotations__={"at_s": float}, at_s=1.0), "reserved key"),
        (variant(__annotations__={"sizes": tuple}, sizes=()), "cannot be a key"),
        (variant(kind="produce"), "two plugins provide the workload 'produce': built-in and mine"),
    ],
)
def test_an_invalid_class_is_rejected_with_its_plugin(offer: Any, message: str) -> None:
    with pytest.raises(UsageError, match="mine") as raised:
        workload_kinds([("built-in", Produce), ("mine", offer)])
    assert message in str(raised.value)
