"""The parts of the docs that only repeat the code. The site's build inserts them, and they are not committed.

A page marks the place of a part with a comment, and tells other readers where the code is:

    <!-- site only: NAME -->
"""

import re
from collections.abc import Callable, Mapping
from functools import partial

from kcontroller_chaos.conformance import deliberate
from tests.tools import controller_tables, history_tables, reference_tables

PARTS: Mapping[str, Callable[[], str]] = {
    "command-options": reference_tables.command_options,
    "controller-differences": deliberate.docs_table,
    "controller-events": controller_tables.events_table,
    "fault-evidence": reference_tables.fault_evidence,
    "history-kinds": history_tables.docs_tables,
    "invariants": reference_tables.invariant_rules,
    "operations": partial(reference_tables.format_of, "kcontroller_chaos.history.operations"),
    "pytest-options": reference_tables.pytest_options,
    "recordings": partial(reference_tables.format_of, "kcontroller_chaos.conformance.recordings"),
    "run-keys": partial(reference_tables.format_of, "kcontroller_chaos.history.rundir"),
    "seams": reference_tables.seams_table,
    "served-versions": reference_tables.served_versions,
    "shared-options": reference_tables.shared_options_table,
    "stock-selectors": controller_tables.selectors_table,
    "transactions": partial(reference_tables.format_of, "kcontroller_chaos.history.transactions"),
    "view-file": partial(reference_tables.format_of, "pytest_kcontroller.cli.catalogues.view_file"),
}
PLACE = re.compile(r"<!-- site only: (\S+) -->")


def with_site_parts(text: str, page: str) -> str:
    """Returns a page's text as the site shows it. `page` is its path in the repository."""
    return PLACE.sub(lambda place: reference_tables.with_relative_links(PARTS[place[1]](), page), text)
