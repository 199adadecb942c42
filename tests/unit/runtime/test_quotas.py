"""A container's quotas bound the default number of jobs."""

import math

import pytest

from pytest_kcontroller.runtime import quotas
from pytest_kcontroller.runtime.platforms import usable_cpus

V1_PERIOD = {"cpu/cpu.cfs_period_us": "100000\n"}


@pytest.fixture
def cgroup(tmp_path, monkeypatch):
    def write(files):
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(exist_ok=True)
            (tmp_path / name).write_text(text)

    monkeypatch.setattr(quotas, "CGROUP", tmp_path)
    return write


@pytest.mark.parametrize(
    ("files", "cores"),
    [
        ({}, math.inf),
        ({"cpu.max": "max 100000\n"}, math.inf),
        ({"cpu.max": "250000 100000\n"}, 3),
        ({"cpu/cpu.cfs_quota_us": "-1\n", **V1_PERIOD}, math.inf),
        ({"cpu/cpu.cfs_quota_us": "200000\n", **V1_PERIOD}, 2),
    ],
)
def test_the_cpu_quota_is_rounded_up_to_whole_cores(cgroup, files, cores):
    cgroup(files)
    assert quotas.cpu_quota() == cores


def test_half_a_core_allows_one_job(cgroup):
    cgroup({"cpu.max": "50000 100000\n"})
    assert usable_cpus() == 1


@pytest.mark.parametrize(
    ("files", "size"),
    [
        ({}, math.inf),
        ({"memory.max": "max\n"}, math.inf),
        ({"memory.max": "536870912\n"}, 512 << 20),
        ({"memory/memory.limit_in_bytes": "536870912\n"}, 512 << 20),
    ],
)
def test_the_memory_quota_is_read_from_either_version(cgroup, files, size):
    cgroup(files)
    assert quotas.memory_quota() == size
