"""Reports on a real standalone cluster and a real HDFS."""

import gzip
import json
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from pyspark.sql import SparkSession

from kcontroller_chaos.history.shard_summary import SUFFIX
from kcontroller_reports.inputs.read import find_sources, read_rows
from kcontroller_reports.inputs.scan import DRIVER_LIMIT
from kcontroller_reports.inputs.walk import HIDDEN_NAME
from kcontroller_reports.report import write_report
from kcontroller_reports.spark.cluster import EXECUTOR_TIMEOUT, check_executors
from kcontroller_reports.spark.filesystem import Location
from kcontroller_reports.spark.session import spark_session
from kcontroller_reports.spark.tuning import tune
from kcontroller_reports.store import Store
from pytest_kcontroller.cli import main, spark_submit
from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.infra.timing import scaled
from tests.tools.run_inputs import FORMAT_1
from tests.tools.spark_cluster import SPARK_HOME, Cluster
from tests.tools.stored_runs import DATA
from tests.tools.tiers import exhaustive

pytestmark = [pytest.mark.slow, pytest.mark.jvm]

SECRET = "not-for-the-report"
(RUN,) = (file.parent for file in (DATA / "schema-3").rglob("run.json"))


def copy_runs(folder: Path, seeds: range) -> Path:
    """Copies the stored run, with another seed and id each time."""
    document = json.loads((RUN / "run.json").read_text())
    for seed in seeds:
        run = shutil.copytree(RUN, folder / "stored" / f"run-{seed}")
        (run / "run.json").write_text(json.dumps({**document, "seed": seed, "run": run.name}))
    return folder


def tables(spark: SparkSession, report: Location) -> dict[str, list[Any]]:
    return {at.name: spark.read.options(**at.options).parquet(at.url).collect() for at in (report / "tables").list()}


class TestWithLocalSession:
    @pytest.fixture(scope="class")  # the other tests start their own sessions
    @classmethod
    def spark(cls) -> Iterator[SparkSession]:
        with spark_session("tests", conf={"spark.sql.shuffle.partitions": "2"}) as session:
            yield session

    @pytest.mark.exhaustive
    def test_spark_submit_with_hdfs_equals_local_mode(
        self, spark: SparkSession, spark_cluster: Cluster, hdfs: str, tmp_path: Path
    ) -> None:
        root = Location.of(hdfs) / "nightly"
        (root / "runs").upload(copy_runs(tmp_path / "uploaded", range(3)))
        shared = copy_runs(tmp_path / "shared", range(3, DRIVER_LIMIT + 4))  # too many for the driver to read
        inputs = [root / "runs", Location.of(shared)]
        command = [
            *(SPARK_HOME / "bin" / "spark-submit", *spark_cluster.options),
            *("--conf", f"spark.hadoop.fs.s3a.secret.key={SECRET}", "--conf", "spark.log.level=WARN"),
            *("--conf", "spark.sql.session.timeZone=Asia/Tokyo", spark_submit.__file__),
            *(*inputs, "--store", root / "store", "-o", root / "report"),
        ]

        done = subprocess.run(
            [str(word) for word in command], env=spark_cluster.env, cwd=tmp_path, capture_output=True, text=True,
            timeout=scaled(600),
        )  # fmt: skip

        assert done.returncode == 0, done.stdout + done.stderr[-4000:]
        assert f"report: {hdfs}/nightly/report/report.html" in done.stdout
        assert all("Asked to launch executor" in worker.log.read_text() for worker in spark_cluster.workers)
        local = Location.of(tmp_path / "report")
        write_report(spark, find_sources(spark, inputs), local)
        expected = tables(spark, local)
        assert len(expected["runs.parquet"]) == DRIVER_LIMIT + 4
        assert tables(spark, root / "report") == expected
        assert (root / "report" / "junit.xml").read_bytes() == (local / "junit.xml").read_bytes()
        assert Store.open(spark, root / "store", create=False).rows().count() == DRIVER_LIMIT + 4
        files = [at for at in (root / "report").list() if not at.is_dir()]
        assert [at.name for at in files] == ["junit.xml", "report.html", "report.md", "summary.json"]
        assert not any(SECRET.encode() in at.read_bytes() for at in files)

    @pytest.mark.exhaustive
    def test_several_shards_on_hdfs_are_read_also_in_hidden_directories(
        self, spark: SparkSession, hdfs: str, tmp_path: Path
    ) -> None:
        for seed, name in enumerate(("runs-1", "runs-2", "_retry/.runs-3")):
            (shard := tmp_path / "shards" / name).mkdir(parents=True)
            (shard / f"a{SUFFIX}").write_bytes(gzip.compress(FORMAT_1.replace("seed-7", f"seed-{seed}").encode()))
        copy_runs(tmp_path / "shards/_kept", range(3, 4))
        (tmp_path / f"shards/.hidden{SUFFIX}").touch()
        (Location.of(hdfs) / "shards").upload(tmp_path / "shards")

        sources = find_sources(spark, [Location.of(hdfs) / "shards"])

        assert (len(sources.summaries), sources.directories) == (3, 1)
        assert read_rows(spark, sources).where("damage is null").count() == 4
        assert sources.remarks == (f"{hdfs}/shards/.hidden{SUFFIX}: {HIDDEN_NAME}",)

    @pytest.mark.parametrize("is_local", [True, exhaustive(False)])
    def test_location_operations(self, spark, request, tmp_path, is_local):
        root = Location.of(tmp_path / "a:b") if is_local else Location.of(request.getfixturevalue("hdfs"))
        top = root / "é [x]{y}*%20 #"
        (tmp_path / "source").mkdir()
        (tmp_path / "source" / "file").write_bytes(b"\0\xff")

        (top / "first").write_bytes(b"one")
        (top / "first").rename(top / "second")
        (top / "copy").upload(tmp_path / "source")
        (top / "empty").mkdirs()
        spark.range(3).coalesce(1).write.options(**top.options).parquet((top / "table").url)

        assert [at.name for at in top.list()] == ["copy", "empty", "second", "table"]
        assert ((top / "second").read_bytes(), (top / "copy" / "file").read_bytes()) == (b"one", b"\0\xff")
        assert spark.read.options(**top.options).parquet((top / "table").url).count() == 3
        assert not list(tmp_path.rglob("*.crc"))
        with pytest.raises(UsageError, match="already exists"):
            (top / "second").rename(top / "empty")
        with pytest.raises(UsageError, match="cannot read this"):
            (top / "first").read_bytes()
        top.delete()
        top.delete()
        assert not top.exists()

    @pytest.mark.usefixtures("spark")
    def test_unknown_scheme_asks_for_its_connector(self) -> None:
        with pytest.raises(UsageError, match=r"(?s)No FileSystem for scheme.*spark\.jars\.packages"):
            Location.of("nothing:///runs").exists()

    def test_tuning_keeps_the_users_setting(self, spark: SparkSession) -> None:
        keys = ("spark.sql.shuffle.partitions", "spark.sql.codegen.factoryMode")
        tune(spark, 100_000)
        assert [spark.conf.get(key) for key in keys] == ["2", "FALLBACK"]
        tune(spark, 3)
        assert [spark.conf.get(key) for key in keys] == ["2", "NO_CODEGEN"]


