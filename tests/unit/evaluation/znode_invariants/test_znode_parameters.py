"""The paths, durations and counts that the znode invariants accept."""

import pytest

from kcontroller_chaos.znode_invariants import exists_after_healing, failover_within, one_owner, owned_after_healing
from kcontroller_chaos.znode_invariants.ownership import owned_paths
from pytest_kcontroller.errors import UsageError
from tests.tools.histories.service_events import LEADER, OWNS, run_of


@pytest.mark.parametrize("path", ["/", "/my/", "/my//leader", "/my/\n"])
def test_an_invalid_path_is_refused(path):
    with pytest.raises(UsageError, match="not a valid znode path"):
        one_owner(path)


@pytest.mark.parametrize("within", [0, "0s", "0.0ms"])
def test_a_duration_of_zero_is_refused(within):
    with pytest.raises(UsageError, match="not a duration"):
        failover_within(LEADER, within)


@pytest.mark.parametrize("count", [0, 1.5, "2"])
def test_an_invalid_count_is_refused(count):
    with pytest.raises(UsageError, match="not a positive integer"):
        owned_after_healing("/my/*", count=count)


def test_the_path_of_one_owner_is_recovered_from_its_results():
    entries = [invariant.evaluate(run_of(OWNS)) for invariant in one_owner(LEADER) + exists_after_healing("/other")]
    assert owned_paths(entries) == [LEADER]
