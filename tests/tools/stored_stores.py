"""The sample stores in tests/data/stored_stores, one per format. Every later release must open them.

After raising the store's format, `python -m tests.tools.stored_stores` writes a sample of the new format.
"""

from pathlib import Path

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

from kcontroller_reports.inputs.read import find_sources, read_rows
from kcontroller_reports.spark.filesystem import Location
from kcontroller_reports.spark.session import spark_session
from kcontroller_reports.store import Store
from kcontroller_reports.store.layout import FORMAT
from tests.tools import stored_runs

DATA = Path(__file__).parents[1] / "data" / "stored_stores"
CURRENT = DATA / f"format-{FORMAT}"
SAMPLES = sorted(DATA.glob("format-*"))


def unpacked(version: str, directory: Path) -> Path:
    """Extracts a release's `store` of two writes, and the `expected-summary.json` of a report on it.

    The archives of 0.3.0 and 0.4.0 also have the packed `inputs`. Those runs are real, but their dates were rewritten. A
    plugin that is not included caused their violations, so they cannot be replayed.
    """
    return stored_runs.unpacked(version, directory, DATA)


def write_sample(spark: SparkSession) -> None:
    assert not CURRENT.exists(), "a sample is never replaced"
    rows = read_rows(spark, find_sources(spark, [Location.of(stored_runs.CURRENT)]))
    neutral = {"directory": "runs/stored/sample", "location": "/ci/runs/stored/sample", "source": "sample"}
    Store.open(spark, Location.of(CURRENT)).add(rows.withColumns({name: F.lit(text) for name, text in neutral.items()}))


if __name__ == "__main__":
    with spark_session("sample store") as session:
        write_sample(session)
