"""With `controllers`, a team's selector leads Apache Kafka's brokers."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.docs.pages import ROOT, blocks

pytestmark = [pytest.mark.slow, pytest.mark.jvm]

STARTER = {block.title: block.text for block in blocks(ROOT / "docs/index.md")}
STRICT = ("-o", "kc_strict_plugins=true", "-o", "kc_strict_policies=true")


@pytest.fixture
def project(pytester, kafka_release):
    kafka_release("3.9.1")  # skips the test if the release is unavailable
    pytester.makepyfile(demote=STARTER["demote.py"])
    return pytester


def test_the_selector_of_getting_started(project):
    test = STARTER["test_demote.py"].replace("kcontroller(", 'kcontroller(backend="kafka", controllers=2, ')
    project.makepyfile(test_demote=test)
    ran = project.runpytest_subprocess("--kc-plugin=demote", *STRICT)
    ran.assert_outcomes(passed=1, warnings=0)
    for reason in ("offline", "preferred"):
        assert f"selector demote ({reason}): 1 call, 1 differed from the built-in rule" in ran.stdout.str()


def test_clients_faults_and_all_election_reasons(project):
    project.makepyfile(test_scenario=Path(ROOT, "tests/tools/controlled_brokers.py").read_text())
    ran = project.runpytest_subprocess("-rfE", *STRICT)
    output = ran.stdout.str()
    assert re.findall(r"^(?:FAILED|ERROR) \S+::(\w+)", output, re.MULTILINE) == ["test_a_selector_fails"], output
    assert "RuntimeError: no rule for this topic" in output
    assert "This fails the test because kc_strict_plugins is set" in output
    for reason in ("offline", "reassigned", "preferred", "controlled_shutdown"):
        assert re.search(rf"selector fragile \({reason}\): \d+ calls?, [1-9]\d* differed", output), output
