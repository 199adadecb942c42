"""What is written by the code and kept in the repository: schemas, tables and pages of the docs, wire messages, event types.

`make generated` writes all of it; tests/meta/test_generated_files.py fails when a file is not what the code would write now.
A whole file is text from a function; a part of a page stands between two comments:

    <!-- generated: NAME -->
    ...
    <!-- end -->

site_parts.py has the parts that only the site shows.
"""

import json
import re
import sys
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from kcontroller_chaos.catalogue import load_catalogue
from pytest_kcontroller.infra.kafka import broker, releases
from pytest_kcontroller.model import kafka_config
from pytest_kcontroller.wire.generate.modules import modules
from pytest_kcontroller.wire.generate.schema import load_schemas
from tests.tools import (
    campaign_reference,
    event_types,
    fault_table,
    fidelity_tables,
    reference_tables,
    state_diagrams,
)

ROOT = Path(__file__).parents[2]


class NoSuchPartError(Exception):
    """A page has no place for a part that is generated into it, or more than one."""


@dataclass(frozen=True, slots=True)
class Generated:
    """`text()` is the file at `path` (relative to the repository), or its part named `part`."""

    path: str
    text: Callable[[], str]
    part: str | None = None

    @property
    def name(self) -> str:
        return self.path if self.part is None else f"{self.path}#{self.part}"

    def applied(self, current: str) -> str:
        """The file as it should be, from the file as it is. Raises NoSuchPartError."""
        if self.part is None:
            return self.text()
        text = reference_tables.with_relative_links(self.text(), self.path)
        return with_part(current, self.part, text, where=self.path)


def with_part(page: str, part: str, text: str, *, where: str) -> str:
    """`page` (the file `where`) with `text` between the comments of `part`, after an empty line. Raises NoSuchPartError."""
    place = re.compile(rf"(<!-- generated: {re.escape(part)} -->\n).*?(<!-- end -->\n)", re.DOTALL)
    body = text.rstrip().lstrip("\n")  # an indented first line is a code block
    written, count = place.subn(lambda found: f"{found[1]}\n{body}\n\n{found[2]}", page)
    if count != 1:
        raise NoSuchPartError(
            f"{where} has {count} places for a generated part, not one: write these two lines where it belongs"
            f"\n\n<!-- generated: {part} -->\n<!-- end -->"
        )
    return written


def _json(value: Mapping[str, object]) -> str:
    return json.dumps(value, indent=2) + "\n"


def _wire_messages() -> Iterator[Generated]:
    for name, source in modules(load_schemas()).items():
        yield Generated(f"pytest_kcontroller/wire/messages/{name}", partial(str, source))


def _summary_schema() -> str:
    from tests.tools.summary_schema import summary_schema  # imports pyspark

    return _json(summary_schema())


def _parquet_columns() -> str:
    from tests.tools.parquet_reference import columns_table  # imports pyspark

    return columns_table()


def _campaign_schema() -> str:
    return _json(campaign_reference.json_schema(load_catalogue(installed=False)))


FILES = (
    Generated("chaos/kcontroller_chaos/history/typed.pyi", event_types.stub),
    Generated("chaos/kcontroller_chaos/campaign/campaign.schema.json", _campaign_schema),
    Generated("docs/campaign.schema.json", _campaign_schema),
    Generated("reports/kcontroller_reports/summary.schema.json", _summary_schema),
    Generated("docs/summary.schema.json", _summary_schema),
    Generated("docs/3-reference/report-tables.md", _parquet_columns, part="parquet-columns"),
    Generated("docs/3-reference/campaigns.md", campaign_reference.actions_table, part="admin-actions"),
    Generated("docs/2-other-uses/service-invariants.md", campaign_reference.invariants_table, part="znode-invariants"),
    Generated("docs/2-other-uses/service-nodes.md", campaign_reference.placeholders_table, part="placeholders"),
    Generated("docs/2-other-uses/kafka-releases.md", broker.defaults_table, part="kafka-defaults"),
    Generated("docs/3-reference/nodes.md", kafka_config.docs_table, part="kafka-settings"),
    *(Generated(f"docs/{page}.md", text, part) for page, part, text in reference_tables.parts()),
    Generated("docs/2-other-uses/kafka-releases.md", releases.docs_table, part="releases"),
    Generated("docs/images/partition-states.svg", state_diagrams.partition_machine),
    Generated("docs/images/replica-states.svg", state_diagrams.replica_machine),
    Generated("benchmarks/README.md", fault_table.table, part="faults-seen"),
    Generated("tests/fidelity/README.md", fidelity_tables.vectors_table, part="fidelity-vectors"),
    Generated("tests/fidelity/README.md", fidelity_tables.left_out_table, part="fidelity-left-out"),
    Generated("tests/fidelity/README.md", fidelity_tables.explained_table, part="fidelity-explained"),
    Generated("tests/fidelity/README.md", fidelity_tables.scenarios_table, part="fidelity-scenarios"),
    *_wire_messages(),
)


def write_all() -> list[str]:
    """Writes what is not as it should be; returns the names of what was written."""
    written = []
    for one in FILES:
        path = ROOT / one.path
        current = path.read_text(encoding="utf-8") if path.exists() else ""
        if (wanted := one.applied(current)) != current:
            path.write_text(wanted, encoding="utf-8")
            written.append(one.name)
    return written


if __name__ == "__main__":
    try:
        names = write_all()
    except NoSuchPartError as missing:
        sys.exit(f"make generated: {missing}")
    print("\n".join(f"written: {name}" for name in names) or f"all {len(FILES)} were as they should be")
