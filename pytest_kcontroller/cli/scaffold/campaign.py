"""`kcontroller campaign new FILE`: writes a commented campaign to edit."""

from __future__ import annotations

import argparse
import re

from kcontroller_chaos import backends
from pytest_kcontroller import shell
from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.new_files import write_new
from pytest_kcontroller.cli.scaffold.rendering import render
from pytest_kcontroller.errors import ExitCode, UsageError
lazy from kcontroller_chaos.campaign.builtin import PREFIX

HELP = "write a commented campaign file to edit"
MAX_NAME = 40
PLUGIN_EXAMPLES = """\
# selectors = { all = "NAME" }  # `kcontroller selectors` lists the names
# assignment = "NAME"               # `kcontroller assignments` lists the names"""
FOR_ELECTIONS = {
    "purpose": "causes a leader election for each of the four reasons, and places new partitions.",
    "step": """\
# Election reason `reassigned`: partitions move away from their leaders.
[[workload]]
kind = "admin"
action = "reassign"
at_s = 14
topic = "orders"
whole_topic = true
replicas = [2, 3]""",
}
FOR_PLACEMENTS = {
    "purpose": "places partitions and stops brokers. It has no reassignment, which would erase the placements.",
    "step": """\
# The assignment strategy places a large topic in a cluster that is in use.
[[workload]]
kind = "admin"
action = "create_topic"
at_s = 14
topic = "clicks"
partitions = 12
replication_factor = 3""",
}


def add_arguments(verbs: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = verbs.add_parser("new", help=HELP, description=HELP)
    parser.add_argument("file", type=arguments.nonempty_path, metavar="FILE", help="the file to create (TOML)")
    arguments.add_epilog(
        parser,
        examples=["kcontroller campaign new nightly.toml", "kcontroller campaign run nightly.toml --backend sim"],
        statuses="0 the file was written, 2 it already exists or cannot be written",
    )


def run(args: argparse.Namespace) -> int:
    file = str(args.file)
    hint = "choose another file name"
    if file.startswith(PREFIX):
        raise UsageError(f"{PREFIX} is reserved for the built-in campaigns", where=file, hint=hint)
    name = "-".join(re.findall(r"[A-Za-z0-9]+", args.file.stem))[:MAX_NAME] or "campaign"
    write_new(args.file, render("campaign.toml", name=name, plugins=PLUGIN_EXAMPLES, **FOR_ELECTIONS), hint)
    word = shell.quote(f"./{file}" if file.startswith("-") else file)
    print(f"Wrote {file}. To run it: kcontroller campaign run {word} --backend {backends.simulated().name}")
    return ExitCode.OK
