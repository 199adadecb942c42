"""The selector `longest-log`, and the log ends in builders, view files and the contract."""

import json
from pathlib import Path

import pytest

from kcontroller_plugins.selectors.longest_log import LongestLogSelector
from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller.cli.catalogues.view_file import load_view
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, LogEnd
from pytest_kcontroller.model.selection import LogEndsNeed
from pytest_kcontroller.testing import LeaderSelectorContract, partition_view
from pytest_kcontroller.testing.selector_rules import SelectorRules

OFFLINE = ElectionReason.OFFLINE


@pytest.mark.slow
class TestLongestLog(LeaderSelectorContract):
    selector = LongestLogSelector


@pytest.mark.parametrize(
    ("log_ends", "leader"),
    [
        pytest.param({2: (0, 5), 3: (0, 9)}, 3, id="longer"),
        pytest.param({2: (0, 9), 3: (1, 5)}, 3, id="epoch-first"),
        pytest.param({2: (0, 5), 3: (0, 5)}, 2, id="tie"),
        pytest.param({3: (0, 1)}, 3, id="known-before-unknown"),
        pytest.param({3: (-1, 0)}, 2, id="empty-is-no-better-than-unknown"),
        pytest.param({}, 2, id="no-response"),
    ],
)
def test_unclean_election_takes_the_most_recent_log(log_ends: dict[int, tuple[int, int]], leader: int) -> None:
    view = partition_view([1, 2, 3], isr=[1], dead=[1], unclean_allowed=True, log_ends=log_ends)
    assert LongestLogSelector().select(view, OFFLINE) == LeaderChoice(leader, (leader,))


@pytest.mark.slow
def test_without_log_ends_it_chooses_like_offline() -> None:
    for case in SelectorRules((OFFLINE,)).small_cases():
        view = partition_view(**case)
        ours, builtin = LongestLogSelector().select(view, OFFLINE), OfflineSelector().select(view, OFFLINE)
        assert ours == (builtin and LeaderChoice(builtin.leader, builtin.isr)), case


@pytest.mark.parametrize(
    ("declared", "isr", "dead", "replicas"),
    [
        (False, [1], [1], []),
        ("unclean", [1], [1], [2, 3]),
        ("unclean", [1], [1, 2], []),
        ("unclean", [1, 2, 3], [1], []),
        (True, [1, 2, 3], [1], [2, 3]),
        (True, [1, 2], [1], []),
    ],
)
def test_log_ends_are_requested_only_for_a_choice(
    declared: object, isr: list[int], dead: list[int], replicas: list[int]
) -> None:
    need = LogEndsNeed.of(type("Mine", (), {"needs_log_ends": declared}))
    assert need.replicas(partition_view([1, 2, 3], isr=isr, dead=dead, unclean_allowed=True)) == replicas


@pytest.mark.slow
def test_the_contract_has_log_ends_only_for_a_selector_that_declares_them() -> None:
    def sizes(selector: type) -> set[int]:
        return {len(case.get("log_ends", ())) for case in SelectorRules.of(selector, None, where="").small_cases()}

    assert (sizes(LongestLogSelector), sizes(OfflineSelector)) == ({0, 1, 2}, {0})


def test_the_builder_keeps_live_replicas_and_rejects_bad_input() -> None:
    view = partition_view([1, 2], dead=[1], log_ends={1: (0, 9), 2: (1, 4)})
    assert view.log_ends == {2: LogEnd(last_epoch=1, end_offset=4)}
    with pytest.raises(UsageError, match="unknown broker 7"):
        partition_view([1, 2], log_ends={7: (0, 9)})
    with pytest.raises(UsageError, match="9 is not a log end"):
        partition_view([1, 2], log_ends={1: 9})


def test_a_view_file_gives_log_ends(tmp_path: Path) -> None:
    def load(*brokers: dict[str, int]) -> dict[int, LogEnd]:
        file = tmp_path / "view.json"
        file.write_text(json.dumps({"assignment": {"replicas": [0, 1, 2, 3]}, "isr": [0], "brokers": brokers}))
        return dict(load_view(file).log_ends)

    assert load(
        {"id": 0}, {"id": 1, "end_offset": 0}, {"id": 2, "end_offset": 7}, {"id": 3, "end_offset": 5, "last_epoch": 2}
    ) == {1: (-1, 0), 2: (0, 7), 3: (2, 5)}
    with pytest.raises(UsageError, match="set without `end_offset`"):
        load({"id": 0, "last_epoch": 2})
