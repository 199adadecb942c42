"""The report store: an append-only Parquet archive of run rows (docs/3-reference/reports.md)."""

from kcontroller_reports.store.merging import Merged, merge
from kcontroller_reports.store.rows import Store

__all__ = ["Merged", "Store", "merge"]
