"""The virtual-time scheduler, tested with small `async def main(runtime)` programs that also run on the real clock."""

import asyncio
import contextlib
import gc
import json
import os
import subprocess
import sys
import weakref
from collections.abc import Callable
from pathlib import Path
from typing import Any, Protocol

import pytest

from pytest_kcontroller.model.history import HistoryEvent, Record, TestAction
from pytest_kcontroller.runtime.holds import BEFORE_STATE_WRITE, Holds
from pytest_kcontroller.runtime.nursery import Nursery
from pytest_kcontroller.runtime.ports import Clock, Rng
from pytest_kcontroller.runtime.real import RealClock, RunStart
from pytest_kcontroller.runtime.rng import NamedRng
from pytest_kcontroller.runtime.scheduler import MAX_UNWIND_STEPS, Scheduler, SimLoop, StuckError
from pytest_kcontroller.runtime.simulated import SimRuntime
from pytest_kcontroller.runtime.timeouts import within
from tests.tools.tiers import exhaustive

SECOND = 1_000_000


class Small(Protocol):
    """The part of ports.Runtime that these mains touch."""

    @property
    def clock(self) -> Clock: ...
    @property
    def rng(self) -> Rng: ...
    @property
    def holds(self) -> Holds: ...

    @property
    def record(self) -> Record: ...


def did(action: str, *arguments: object) -> HistoryEvent:
    return TestAction(action=action, arguments=", ".join(map(str, arguments)))


async def worker(runtime: Small, jobs: asyncio.Queue[int], number: int) -> None:
    wait = runtime.rng.stream(f"worker-{number}")
    while True:
        job = await jobs.get()
        await runtime.clock.sleep_us(wait.randrange(100, 2000))
        runtime.record(did("job.done", job, number))
        jobs.task_done()


async def busy_main(runtime: Small, rounds: int = 5, workers: int = 3) -> None:
    """Uses a clock, a queue and a nursery, and records its `finally` block."""
    jobs: asyncio.Queue[int] = asyncio.Queue()
    try:
        async with Nursery() as tasks:
            for number in range(workers):
                tasks.start(worker(runtime, jobs, number), name=f"worker-{number}")
            for job in range(rounds):
                jobs.put_nowait(job)
                await runtime.clock.sleep_us(10_000)
            await jobs.join()  # On a busy machine the last job takes longer.
    finally:
        runtime.record(did("finally"))


async def ticking_main(runtime: Small, ticks: int = 5, every_us: int = 10_000) -> None:
    for tick in range(ticks):
        await runtime.clock.sleep_us(every_us)
        runtime.record(did("tick", tick))


def started(world: Scheduler, name: str, main: Callable[[Small], Any], events: list[dict[str, object]]) -> SimLoop:
    loop = world.process(name)
    loop.create_task(main(SimRuntime(loop, 7, events)), name="main")
    return loop


def kinds(events: list[dict[str, object]], writer: str) -> list[object]:
    return [event.get("action", event["kind"]) for event in events if event["writer"] == writer]


def test_process_that_returns_runs_its_finally_block() -> None:
    events: list[dict[str, object]] = []
    with Scheduler() as world:
        started(world, "busy", busy_main, events)
        started(world, "ticking", ticking_main, events)
        world.run()
        assert world.now_us == 50_000
    assert kinds(events, "busy") == ["job.done"] * 5 + ["finally"]
    assert [event["t_us"] for event in events if event["action"] == "tick"] == [10_000, 20_000, 30_000, 40_000, 50_000]


def test_kill_runs_no_finally_block_and_other_processes_continue(capfd: pytest.CaptureFixture[str]) -> None:
    events: list[dict[str, object]] = []
    calls: list[str] = []

    async def stubborn(runtime: Small) -> None:
        try:
            await busy_main(runtime, rounds=100)
        except BaseException as ended:
            calls.append(repr(ended))
            raise
        finally:
            calls.append("finally")

    with Scheduler() as world:
        victim = started(world, "busy", stubborn, events)
        started(world, "ticking", ticking_main, events)
        world.run(until_us=25_000)
        before = kinds(events, "busy")
        world.kill(victim)
        world.run()
        assert victim.is_closed()
        del victim
        gc.collect()
        assert calls == []
    assert calls[-1] == "finally"
    assert kinds(events, "busy") == before
    assert len(before) == 3
    assert kinds(events, "ticking") == ["tick"] * 5
    assert capfd.readouterr() == ("", "")


