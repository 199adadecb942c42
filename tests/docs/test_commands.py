"""Each `kcontroller` command of the manual runs here, runs in its page's test, or has a reason why it is only parsed.

Outside console blocks, the commands of other programs do not run as written:

- `pip`, `python3 -m venv`, `apt-get`: they install software from a package index.
- `pytest`: it needs the reader's tests, or repeats a page's tests on real processes. test_examples.py parses it.
- `python -m pytest_kcontroller.infra.toxiproxy`: it runs on a fixed port until it is stopped.
- `spark-submit`: it needs the reader's cluster. tests/integration/spark runs it on a local one.
"""

import re
import shutil
from collections.abc import Callable
from typing import Any

import pytest
from pages import ROOT, Command, blocks, commands

from tests.tools.tiers import exhaustive_except_every

pytestmark = pytest.mark.simulated

RUN_ELSEWHERE = (
    "3-reference/campaigns.md",
    "2-other-uses/kafka-records.md",
    "2-other-uses/extending.md",
    "examples/leaders/README.md",
    "examples/patroni/README.md",
)
"""Pages whose own tests run their commands, as they do for console blocks. See also tests/integration/system."""
ONLY_PARSED = {
    r"^(doctor|gc)\b": "it inspects or changes the whole machine",
    r"^(up|node) ": "it runs until it is stopped",
    r"^runner ": "it pulls an image, and installs from a package index",
    r"^drill --input ": "it runs the reader's service on Kafka's brokers",
    r"^drill --save ": "it needs the reader's service",
    r"^report ": "it needs earlier runs, and starts Spark",
    r"^(pack|replay|shrink) runs": "it needs earlier runs",
    r"^hunt |^plugins check |--shard ": "it tries hundreds of seeds or inputs",
    r"^(campaign run|replay) (?!.*--backend sim)": "it takes real time on real processes",
    r"^rebalance layout.txt --plugin ": "it needs the reader's plugin and cluster",
    r"^conform --jars ": "it needs the reader's jars",
    r"^compare builtin:all-replicas-dead --b ": "the guide's next command runs the same campaign and setting",
    r"^compare builtin:smoke --a selectors": "the comparison guide's commands run the same campaign, and a selector",
}
"""Maps a pattern of arguments to the reason why no test runs them as written. tests/integration tests these commands."""
FILES = ("demote.py", "my-hunt.toml")
"""Files that a page shows, and a command uses."""
TOPICS = """\
Topic: orders  PartitionCount: 2  ReplicationFactor: 2  Configs:
  Topic: orders  Partition: 0  Leader: 1  Replicas: 1,2  Isr: 1,2
  Topic: orders  Partition: 1  Leader: 3  Replicas: 3,4  Isr: 3,4
"""
"""Stands in for the reader's own layout."""


def runs_here(command: Command) -> bool:
    in_console_block = command.page.read_text().splitlines()[command.line - 1].startswith("$ ")
    if in_console_block or command.page in (ROOT / "docs" / name for name in RUN_ELSEWHERE):
        return False
    return not any(re.search(pattern, command.text.removeprefix("kcontroller ")) for pattern in ONLY_PARSED)


@pytest.mark.parametrize(
    "command",
    exhaustive_except_every(2, list(filter(runs_here, commands("kcontroller")))),
    ids=lambda command: command.where,
)
def test_a_command_runs_without_a_checkout(docs_project: Callable[..., Any], command: Command) -> None:
    project = docs_project([block for block in blocks() if block.title in FILES])
    shutil.copy(ROOT / "docs/examples/view.json", project.path)
    (project.path / "topics.txt").write_text(TOPICS)
    words = list(command.words[1:])
    if words[0] == "compare":
        at = words.index("--seeds") if "--seeds" in words else len(words)
        words[at : at + 2] = "--seeds", "1"
    ran = project.kcontroller(*words)
    assert ran.returncode == (1 if "--mutant" in command.words else 0), f"{command.text}\n{ran.stdout}{ran.stderr}"