@pytest.mark.exhaustive
def test_names_what_the_executors_lack(spark_cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(copy_runs(tmp_path, range(1)))
    bare = tmp_path / "python"  # without site-packages; Spark adds pyspark itself
    bare.write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} -S "$@"\n')
    bare.chmod(0o755)
    with spark_session(master=spark_cluster.url, conf={**spark_cluster.conf, "spark.cores.max": "1"}) as spark:
        check_executors(spark, [Location.of("stored"), Location.of("new/report"), Location.of("hdfs:///runs")])
        for name in ("stored", "new"):  # this path leads to another directory in each process
            with pytest.raises(UsageError, match=f"/proc/self/cwd/{name}: the Spark executor on .* cannot see"):
                check_executors(spark, [Location.of(f"/proc/self/cwd/{name}")])
        spark.sparkContext.pythonExec = str(bare)
        with pytest.raises(EnvironmentFailure, match="cannot import pytest-kcontroller"):
            check_executors(spark, [])
        spark.sparkContext.pythonExec = str(tmp_path / "missing")
        with pytest.raises(EnvironmentFailure, match=r"executors cannot run .*missing"):
            check_executors(spark, [])
    assert sorted(entry.name for entry in tmp_path.iterdir()) == ["python", "stored"]


@pytest.mark.exhaustive
def test_cluster_without_a_usable_worker_exits_6(
    spark_cluster: Cluster, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    too_large = ["--conf", "spark.executor.memory=64g", "--conf", f"{EXECUTOR_TIMEOUT}=1"]

    status = main(["report", str(RUN), "-o", str(tmp_path / "report"), *spark_cluster.options, *too_large])

    assert status == 6
    assert f"{spark_cluster.url}: the cluster provided no executor within 1 s" in capsys.readouterr().err
    assert not list(tmp_path.iterdir())