def test_close_frees_killed_tasks_even_if_their_cleanup_awaits(capfd):
    class Payload:
        pass

    @contextlib.asynccontextmanager
    async def slow_cleanup():
        try:
            yield
        finally:
            await asyncio.create_task(asyncio.sleep(1))

    async def main(payload):
        async with slow_cleanup(), Nursery() as tasks:
            tasks.start(asyncio.sleep(60), name="child")
            await asyncio.Event().wait()

    payloads = [Payload(), Payload()]
    references = [weakref.ref(payload) for payload in payloads]
    with Scheduler() as world:
        world.process("killed").create_task(main(payloads.pop()))
        world.process("running").create_task(main(payloads.pop()))
        world.run(until_us=SECOND)
        world.kill(world.processes["killed"])
    del world
    gc.collect()
    assert [reference() for reference in references] == [None, None]
    assert capfd.readouterr() == ("", "")


def test_close_gives_up_on_a_task_that_swallows_every_exception():
    caught = []

    async def main():
        while True:
            try:
                await asyncio.sleep(1)
            except BaseException as error:  # noqa: BLE001
                caught.append(type(error))

    with Scheduler() as world:
        world.process("a").create_task(main())
        world.run(until_us=5)
    del world
    gc.collect()
    assert len(caught) == MAX_UNWIND_STEPS


def test_unclosed_scheduler_is_silent_at_interpreter_exit() -> None:
    """No `finally` block runs, and there is no 'Task was destroyed' or 'never awaited' warning."""
    program = """
import asyncio
from pytest_kcontroller.runtime.scheduler import Scheduler

async def main():
    try:
        await asyncio.sleep(10)
    finally:
        print("finally", flush=True)

world = Scheduler()
loop = world.process("a")
task = loop.create_task(main())
world.run(until_us=5)
later = loop.create_task(main())
world.kill(loop)
dead = loop.create_task(main())
loop.create_future().set_exception(ValueError("never retrieved"))
del world, loop, task, later, dead
"""
    ran = subprocess.run([sys.executable, "-X", "dev", "-c", program], capture_output=True, text=True, check=True)
    assert (ran.stdout, ran.stderr) == ("", "")


def test_killed_process_name_can_be_reused() -> None:
    events: list[dict[str, object]] = []
    with Scheduler() as world:
        first = started(world, "node", ticking_main, events)
        with pytest.raises(ValueError, match="already running"):
            world.process("node")
        world.run(until_us=15_000)
        world.kill(first)
        started(world, "node", ticking_main, events)
        world.run()
        assert world.now_us == 65_000
    assert len(kinds(events, "node")) == 6


def test_pause_holds_due_callbacks_and_resume_runs_them_in_order() -> None:
    events: list[dict[str, object]] = []
    with Scheduler() as world:
        busy = started(world, "busy", busy_main, events)
        ticking = started(world, "ticking", ticking_main, events)
        world.run(until_us=5_000)
        order: list[int] = []
        for due in (3, 1, 2):
            busy.call_later(due / 1000, order.append, due)
        busy.call_later(0.9, order.append, 900)
        world.pause(busy)
        paused_at = len(kinds(events, "busy"))
        world.run(until_us=500_000)
        assert len(kinds(events, "busy")) == paused_at
        assert len(kinds(events, "ticking")) == 5, "the other process was not paused"
        assert order == []
        world.resume(busy)
        world.run(until_us=500_000)
        assert order == [1, 2, 3]
        world.run()
        assert order == [1, 2, 3, 900]
        assert ticking.tasks == ()
    assert kinds(events, "busy")[-1] == "finally"


def test_stuck_error_shows_where_each_task_waits() -> None:
    async def waits_forever(queue: asyncio.Queue[int]) -> None:
        await queue.get()

    async def main() -> None:
        await waits_forever(asyncio.Queue())

    with Scheduler() as world:
        task = world.process("node-1").create_task(main(), name="main")
        with pytest.raises(StuckError) as stuck:
            world.run()
        (line,) = stuck.value.waiting
        assert "node-1, task main" in line
        assert "waits_forever (test_scheduler.py:" in line
        assert "Queue.get" in line
        with pytest.raises(StuckError, match="main cannot finish"):
            world.run_until_complete(task)


