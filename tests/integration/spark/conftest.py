"""A standalone Spark cluster and HDFS. Each lasts for one test module."""

from collections.abc import Iterator

import pytest

from tests.tools.hdfs import mini_hdfs
from tests.tools.spark_cluster import Cluster, standalone_cluster


@pytest.fixture(scope="module")
def spark_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with standalone_cluster(tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def hdfs(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The URL of the file system's root."""
    with mini_hdfs(tmp_path_factory.mktemp("hdfs")) as url:
        yield url
