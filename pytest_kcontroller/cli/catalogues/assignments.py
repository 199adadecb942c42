"""`kcontroller assignments`: lists the replica assignment strategies."""

import argparse

from pytest_kcontroller.cli.catalogues import entries as listing
lazy from pytest_kcontroller.plugin.manager import load_plugins

HELP = "list the replica assignment strategies, with options and examples"

FOOTER = "A cluster uses one strategy; the default is rack-aware if every broker has a rack, else striped."


def add_arguments(parser: argparse.ArgumentParser) -> None:
    examples = ["kcontroller assignments", "kcontroller assignments rack-aware"]
    listing.add_arguments(parser, examples=examples)


def run(args: argparse.Namespace) -> int:
    entries = listing.plugin_entries(
        load_plugins(args.plugin).assignments, lambda _, choice: f"[cluster]\nassignment = {choice}\n"
    )
    return listing.show("assignments", entries, args, footer=FOOTER)
