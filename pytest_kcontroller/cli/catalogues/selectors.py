"""`kcontroller selectors`: lists the leader selectors."""

from __future__ import annotations

import argparse
from dataclasses import replace

from pytest_kcontroller.cli.catalogues import entries as listing
from pytest_kcontroller.cli.catalogues.entries import Entry

HELP = "list the leader selectors, with options and examples"

FOOTER = """\
Each election reason has one selector: {reasons}.
To try a selector on an example partition: kcontroller run-selector NAME VIEW.json"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    examples = ["kcontroller selectors", "kcontroller selectors offline --json"]
    listing.add_arguments(parser, examples=examples)


def run(args: argparse.Namespace) -> int:
    from pytest_kcontroller.model.election import ElectionReason
    from pytest_kcontroller.plugin.manager import load_plugins

    reasons = {reason.value.replace("_", "-"): reason.value for reason in ElectionReason}
    entries = listing.plugin_entries(
        load_plugins(args.plugin).selectors,
        lambda name, choice: f"[cluster]\nselectors = {{ {reasons.get(name, 'offline')} = {choice} }}\n",
    )
    footer = FOOTER.format(reasons=", ".join(reasons.values()))
    return listing.show("selectors", [_with_default(entry, reasons) for entry in entries], args, footer=footer)


def _with_default(entry: Entry, reasons: dict[str, str]) -> Entry:
    """Adds the election reason for which a built-in selector is the default."""
    reason = reasons.get(entry.name)
    facts = entry.facts if reason is None else (("default for", f"the reason {reason}"), *entry.facts)
    return replace(entry, facts=facts, data={**entry.data, "default_of": reason})
