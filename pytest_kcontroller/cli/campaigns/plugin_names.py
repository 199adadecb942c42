"""Shows the fixed names of `builtin:plugins`, because a policy about other brokers or racks is not tried there."""

from collections.abc import Iterable
from typing import Any

from pytest_kcontroller.utils.best_effort import best_effort
from pytest_kcontroller.utils.text import printable
from pytest_kcontroller.utils.wording import abridge
lazy from kcontroller_chaos.search import RunSummary
lazy from pytest_kcontroller.plugin.options import split_choice
lazy from pytest_kcontroller.testing.name_discovery import discover_names
lazy from pytest_kcontroller.testing.names import BROKERS, RACKS, TOPICS, Names
lazy from pytest_kcontroller.testing.scenario_names import names_in


@best_effort()
def print_names_in_use(runs: Iterable[RunSummary]) -> None:
    """Prints nothing unless a plugin has options."""
    specs = [run.spec for run in runs if run.spec.file == "builtin:plugins"]
    if not specs:
        return
    choices = filter(None, (*specs[0].selectors.values(), specs[0].assignment))
    tables = [split_choice(choice)[1] for choice in choices]
    if not any(tables):
        return
    variations = specs[0].load_campaign().variations
    used: dict[str, set[Any]] = {BROKERS: set(), RACKS: set(), TOPICS: set()}
    for spec in specs:
        for kind, names in names_in(variations.document(variations.choices(spec.seed))).items():
            used[kind].update(names)
    brokers = ", ".join(map(str, sorted(used[BROKERS])))
    print(f"builtin:plugins used the brokers {brokers}; racks: {', '.join(sorted(used[RACKS])) or 'none'}")

    named = sum((discover_names(object(), options) for options in tables), Names())
    values = dict.fromkeys([*named.brokers.all, *named.racks.all, *named.topics.all])
    if unmatched := [value for value in values if not any(value in names for names in used.values())]:
        print(f"  values in the options that match no broker, rack or topic: {printable(abridge(unmatched, limit=20))}")
        print("  -> `kcontroller plugins check NAME --scenarios` runs these scenarios with your names")