def test_stuck_error_names_awaited_tasks() -> None:
    async def main() -> None:
        await asyncio.gather(awaits(), leaves(), asyncio.Event().wait())

    async def awaits() -> None:
        await asyncio.get_running_loop().create_task(asyncio.Event().wait(), name="never")

    async def leaves() -> None:
        async with Nursery() as tasks:
            tasks.start(stubborn(), name="stubborn")
            await asyncio.sleep(0.001)

    async def stubborn() -> None:
        while True:
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Event().wait()

    with Scheduler() as world:
        world.process("node-1").create_task(main(), name="main")
        with pytest.raises(StuckError) as stuck:
            world.run()
    awaited = [
        line.partition(", task ")[2].partition(":")[0] + line.rpartition("),")[2] for line in stuck.value.waiting
    ]
    assert awaited[:3] == [
        "main for task node-1/task-2, task node-1/task-3, task node-1/task-4",
        "node-1/task-2 for task never",
        "node-1/task-3 for task stubborn",
    ]
    assert len(awaited) == 6
    assert all(" for " not in line for line in awaited[3:])


def test_stuck_error_marks_paused_processes() -> None:
    with Scheduler() as world:
        loop = world.process("node-1")
        loop.create_task(asyncio.sleep(1), name="nap")
        world.pause(loop)
        with pytest.raises(StuckError, match=r"node-1 \(paused\), task nap"):
            world.run()


def test_busy_loop_raises_stuck_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pytest_kcontroller.runtime.scheduler.HANDLES_PER_INSTANT", 1000)

    async def spin() -> None:
        while True:  # noqa: ASYNC110  # spinning is the point
            await asyncio.sleep(0)

    with Scheduler() as world:
        world.process("a").create_task(spin(), name="spin")
        with pytest.raises(StuckError, match="busy loop"):
            world.run()


def test_asyncio_primitives_work_in_virtual_time() -> None:
    async def main() -> list[object]:
        seen: list[object] = []
        loop = asyncio.get_running_loop()
        try:
            async with within(0.5):
                await asyncio.Event().wait()
        except TimeoutError:
            seen.append(("timeout", loop.time()))
        lock, event = asyncio.Lock(), asyncio.Event()
        async with lock:
            loop.call_later(1, event.set)
            await event.wait()
        seen.append(await asyncio.wait_for(asyncio.sleep(1, "slept"), 2))  # noqa: TID251 - others use it
        seen.append(await asyncio.gather(asyncio.sleep(2, 2), asyncio.sleep(1, 1)))
        seen.append(loop.time())
        return seen

    with Scheduler() as world:
        assert world.run_until_complete(world.process("a").create_task(main())) == [
            ("timeout", 0.5),
            "slept",
            [2, 1],
            4.5,
        ]


