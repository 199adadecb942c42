"""A repeated option adds up, overrides its earlier value, or is rejected."""

from __future__ import annotations

import argparse
from pathlib import Path

import pytest

from pytest_kcontroller import cli
from pytest_kcontroller.cli.parser import COMMA_LISTS, OVERRIDABLE
from pytest_kcontroller.errors import UsageError

PARSER = cli._parser(cli._commands())
SINGLE = {
    *("--against", "--assignment", "--command", "--id", "--image", "--jars", "--kafka", "--kafka-release", "--kind"),
    *("--layout", "--mutant", "--nodes", "--racks", "--reason", "--scenarios", "--session", "--shard", "--store"),
}
"""The options that reject a second value. Add one only if it is no list, and if a second value is no override."""


def options(parser):
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for inner in action.choices.values():
                yield from options(inner)
        elif action.option_strings and action.nargs != 0:
            yield parser, action


def stored(parser, action, *values):
    namespace = argparse.Namespace(**{action.dest: action.default})
    for value in values:
        action(parser, namespace, value, action.option_strings[-1])
    return getattr(namespace, action.dest)


def test_every_option_of_every_command_has_a_rule():
    seen = set()
    for parser, action in options(PARSER):
        seen.update(action.option_strings)
        try:
            value = stored(parser, action, "a", "b")
        except UsageError:
            allowed = SINGLE
        else:
            if value == ["a", "b"]:
                continue
            allowed = {"a,b": COMMA_LISTS, "b": OVERRIDABLE}[value]
        assert allowed & {*action.option_strings}, f"{parser.prog} {action.option_strings}"
    assert seen >= SINGLE | COMMA_LISTS | OVERRIDABLE


def test_a_key_has_one_value_except_in_settings_of_spark_and_kafka():
    rejecting = set()
    for parser, action in options(PARSER):
        if "=VALUE" in str(action.metavar):
            assert stored(parser, action, "k=1", "key=2", "k=1") == ["k=1", "key=2", "k=1"]
            try:
                stored(parser, action, "k=1", "other=1", "k=2")
            except UsageError:
                rejecting.update(action.option_strings)
    assert rejecting == {"--a", "--b", "--option", "--set"}


@pytest.mark.parametrize(
    ("command", "name", "value"),
    [
        ("compare c.toml --seeds 7", "seeds", "7"),
        ("compare c.toml --seeds 1..50 --seeds 60", "seeds", "1..50,60"),
        ("campaign run c.toml --noop-fault kill:sigterm --noop-fault pause", "noop_fault", "graceful_stop,pause"),
        ("campaign run c.toml -o a --out b", "out", Path("b")),
        ("campaign run c.toml --mutant A --mutant A", "mutant", "A"),
        ("rebalance l --assignment a --brokers 1-4 --brokers 5,6", "brokers", "1-4,5,6"),
        ("node --zookeeper a:1 --zookeeper b:1/kafka", "zookeeper", ["a:1", "b:1/kafka"]),
    ],
)
def test_accepted_repetitions(command, name, value):
    assert getattr(PARSER.parse_args(command.split()), name) == value


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("campaign plan builtin:smoke --assignment striped --assign rack-aware", "--assignment: is given twice"),
        ("campaign run missing.toml --shard 1/1 --shard 1/2", "--shard: is given twice"),
        ("conform --jars a --jars b", "--jars: is given twice"),
        ("node --id 0 --zookeeper 127.0.0.1:1/a --zookeeper 127.0.0.1:1", "the chroot must follow the last server"),
    ],
)
def test_a_conflict_is_a_usage_error(command, message, capsys):
    assert cli.main(command.split()) == 2
    assert message in capsys.readouterr().err
