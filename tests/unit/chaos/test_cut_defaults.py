"""Campaigns cut links without a reset. The schedules of earlier releases, which lack the key, keep the reset."""

import pytest

from kcontroller_chaos.campaign.actions import Action
from kcontroller_chaos.catalogue import load_catalogue

CUTS = [("partition", "control"), ("partition", "all"), ("flap", "zookeeper"), ("session_expiry", "natural")]


def stored(kind: str, mode: str) -> Action:
    entry = {"id": "one", "what": "fault", "kind": kind, "mode": mode, "stream": "one", "parameters": {}}
    return Action.of_entry(entry, load_catalogue())


@pytest.mark.parametrize(("kind", "mode"), CUTS)
def test_a_new_schedule_replays_without_a_reset(kind: str, mode: str) -> None:
    action = Action(id="one", stream="one", definition=load_catalogue().kind(kind).fault(mode, {}))
    assert Action.of_entry(action.entry, load_catalogue()).parameters["reset"] is False


@pytest.mark.parametrize(("kind", "mode"), CUTS)
def test_a_schedule_without_the_key_keeps_the_reset(kind: str, mode: str) -> None:
    assert stored(kind, mode).entry["parameters"]["reset"] is True


def test_a_fault_without_a_cut_gets_no_such_key() -> None:
    assert stored("session_expiry", "server").parameters == {}
