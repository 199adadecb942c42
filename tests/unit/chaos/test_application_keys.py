"""The keys with which a campaign feeds and checks an unmodified application."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import Campaign, parse_campaign
from kcontroller_chaos.campaign.secret_entries import split_secrets
from pytest_kcontroller.errors import UsageError

HEAD = """
[campaign]
name = "keys"
duration_s = 5

[[topics]]
name = "orders"

[[topics]]
name = "invoices"

[[topics]]
name = "dead"
config = { "cleanup.policy" = "compact" }
"""
PRODUCE = '[[workload]]\nkind = "produce"\n'
COMMAND = '[[workload]]\nkind = "command"\ncommand = "true {bootstrap}"\n'


def load(text: str, *, stored: bool = False) -> Campaign:
    return parse_campaign((HEAD + text).encode(), Path("keys.toml"), stored=stored)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("value = '{\"id\": 1}'", "without {n}, all records would be equal"),
        ('value = "1{n}"', "beside a digit"),
        ('key = "{n}{n}"', "beside a digit"),
        ('key = "one"', "'dead' is compacted"),
    ],
)
def test_records_that_no_check_could_follow_are_refused(line: str, message: str) -> None:
    with pytest.raises(UsageError, match=re.escape(message)):
        load(PRODUCE + line)


def test_a_producer_without_a_topic_leaves_out_the_outputs() -> None:
    expect = 'expect = [{topic = "invoices", source = "orders", alternatives = ["dead"]}]'

    default, named, _ = load(f'{PRODUCE}{PRODUCE}topic = "dead"\n{COMMAND}{expect}').client_workloads

    assert (default.topics, default.processes) == (("orders",), 1)
    assert named.topics == ("dead",)


def test_only_a_stored_producer_may_have_nothing_but_outputs() -> None:
    text = PRODUCE + COMMAND + 'expect = [{topic = "invoices", alternatives = ["dead", "orders"]}]'

    with pytest.raises(UsageError, match="every topic is an output"):
        load(text)
    assert load(text, stored=True).client_workloads[0].topics == ("orders", "invoices", "dead")


def test_an_entry_with_a_command_has_no_output_topic() -> None:
    first = '{command = "cat {dir}/rows", source = "orders", where = "paid|sent", source_identity = "key"}'
    second = '{command = "cat {dir}/other", messages = [1], identity = "json:id"}'

    producer, application = load(f"{PRODUCE}{COMMAND}expect = [{first}, {second}]").client_workloads

    assert producer.topics == ("orders", "invoices", "dead")
    assert application.topics == ("orders",)


@pytest.mark.parametrize(
    ("entry", "message"),
    [
        ('source = "orders"', "either `topic` or `command`"),
        ('topic = "invoices", command = "cat"', "either `topic` or `command`"),
        ('command = "cat"', "needs `source` or `messages`"),
        ('command = ["cat"], source = "orders"', "`command` has the wrong type"),
        ('command = "", source = "orders"', "the command is empty"),
        ('command = "no-such-program", source = "orders"', "there is no program"),
        ('command = "cat a | sort", source = "orders"', "runs without a shell"),
        ('command = "cat {dri}/a", source = "orders"', "unknown placeholder {dri}"),
        ('command = "cat", source = "orders", alternatives = ["dead"]', "`alternatives` needs `topic`"),
        ('command = "cat", source = "orders", in_order = true', "`in_order` needs `topic`"),
        ('command = "cat", source = "orders", final_values = true', "`final_values` needs `topic`"),
        ('command = "cat", source = "orders", identity = "key"', "no keys or headers"),
        ('command = "cat", source = "orders", identity = "header:id"', "no keys or headers"),
        ('topic = "invoices", messages = [1], where = "a"', "`where` needs `source`"),
        ('topic = "invoices", source = "orders", where = "("', "not a regular expression"),
    ],
)
def test_an_invalid_entry_of_expect_is_refused(entry: str, message: str) -> None:
    with pytest.raises(UsageError, match=re.escape(message)):
        load(f"{PRODUCE}{COMMAND}expect = [{{{entry}}}]")


def test_the_password_in_an_entrys_command_is_not_stored(monkeypatch: pytest.MonkeyPatch) -> None:
    text = COMMAND + 'expect = [{command = "echo postgres://app:made-up@db/shop", source = "orders"}]'

    recorded = json.dumps(load(text).client_workloads[0].parameters)
    copy, secrets = split_secrets(HEAD + text)

    assert "postgres://app:...@db/shop" in recorded
    assert "made-up" not in copy
    assert secrets == {"KC_SECRET_COMMAND": "made-up"}
    with pytest.raises(UsageError, match="KC_SECRET_COMMAND"):
        parse_campaign(copy.encode(), Path("copy.toml"), stored=True)
    monkeypatch.setenv("KC_SECRET_COMMAND", "made-up")
    assert parse_campaign(copy.encode(), Path("copy.toml"), stored=True).client_workloads[0].topics == ("orders",)
