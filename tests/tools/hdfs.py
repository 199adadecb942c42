"""A real HDFS on loopback: Hadoop's minicluster, with one NameNode and one DataNode in one JVM.

Maven fetches its jars once, into KC_TEST_CACHE or else the user's cache, in the version of pyspark's Hadoop client.
"""

import fcntl
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pytest_kcontroller.infra.cache import cache_directory
from pytest_kcontroller.infra.jvm.java import SPARK_JAVA, find_java
from pytest_kcontroller.infra.timing import scaled
from tests.tools.required import skip_or_fail
from tests.tools.servers import SMALL_JVM, supervised
from tests.tools.spark_cluster import SPARK_HOME

FETCH_TIMEOUT_S = 600.0
_ASSERTIONS = (
    "junit:junit:4.13.2",
    "org.junit.jupiter:junit-jupiter-api:5.13.3",
    "org.junit.platform:junit-platform-commons:1.13.3",
    "org.opentest4j:opentest4j:1.3.0",
)
"""The minicluster calls JUnit 4 before Hadoop 3.5, and JUnit 5 since."""
_POM = """<project><modelVersion>4.0.0</modelVersion><groupId>tests</groupId><artifactId>hdfs</artifactId>
<version>1</version><dependencies>{}</dependencies></project>"""
_DEPENDENCY = """<dependency><groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version>
<exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions></dependency>"""


@contextmanager
def mini_hdfs(folder: Path) -> Iterator[str]:
    """Yields the URL of an empty file system, `hdfs://127.0.0.1:PORT`. Its data and log are in `folder`."""
    if not shutil.which("mvn"):
        skip_or_fail("maven", "not on the path: mvn")
    classpath = f"{_jars()}/*:{SPARK_HOME}/jars/*"
    command: list[str | Path] = [
        *(find_java(SPARK_JAVA), *SMALL_JVM, "-Xmx256m", "-cp", classpath),
        *(f"-Djava.io.tmpdir={folder}", f"-Dtest.build.data={folder}", "-Dlog4j2.level=INFO"),
        *("org.apache.hadoop.test.MiniDFSClusterManager", "-format"),
    ]
    with supervised(command, folder / "hdfs.log", os.environ) as server:
        port = server.wait_for(r"Started MiniDFSCluster -- namenode on port (\d+)\s")[1]
        assert server.listening_hosts() == {"127.0.0.1"}
        yield f"hdfs://127.0.0.1:{port}"


def _jars() -> Path:
    """Returns the directory with the minicluster's jars. The first caller fetches them while the others wait."""
    (client,) = (SPARK_HOME / "jars").glob("hadoop-client-api-*.jar")
    version = client.stem.removeprefix("hadoop-client-api-")
    cache = os.environ.get("KC_TEST_CACHE") or (cache_directory() or Path(tempfile.gettempdir())) / "test-clients"
    jars = Path(cache).absolute() / f"hdfs-{version}"
    jars.parent.mkdir(parents=True, exist_ok=True)
    with (jars.parent / ".hdfs.lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not jars.is_dir():
            with tempfile.TemporaryDirectory(prefix=".hdfs-", dir=jars.parent) as temporary:
                _fetch([f"org.apache.hadoop:hadoop-client-minicluster:{version}", *_ASSERTIONS], Path(temporary))
                Path(temporary, "jars").rename(jars)
    return jars


def _fetch(artifacts: list[str], folder: Path) -> None:
    """Copies `artifacts`, without their dependencies, to `folder`/jars."""
    dependencies = "".join(_DEPENDENCY.format(*artifact.split(":")) for artifact in artifacts)
    (folder / "pom.xml").write_text(_POM.format(dependencies))
    command = ["mvn", "-B", "-q", "dependency:copy-dependencies", "-DoutputDirectory=jars"]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=scaled(FETCH_TIMEOUT_S))
    assert done.returncode == 0, f"Maven exited with status {done.returncode}:\n{done.stdout}{done.stderr}"
