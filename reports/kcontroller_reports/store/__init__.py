"""The report store: an append-only Parquet archive of run rows (docs/reports.md).

A call reads only the inputs that the store lacks, which it recognises by path, size and modification time. A run keeps
the path under which it was added. A run that was unreadable or had a newer schema is read again by the next call that
is given it. Concurrent calls each report on the runs committed before they started, and their own. The files of a
killed write are ignored, and a later write removes them once they are seven days old.

`day` is the UTC day on which the run started, or `unknown`. If a campaign's name is not a safe directory name, `NAME`
is a shortened form with a hash. The column `campaign` always has the real name.
"""

from kcontroller_reports.store.merging import Merged, merge
from kcontroller_reports.store.rows import Store

__all__ = ["Merged", "Store", "merge"]
