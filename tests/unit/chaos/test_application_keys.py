"""The keys with which a campaign feeds and checks an unmodified application."""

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


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        ('env = {USER = "{sasl_user}"}', "{sasl_user} has no value on a PLAINTEXT listener"),
        ('env = {CA = "{ca_file}"}\n[cluster]\nsecurity = "SASL_PLAINTEXT"', "{ca_file} has no value"),
        ('env = {KEY = "{sasl_password}"}\n[cluster]\nsecurity = "SSL"', "{sasl_password} has no value"),
        ('ready = "http://127.0.0.1:{port}/health"', "does not know where to listen"),
        ('env = {URL = "{port:command-1}"}', "{port:command-1} names no `command` workload"),
        ('env = {URL = "{port:command-0}"}', "names no `command` workload or copy that uses {port}"),
        ('env = {A = "{port}", B = "{port:command-0/1}"}', "{port:command-0/1} names no"),
        ('templates = ["missing.conf"]', "cannot read"),
        ('templates = ["typo.conf"]', "typo.conf:2: unknown placeholder {bootstrp}"),
        ('templates = ["app.conf"]\nprocesses = 2', "app.conf has {port}, which differs between the copies"),
        ('templates = ["login.conf"]', "{sasl_password} has no value"),
    ],
)
def test_a_placeholder_without_a_value_is_refused(
    lines: str, message: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("typo.conf").write_text("route = /orders/{id}\nservers = {bootstrp}\n")
    Path("app.conf").write_text("{port}")
    Path("login.conf").write_text("{sasl_password}")

    with pytest.raises(UsageError, match=re.escape(message)):
        load(COMMAND + lines)


def test_a_command_uses_the_placeholders_of_its_templates(tmp_path: Path) -> None:
    (tmp_path / "app.conf").write_text("{nodes} {{security}} ${seed} /orders/{id}")

    (spec,) = load(f'{COMMAND}templates = ["app.conf"]\ndirectory = {json.dumps(str(tmp_path))}').client_workloads

    assert [name for name in ("nodes", "security", "seed", "id") if spec.workload.uses(name)] == ["nodes"]


def test_a_replay_needs_no_variable_for_the_generated_password() -> None:
    text = COMMAND + """env = {PASSWORD = "{sasl_password}", JAAS = 'Login required password="{sasl_password}";'}"""

    assert split_secrets(text) == (text, {})


@pytest.mark.parametrize(
    ("faults", "remedy"),
    [
        ('[[faults]]\nkind = "partition"\ntarget = "node:0"\nat_s = 1\n', 'mode = "all"'),
        ('[generator]\nfaults = ["kill", "latency"]\nheal_before_end_s = 1\n', 'faults = ["kill", "latency:client"]'),
    ],
)
def test_a_fault_that_a_command_would_not_notice_must_state_its_mode(faults: str, remedy: str) -> None:
    with pytest.raises(UsageError, match="a campaign with a `command` must state") as raised:
        load(COMMAND + faults)

    assert remedy in raised.value.hint
    assert load(COMMAND + faults, stored=True).fault_classes
    assert load(PRODUCE + faults).fault_classes
    stated = faults.replace('"latency"', '"latency:control"').replace('"partition"', '"partition"\nmode = "control"')
    assert load(COMMAND + stated).fault_classes
