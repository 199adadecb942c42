"""A lost acknowledged record violates a campaign, unless `max_records_lost` allows it."""

import json
import math
from dataclasses import replace

import pytest

from kcontroller_chaos.evaluation.verdict import evaluate_run
from kcontroller_chaos.search import (
    InProcessExecutor,
    RunSpec,
    StoredRun,
    StoredSchedule,
    compare,
    hunt,
    regression,
    shrink,
)
from kcontroller_chaos.search.spec import with_stated_limits_only
from pytest_kcontroller.errors import UsageError
from tests.tools.campaign_texts import shrunk_text

pytestmark = pytest.mark.simulated

LIMIT = "max_records_lost"
PRODUCER = 'workload = [{ kind = "produce", timeout_s = 1, rate = 4, ready_s = 30 }]\n'
WIPE = f"""
campaign = {{ name = "wipe", duration_s = 2 }}
cluster = {{ nodes = 2, session_timeout_ms = 1000 }}
topics = [{{ name = "orders", replicas = [[1]] }}]
faults = [{{ kind = "disk_wipe", target = "node:1", at_s = 1 }}]
{PRODUCER}"""
EXPECTED = 'expected = [{ invariant = "%s", reason = "accepted", until = 2999-01-01 }]\n'


def limit(value):
    return f"thresholds = {{ {LIMIT} = {value} }}\n"


def spec_of(text, **options):
    return RunSpec(campaign=text, backend="sim", **{"keep": "out" in options} | options)


def run(spec):
    (summary,) = InProcessExecutor().run([spec])
    return summary


@pytest.fixture(scope="module")
def lost(tmp_path_factory):
    return run(spec_of(WIPE, out=tmp_path_factory.mktemp("lost")))


def test_a_loss_violates_and_says_how_to_allow_it(lost):
    (entry,) = [entry for entry in lost.invariants if entry["verdict"] == "violated"]

    assert (lost.verdict, entry["name"]) == ("violated", LIMIT)
    assert entry["witness"]["causes"] == {"last-replica-lost-data": lost.details["records"]["lost"]}
    assert f"unless `{LIMIT}` in [thresholds] allows it" in entry["expected"]


def test_a_check_and_a_replay_keep_the_violation(lost, tmp_path):
    assert evaluate_run(lost.directory)["overall"] == "violated"
    assert run(StoredRun.load(lost.directory, out=tmp_path).spec).violated == (LIMIT,)


@pytest.mark.exhaustive
def test_a_shrunk_campaign_and_a_regression_test_keep_the_default(lost, tmp_path):
    shrunk = shrink(lost.directory, out=tmp_path, executor=InProcessExecutor())
    file = spec_of(shrunk.exported.campaign, seed=shrunk.exported.seed)

    assert run(file).violated == (LIMIT,)
    assert run(replace(regression.spec_in(shrunk.test), keep=False)).violated == (LIMIT,)
    assert run(with_stated_limits_only(file)).verdict == "held"


@pytest.mark.parametrize(("value", "stored"), [("1000", 1000), ("inf", None)])
def test_a_stated_limit_allows_the_loss_in_a_replay_too(value, stored, tmp_path):
    summary = run(spec_of(WIPE + limit(value), out=tmp_path))
    replayed = run(StoredRun.load(summary.directory, out=tmp_path).spec)

    assert (summary.verdict, replayed.verdict) == ("held", "held")
    assert summary.details["records"]["lost"] > 0
    assert json.loads((summary.directory / "run.json").read_text())["thresholds"][LIMIT] == stored


@pytest.mark.parametrize(
    "spec",
    [
        spec_of(shrunk_text(WIPE)),
        spec_of(WIPE, schedule=StoredSchedule(1, ())),
        spec_of(WIPE, thresholds={LIMIT: math.inf}),
    ],
    ids=["old shrunk file", "old regression test", "inf from Python"],
)
def test_the_default_is_off(spec):
    campaign = spec.load_campaign()

    assert (campaign.defaults["default_loss_limit"], campaign.limits) == (False, ())


@pytest.mark.parametrize(
    "text",
    [WIPE.replace(PRODUCER, ""), WIPE.replace(PRODUCER, limit("inf")), WIPE.replace("[[1]]", "[[1, 0]]")],
    ids=["no producer", "inf without a producer", "no loss"],
)
def test_without_a_loss_the_default_leaves_no_trace(text):
    summary = run(spec_of(text))

    assert summary.verdict == "held"
    assert LIMIT not in json.dumps(summary.details)


@pytest.mark.parametrize(
    "line", [limit("-inf"), limit("nan"), limit("1e300"), "thresholds = { max_recovery_ms = inf }"]
)
def test_no_other_endless_limit_is_valid(line):
    with pytest.raises(UsageError, match=r"thresholds\.max_rec"):
        spec_of(WIPE + line).load_campaign()


def test_the_default_can_be_a_known_failure():
    summary = run(spec_of(WIPE + EXPECTED % LIMIT))

    assert (summary.verdict, summary.unexpected) == ("violated", "held")
    with pytest.raises(UsageError, match=f"{LIMIT} is not set"):
        spec_of(WIPE + EXPECTED % LIMIT + limit("inf")).load_campaign()


def test_an_unexplained_loss_violates_only_its_own_invariant():
    summary = run(spec_of(WIPE.replace("disk_wipe", "kill"), mutant="EMPTIED-LOGS"))

    assert "acknowledged-records-survive" in summary.violated
    assert LIMIT not in summary.violated


@pytest.mark.exhaustive
@pytest.mark.parametrize(("stated", "applies"), [("", False), (limit(0), True)])
def test_compare_and_a_hunt_for_plugins_apply_only_a_stated_limit(stated, applies, tmp_path):
    spec = spec_of(WIPE + stated, out=tmp_path)

    compared = compare(spec, {}, {"session_timeout_ms": 1200}, [1], executor=InProcessExecutor())
    hunted = hunt(spec, max_runs=1, only_plugins=True, executor=InProcessExecutor())

    assert bool(compared.excluded) == applies
    assert (hunted.violation is not None, hunted.set_aside) == (applies, [])
