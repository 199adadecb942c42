"""The test that tests/integration/kafka/test_kafka_rebalance.py runs on Kafka for a selector's plan.

It executes the commands of the manual's page in a shell. The selectors' choices are worked out here, without the plugins.
"""

import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from pytest_kcontroller.infra.kafka.tools import TOOLS, main_class
from pytest_kcontroller.infra.timing import scaled
from tests.tools.waiting import wait_until

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs/2-other-uses/draining.md").read_text()
DEMOTED = 1001


def run_section(title, env):
    """Runs the indented commands below a heading of the page."""
    text = PAGE.split(f"\n## {title}\n")[1].split("\n## ")[0]
    commands = [line.strip() for line in text.splitlines() if line.startswith("    ")]
    assert commands
    for command in commands:
        run_command(command, env)


def run_command(command, env):
    done = subprocess.run(command, shell=True, env=env, capture_output=True, text=True, timeout=scaled(120))
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"


def install_scripts(release, bootstrap):
    """Returns an environment whose PATH has Kafka's scripts, which its jars lack."""
    scripts = Path("bin").absolute()
    scripts.mkdir()
    jars = Path(release.classpath).parent
    for tool in TOOLS:
        if f"{tool}.sh" in PAGE:
            command = ["java", "-XX:TieredStopAtLevel=1", "-cp", release.classpath, main_class(tool, jars)]
            script = scripts / f"{tool}.sh"
            script.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
            script.chmod(0o755)
    path = os.pathsep.join([str(scripts), str(Path(sys.executable).parent), os.environ["PATH"]])
    return {**os.environ, "PATH": path, "BOOTSTRAP": bootstrap}


def partitions(kcluster, key):
    return {one["partition"]: one[key] for one in kcluster.describe()["partitions"]}


def choice(selector, racks, replicas, dead=None):
    """Returns the leader that the selector wants when all is well, or after the leader `dead` has crashed."""
    live = [broker for broker in replicas if broker != dead]
    if selector == "demote":
        return min(live, key=lambda broker: broker == DEMOTED)
    return min(live, key=lambda broker: dead is not None and racks[broker] != racks[dead])


def check_plan(kcluster, release, selector, racks, assignment, *, rolls_back):
    kcluster.create_topic("orders", assignment=assignment)
    kcluster.wait_until_converged()
    before = partitions(kcluster, "replicas")
    env = install_scripts(release, kcluster.bootstrap_servers)
    shutil.copy(ROOT / "docs/examples/demote/demote.py", ".")

    run_section("Export the layout", env)
    (command,) = [line[2:] for line in PAGE.splitlines() if line.startswith("$ ") and "--selector" in line]
    if selector != "demote":
        command = command.replace(f"'demote:brokers=[{DEMOTED}]'", selector)
    run_command(command.replace("order.json", "plan.json"), env)
    run_section("Execute the plan", env)
    kcluster.wait_until_converged()

    after = partitions(kcluster, "replicas")
    assert after != before
    assert {number: set(after[number]) for number in after} == {number: set(before[number]) for number in before}
    preferred = {number: choice(selector, racks, before[number]) for number in before}
    assert partitions(kcluster, "leader") == preferred
    for dead in racks:
        expected = dict(preferred)
        expected |= {n: choice(selector, racks, before[n], dead) for n in before if preferred[n] == dead}
        assert leaders_after_crash(kcluster, dead) == expected, f"after the crash of {dead}"
        kcluster.restart(dead)
        kcluster.wait_until_converged()
        kcluster.elect_preferred()
        kcluster.wait_until_converged()
        assert partitions(kcluster, "leader") == preferred

    if rolls_back:
        run_section("Roll back", env)
        wait_until(lambda: partitions(kcluster, "replicas") == before, timeout_s=scaled(60))


def leaders_after_crash(kcluster, dead):
    def has_failed_over():
        """A new controller first shrinks the ISRs, and elects the leaders in a second step."""
        return all(dead not in one["isr"] and one["leader"] in one["isr"] for one in kcluster.describe()["partitions"])

    kcluster.kill(dead, end_session=True)
    wait_until(has_failed_over, timeout_s=scaled(60))
    return partitions(kcluster, "leader")