def test_callback_error_is_recorded_on_its_process() -> None:
    with Scheduler() as world:
        loop = world.process("a")
        contexts: list[dict[str, Any]] = []
        loop.set_exception_handler(lambda _, context: contexts.append(context))
        loop.call_soon(lambda: 1 // 0)
        world.run()
        assert isinstance(contexts[0]["exception"], ZeroDivisionError)
        loop.set_exception_handler(None)
        loop.call_soon(lambda: 1 // 0)
        world.run()
        assert len(loop.errors) == 1


def test_cancelled_timers_are_pruned_and_do_not_advance_the_clock() -> None:
    async def main() -> None:
        for _ in range(5000):
            async with within(3600):
                await asyncio.sleep(0.001)

    with Scheduler() as world:
        world.process("a").create_task(main())
        world.run(until_us=4 * SECOND)
        assert len(world._timers) < 1000
        world.run()
        assert world.now_us == 5 * SECOND
        assert world.ran > 10_000


def test_timer_of_killed_process_does_not_advance_the_clock() -> None:
    with Scheduler() as world:
        loop = world.process("a")
        loop.call_later(7200, print)
        world.kill(loop)
        world.run()
        assert world.now_us == 0


def test_long_running_process_is_not_a_busy_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pytest_kcontroller.runtime.scheduler.HANDLES_PER_INSTANT", 1000)
    events: list[dict[str, object]] = []
    with Scheduler() as world:
        started(world, "a", lambda runtime: ticking_main(runtime, ticks=5000), events)
        world.run()
    assert len(events) == 5000


def test_callbacks_at_one_instant_run_in_order_of_scheduling() -> None:
    """Also between timers that were set long before and what is called soon at that instant."""
    order: list[str] = []
    with Scheduler() as world:
        first, second = world.process("first"), world.process("second")

        def at(loop: SimLoop, name: str) -> None:
            order.append(name)
            if len(name) < 3:
                loop.call_soon(at, loop, name + "s")
                loop.call_at(world.now_us / 1e6, at, loop, name + "t")

        second.call_at(0.5, at, second, "a")
        first.call_at(0.25, first.call_at, 0.5, at, first, "c")
        first.call_at(0.5, at, first, "b")
        world.run()
    assert order == [
        "a",
        "b",
        "c",
        *(f"{x}{y}" for x in "abc" for y in "st"),
        *(f"{x}{y}{z}" for x in "abc" for y in "st" for z in "st"),
    ]


def test_scheduler_rejects_running_inside_an_event_loop() -> None:
    async def inside() -> None:
        Scheduler().run()

    with Scheduler() as world:
        world.process("a").call_soon(lambda: None)
        with pytest.raises(RuntimeError, match="inside an event loop"):
            asyncio.run(inside())


def test_hold_point_blocks_only_the_task_that_reaches_it() -> None:
    async def main(runtime: Small) -> None:
        async with Nursery() as tasks:
            tasks.start(ticking_main(runtime), name="ticking")
            await runtime.holds.reach(BEFORE_STATE_WRITE)
            runtime.record(did("wrote"))

    events: list[dict[str, object]] = []
    with Scheduler() as world:
        loop = world.process("node")
        runtime = SimRuntime(loop, 1, events)
        runtime.holds.arm(BEFORE_STATE_WRITE)
        loop.create_task(main(runtime))
        world.run(until_us=25_000)
        assert kinds(events, "node") == ["hold.reached", "tick", "tick"]
        loop.call_soon(runtime.holds.release, BEFORE_STATE_WRITE)
        world.run()
        assert kinds(events, "node")[-2:] == ["hold.released", "wrote"]


# Determinism


def crowded_history() -> str:
    """Two processes with 60 tasks each that mostly wake at the same instants; one is killed, the other paused."""
    events: list[dict[str, object]] = []

    async def crowd(runtime: Small) -> None:
        await busy_main(runtime, rounds=300, workers=60)

    with Scheduler() as world:
        first, second = started(world, "first", crowd, events), started(world, "second", crowd, events)
        world.run(until_us=1 * SECOND)
        world.kill(first)
        world.pause(second)
        world.run(until_us=2 * SECOND)
        world.resume(second)
        world.run()
    return json.dumps(events)


def test_the_same_run_twice_is_the_same_history() -> None:
    first = crowded_history()
    assert len(json.loads(first)) > 350
    assert crowded_history() == first


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed,malloc", [("0", "default"), exhaustive("1", "default"), exhaustive("0", "malloc"), exhaustive("1", "malloc")]
)
def test_the_history_is_the_same_in_other_processes(seed: str, malloc: str) -> None:
    program = f"import runpy; print(runpy.run_path({str(Path(__file__))!r})['crowded_history']())"
    environment = {**os.environ, "PYTHONHASHSEED": seed, "PYTHONMALLOC": malloc}
    ran = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True, env=environment)
    assert ran.stdout.strip() == crowded_history()


# The same programs on the real clock


class RealSmall:
    def __init__(self) -> None:
        self.clock = RealClock(RunStart.now())
        self.rng = NamedRng(7)
        self.events: list[str] = []
        self.holds = Holds(self.record)

    def record(self, event: HistoryEvent, /) -> None:
        assert isinstance(event, TestAction)
        self.events.append(event.action)


def test_the_same_mains_run_on_the_real_clock() -> None:
    async def both() -> tuple[list[str], list[str]]:
        busy, ticking = RealSmall(), RealSmall()
        await asyncio.gather(busy_main(busy), ticking_main(ticking))
        return busy.events, ticking.events

    busy, ticking = asyncio.run(both())
    assert busy == ["job.done"] * 5 + ["finally"]
    assert ticking == ["tick"] * 5
