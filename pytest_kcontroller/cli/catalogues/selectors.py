"""`kcontroller selectors`: lists the leader selectors."""

import argparse
from dataclasses import replace

from pytest_kcontroller.cli.catalogues import entries as listing
from pytest_kcontroller.cli.catalogues.entries import Entry
lazy from pytest_kcontroller.model.election import ElectionReason
lazy from pytest_kcontroller.model.selection import declared_reasons
lazy from pytest_kcontroller.plugin.manager import load_plugins

HELP = "list the leader selectors, with options and examples"

FOOTER = """\
Each election reason has one selector: {reasons}.
The key `all` chooses a selector for every reason that it supports.
To try a selector on an example partition: kcontroller run-selector NAME VIEW.json"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    examples = ["kcontroller selectors", "kcontroller selectors offline --json"]
    listing.add_arguments(parser, examples=examples)


def run(args: argparse.Namespace) -> int:
    selectors = load_plugins(args.plugin).selectors
    defaults = {reason.value.replace("_", "-"): reason.value for reason in ElectionReason}
    served = {name: [r.value for r in declared_reasons(selectors.get(name)) or ()] for name in selectors.names}
    entries = listing.plugin_entries(
        selectors,
        lambda name, choice: f"[cluster]\nselectors = {{ {next(iter(served[name]), 'offline')} = {choice} }}\n",
    )
    entries = [_with_reasons(entry, served[entry.name], defaults.get(entry.name)) for entry in entries]
    return listing.show("selectors", entries, args, footer=FOOTER.format(reasons=", ".join(defaults.values())))


def _with_reasons(entry: Entry, served: list[str], default_of: str | None) -> Entry:
    """Adds the election reasons that a selector declares, and the one for which it is the default."""
    facts = entry.facts
    if default_of is not None:
        facts = (("default for", f"the reason {default_of}"), *facts)
    elif served:
        facts = (("reasons", ", ".join(served)), *facts)
    return replace(entry, facts=facts, data={**entry.data, "default_of": default_of, "reasons": served or None})
