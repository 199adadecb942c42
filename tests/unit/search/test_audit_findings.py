"""The limit on stored findings does not make a long run with many pauses `unknown`."""

from typing import Any

import pytest

from kcontroller_chaos.audit.auditor import MAX_EXCUSABLE, MAX_FINDINGS, Findings


@pytest.mark.parametrize(
    ("witness", "limit"),
    [
        ({}, MAX_FINDINGS),
        ({"due_us": 0}, MAX_EXCUSABLE),
        ({"if_running": True}, MAX_EXCUSABLE),
        ({"config_changed_us": 0}, MAX_EXCUSABLE),
    ],
)
def test_only_findings_beyond_the_limit_are_dropped(witness: dict[str, Any], limit: int) -> None:
    findings = Findings(lambda: 0)
    for _ in range(limit):
        findings.add("rule", "seen", 1, **witness)
    assert (len(findings.found), findings.error) == (limit, "")
    findings.add("rule", "seen", 1, **witness)
    assert len(findings.found) == limit
    assert f"only the first {limit} findings" in findings.error


def test_excusable_findings_do_not_displace_a_certain_one() -> None:
    findings = Findings(lambda: 0)
    for _ in range(MAX_FINDINGS):
        findings.add("rule", "excusable", 1, if_running=True)
    findings.add("rule", "certain", 1)
    assert (findings.found[-1]["seen"], findings.error) == ("certain", "")
