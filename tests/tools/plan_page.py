"""Runs the commands of the manual's page "Change a real cluster" in a shell, against a real Kafka cluster."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from pytest_kcontroller.infra.kafka.broker import JVM
from pytest_kcontroller.infra.kafka.tools import TOOLS, main_class
from pytest_kcontroller.infra.timing import scaled
from tests.tools.waiting import wait_until

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs/2-other-uses/draining.md").read_text()
DEMOTED, DRAINED = 1001, 1006
"""The brokers that the page's commands demote and drain."""
THROTTLED, UNTHROTTLED = "Move replicas with a throttle", "Execute without a throttle"
QUIET = "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"
"""The log level of Kafka's own scripts, for the logger of kraft.py."""


def commands(title, plan="plan.json"):
    """Returns the commands between this heading and the next one, for the file `plan`."""
    text = re.split(rf"\n#+ {title}\n", PAGE)[1].split("\n#")[0]
    return [command.replace("plan.json", plan) for command in re.findall(r"(?m)^(?:    |\$ )(\S.*)", text)]


def printed_commands(summary):
    """Returns the commands of Kafka in the output of `kcontroller rebalance`."""
    return re.findall(r"(?m)^ +(kafka-\S+\.sh .*)", summary)


def partitions(kcluster, topic, key):
    """Maps the number of each partition of the topic to one of its fields."""
    return {one["partition"]: one[key] for one in kcluster.describe()["partitions"] if one["topic"] == topic}


class Operator:
    """A reader of the page, with a shell in `directory`. Each method is one of the page's steps."""

    def __init__(self, kcluster, release, directory):
        self.kcluster = kcluster
        self.directory = directory
        scripts = install_scripts(release, directory / "bin")
        self.path = os.pathsep.join([str(scripts), str(Path(sys.executable).parent), os.environ["PATH"]])
        shutil.copy(ROOT / "docs/examples/demote/demote.py", directory)

    def run(self, command, status=0):
        """Returns everything that the terminal shows."""
        done = subprocess.run(
            command,
            shell=True,
            cwd=self.directory,
            env={**os.environ, "PATH": self.path, "BOOTSTRAP": self.kcluster.bootstrap_servers},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=scaled(120),
        )
        print(f"$ {command}\n{done.stdout}")  # pytest shows the whole session if the test fails
        assert done.returncode == status, f"{command}\n{done.stdout}"
        return done.stdout

    def export(self):
        """Runs the two tools together, because each takes seconds to start."""
        with ThreadPoolExecutor() as pool:
            list(pool.map(self.run, commands("Export the layout")))

    def plan(self, command, plan, status=0):
        """Exports, runs a `rebalance` command with the output file `plan`, and returns its summary."""
        self.export()
        return self.run(re.sub(r"-o \S+", f"-o {plan}", command), status)

    def check_fit(self, command, plan, *, fits=True):
        """Plans again, compares the two files, and returns the newer summary."""
        set_aside, compare = commands("Check that the plan still fits", plan)
        self.run(set_aside)
        summary = self.plan(command, plan)
        self.run(compare, status=0 if fits else 1)
        return summary

    def carry_out(self, command, plan, section):
        """Takes every step from the export to the election. The summary must print the commands of `section`."""
        self.plan(command, plan)
        summary = self.check_fit(command, plan)
        expected = [*commands(section, plan)[:2], commands("Elect the leaders", plan)[0]]
        assert printed_commands(summary) == expected
        self.execute(plan, section)
        self.finish(plan, section)
        return summary

    def execute(self, plan, section):
        self.run(commands(section, plan)[0])

    def verify(self, command):
        """Repeats a `--verify` command until every partition is complete."""

        def is_complete():
            states = re.findall(r"(?m)^.*eassignment of partition.*", self.run(command))
            return states and all(state.endswith("is completed.") for state in states)

        wait_until(is_complete, command)

    def finish(self, plan, section):
        """Verifies until every partition is complete, and elects the leaders."""
        self.verify(commands(section, plan)[1])
        self.kcluster.wait_until_converged()
        self.run(commands("Elect the leaders", plan)[0])
        self.kcluster.wait_until_converged()

    def count_drained_replicas(self, *, expected):
        count = commands("Check the result")[0]
        assert self.run(count, status=0 if expected else 1).splitlines()[-1] == str(expected)

    def extract_rollback(self, plan):
        """Writes the plan's rollback, and returns its name."""
        command = commands("Roll back", plan)[1]
        self.run(command)
        return command.split()[-1]


def install_scripts(release, scripts):
    """Writes Kafka's scripts, which its jars lack, into the new directory `scripts`, and returns it."""
    scripts.mkdir()
    jars = Path(release.classpath).parent
    known = getattr(release, "main_classes", {})  # the product's table covers only releases with ZooKeeper
    for tool in {*TOOLS, *known}:
        if f"{tool}.sh" in PAGE or tool == "kafka-configs":
            main = known.get(tool) or main_class(tool, jars)
            command = ["java", *JVM, QUIET, "-cp", release.classpath, main]
            script = scripts / f"{tool}.sh"
            script.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
            script.chmod(0o755)
    return scripts
