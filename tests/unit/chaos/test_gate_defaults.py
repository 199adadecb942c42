"""A gate is refused if a default would decide its result, and a comment alone does not make a file shrunk."""

from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.campaign.origin import copy_name
from pytest_kcontroller.errors import UsageError
from tests.tools.campaign_texts import SHRUNK_COMMENT, shrunk_text

HEAD = """
campaign = { name = "gate", duration_s = 80 }
topics = [{ name = "orders", replicas = [[0, 1, 2]] }]
workload = [{ kind = "produce" }]
"""
GATE = HEAD + "thresholds = { max_longest_outage_s = 10 }\n"
FAULT = "[[faults]]\nat_s = 1\n"
TARGET = 'target = "node:0"\n'
UNSTATED = [
    pytest.param(FAULT + 'kind = "kill"\n', 'target = "leader-of:orders-0"', id="target"),
    pytest.param(FAULT + TARGET + 'kind = "partition"\nduration_s = 30\n', 'mode = "all"', id="mode"),
    pytest.param(FAULT + TARGET + 'kind = "pause"\n', "duration_s = 30", id="pause"),
    pytest.param(FAULT + TARGET + 'kind = "partition"\nmode = "client"\n', "duration_s = 30", id="cut"),
    pytest.param('[generator]\nfaults = ["kill", "pause"]\n', "lasting_s = [30, 50]", id="generated pause"),
]


def load(text, name="gate.toml", **options):
    return parse_campaign(text.encode(), Path(name), **options)


@pytest.mark.parametrize(("entry", "line"), UNSTATED)
def test_the_error_has_the_line_that_completes_the_gate(entry, line):
    with pytest.raises(UsageError, match="a gate must state what decides its result") as raised:
        load(GATE + entry)
    assert raised.value.hint == f"write, for example, `{line}`"
    assert load(GATE + entry + line).limits


def test_a_generated_fault_needs_a_mode_that_clients_notice():
    generator = '[generator]\nlasting_s = [30, 50]\nfaults = ["kill", "%s"]\n'
    with pytest.raises(UsageError) as raised:
        load(GATE + generator % "partition")
    assert '`faults = ["kill", "partition:all"]`' in raised.value.hint
    assert load(GATE + generator % "partition:control").generator


def test_an_option_of_vary_is_checked_too():
    with pytest.raises(UsageError, match="without `target`"):
        load(GATE + '[vary.fault.only]\nfaults = [{ kind = "kill", at_s = 1 }]')


def test_a_short_fault_that_the_file_states_is_a_drill():
    assert load(GATE + FAULT + TARGET + 'kind = "pause"\nduration_s = 0.5').faults[0].duration_s == 0.5


@pytest.mark.parametrize(("entry", "line"), UNSTATED)
def test_other_campaigns_and_stored_gates_may_use_the_defaults(entry, line):
    text = GATE + entry
    exempt = [
        load(HEAD + entry),
        load(text, stored=True),
        load(shrunk_text(text)),
        load(text, copy_name(text.encode())),
    ]
    assert all(campaign.faults or campaign.generator for campaign in exempt)


def test_an_edited_copy_from_a_report_is_checked():
    text = GATE + FAULT + 'kind = "kill"\n'
    with pytest.raises(UsageError, match="without `target`"):
        load(text.replace("= 10", "= 20"), copy_name(text.encode()))


COMPLETE = GATE + FAULT + TARGET + 'kind = "kill"\n'


@pytest.mark.parametrize(
    ("text", "is_shrunk", "session_timeout_ms"),
    [
        pytest.param(shrunk_text(COMPLETE), True, 3000, id="of 1.3.0"),
        pytest.param(shrunk_text(COMPLETE.replace("= 80", "= 80, allow_overlap = true")), True, 18_000, id="of 2.0.0"),
        pytest.param(SHRUNK_COMMENT + COMPLETE, False, 18_000, id="only the comment"),
        pytest.param(shrunk_text(COMPLETE).replace('id = "f1"', ""), False, 18_000, id="no id"),
        pytest.param(shrunk_text(COMPLETE).replace("faults_applied = 1", ""), False, 18_000, id="no threshold"),
    ],
)
def test_only_a_whole_shrunk_file_of_an_early_release_has_the_former_defaults(text, is_shrunk, session_timeout_ms):
    campaign = load(text)
    assert (campaign.is_shrunk, campaign.cluster.session_timeout_ms) == (is_shrunk, session_timeout_ms)


def test_the_suggested_target_leads_a_partition_that_is_written():
    text = GATE.replace("topics = [", 'topics = [{ name = "idle" }, ').replace(
        '"produce"', '"produce", topic = "orders"'
    )
    with pytest.raises(UsageError) as raised:
        load(text + FAULT + 'kind = "kill"\n')
    assert "leader-of:orders-0" in raised.value.hint


def test_only_a_file_that_repeats_a_run_has_the_plugin_defaults_of_1_3():
    text = HEAD + 'cluster = { plugin_defaults = "1.3" }\n'
    with pytest.raises(UsageError, match="a new campaign cannot have the defaults of an earlier release"):
        load(text)
    assert load(text, stored=True).cluster.plugin_defaults == "1.3"
    assert load(text, name=copy_name(text.encode())).cluster.plugin_defaults == "1.3"


@pytest.mark.parametrize(("origin", "is_shrunk"), [("shrunk", True), ("copy", False)])
def test_a_key_says_where_a_file_came_from(origin, is_shrunk):
    text = """
    campaign = { name = "gate", duration_s = 60, allow_overlap = false, origin = "ORIGIN" }
    thresholds = { max_longest_outage_s = 40 }
    topics = [{ name = "orders", replication_factor = 3 }]
    workload = [{ kind = "produce" }]
    faults = [{ kind = "kill", at_s = 0, duration_s = 45 }]
    """
    assert load(text.replace("ORIGIN", origin)).is_shrunk == is_shrunk
    with pytest.raises(UsageError, match="target"):
        load(text.replace(', origin = "ORIGIN"', ""))
