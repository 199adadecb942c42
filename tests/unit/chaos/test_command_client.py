"""How the harness follows the output of a client's process."""

import asyncio
import sys

from kcontroller_chaos.workloads.command.client import Launch, running
from kcontroller_chaos.workloads.command.steps import StepParser
from pytest_kcontroller.runtime.real import RealClock, RunStart
from tests.tools.waiting import wait_until

BACKLOG = 2000
CLIENT = f"""
import sys, time
from pathlib import Path
sys.stdout.write('{{"type": "ok", "f": "early"}}\\n' * {BACKLOG})
sys.stdout.flush()
while not Path("go").exists():
    time.sleep(0.01)
print('{{"type": "ok", "f": "late"}}', flush=True)
Path("printed").touch()
while not Path("end").exists():
    time.sleep(0.01)
"""


def test_a_step_is_dated_while_earlier_ones_are_still_being_read(tmp_path):
    clock = RealClock(RunStart.now())
    read_us, steps = [], []

    def on_step(step):
        read_us.append(clock.now_us())
        steps.append(step)
        if len(steps) == 1:
            (tmp_path / "go").touch()
            wait_until((tmp_path / "printed").exists, "the client prints its last step")
        if step.f == "late":
            (tmp_path / "end").touch()

    async def follow():
        command = [sys.executable, "-c", CLIENT]
        launch = Launch(
            name="client", command=command, env={}, cwd=tmp_path, work=tmp_path / "work", log=tmp_path / "log"
        )
        parser = StepParser(lambda: (), clock.run_time_us, clock.now_us())
        async with running(launch, clock, parser) as client:
            await client.follow(on_step)

    asyncio.run(follow())
    assert steps[-1].f == "late"
    assert steps[-1].latest_us < read_us[BACKLOG // 2]
