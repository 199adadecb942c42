"""The simulated disk and its faults."""

import pytest

from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import Scheduler
from pytest_kcontroller.runtime.simulated import SimRuntime
from pytest_kcontroller.sim.disk import SimDisk


def test_files_survive_a_kill() -> None:
    disk = SimDisk(NamedRng(1), "node-1")
    reads: list[bytes | None] = []

    async def main(runtime: SimRuntime) -> None:
        reads.append(runtime.disk.read("a/b"))
        runtime.disk.write("a/b", b"1" if reads[-1] is None else reads[-1] + b"2")

    with Scheduler() as world:
        for _ in range(3):
            loop = world.process("node-1")
            loop.create_task(main(SimRuntime(loop, 1, [], disk=disk)))
            world.run()
            world.kill(loop)
    assert reads == [None, b"1", b"12"]


def test_full_and_failed_disks_reject_io_and_keep_their_content() -> None:
    disk = SimDisk(NamedRng(1), "node-1")
    disk.write("a", b"1")
    disk.fill()
    with pytest.raises(OSError, match="No space left on device: 'a'"):
        disk.write("a", b"2")
    assert disk.read("a") == b"1"
    disk.fail_directory("")
    for operation in (lambda: disk.write("a", b"2"), lambda: disk.read("a")):
        with pytest.raises(OSError, match="Input/output error: 'a'"):
            operation()
    disk.repair()
    assert disk.read("a") == b"1"
    disk.write("a", b"2")
    assert disk.read("a") == b"2"


def test_power_failure_loses_or_tears_the_last_write_to_a_file() -> None:
    def after(seed: int, *, torn: bool) -> tuple[str | None, bytes | None, bytes | None]:
        disk = SimDisk(NamedRng(seed), "node-1")
        for name, data in (("a", b"1"), ("a", b"12"), ("b", b"long"), ("a", b"34"), ("b", b"long")):
            disk.write(name, data)
        return disk.lose_last_write(torn=torn), disk.read("a"), disk.read("b")

    assert {after(seed, torn=False) for seed in range(20)} == {("a", b"1", b"long"), ("b", b"34", None)}
    torn = {after(seed, torn=True) for seed in range(60)}
    assert {a for name, a, b in torn if name == "a" and b == b"long"} == {b"", b"3"}
    assert {b for name, a, b in torn if name == "b" and a == b"34"} == {b"", b"l", b"lo", b"lon"}
    assert SimDisk(NamedRng(1), "node-1").lose_last_write(torn=True) is None


def test_empty_write_is_torn_to_an_empty_file() -> None:
    disk = SimDisk(NamedRng(1), "node-1")
    disk.write("a", b"")
    assert disk.lose_last_write(torn=True) == "a"
    assert disk.read("a") == b""


@pytest.mark.parametrize("torn", [False, True])
def test_power_failure_is_determined_by_the_seed(torn: bool) -> None:
    def contents(seed: int) -> list[bytes | None]:
        disk = SimDisk(NamedRng(seed), "node-1")
        for name in "abcdef":
            disk.write(name, b"12345678")
        disk.lose_last_write(torn=torn)
        return [disk.read(name) for name in "abcdef"]

    assert [contents(seed) for seed in range(20)] == [contents(seed) for seed in range(20)]
    assert len({str(contents(seed)) for seed in range(20)}) > 3
