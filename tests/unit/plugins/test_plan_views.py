"""What `request.topics` holds during and after `rebalance`, and what the requests share."""

from pytest_kcontroller.model.cluster_view import count_succession
from pytest_kcontroller.plugin.rebalancing import rebalance
from pytest_kcontroller.testing import seeded_draw

TOPICS = {"c": [(1, 2)], "a": [(1, 2)], "b": [(1, 2), (1,), (1, 2)]}


class KeepsTopics:
    def __init__(self):
        self.views = []
        self.counts = []

    def assign(self, request, draw):
        self.views.append(request.topics)
        self.counts.append(count_succession(request.topics))
        return {request.first_partition: (3, 4)[: request.replication_factor]}


def make_plan():
    strategy = KeepsTopics()
    rebalance(strategy, TOPICS, dict.fromkeys([1, 2, 3, 4]), {}, seeded_draw(), limit_s=None)
    return strategy


def test_a_kept_view_shows_the_layout_at_its_request():
    strategy = make_plan()
    old = ((1, 2), 1)
    new = ((3, 4), 3)
    assert strategy.views[2] == {"a": {0: new}, "b": {0: new, 2: old}, "c": {0: old}}
    assert [count_succession(view) for view in strategy.views] == strategy.counts


def test_a_topic_that_one_request_places_is_absent():
    view = make_plan().views[0]
    assert list(view) == ["b", "c"]
    assert len(view) == 2
    assert "a" not in view
    assert view.get(None) is None


def test_other_topics_are_not_rebuilt_for_each_request():
    views = make_plan().views
    assert views[1]["a"] is views[2]["a"]
    assert views[1]["c"] is views[2]["c"]
