"""A plugin may copy, walk or serialise its input."""

import json
import pickle
from collections.abc import Mapping
from copy import copy, deepcopy
from dataclasses import asdict, astuple, fields, is_dataclass, replace

import pytest
import yaml

from pytest_kcontroller.model.cluster_view import inputs_read, were_topics_read
from pytest_kcontroller.model.config_input import UNDECLARED, UnavailableInputError
from pytest_kcontroller.model.plugin_defaults import defaults_of
from pytest_kcontroller.plugin.rebalancing import rebalance
from pytest_kcontroller.testing import assignment_request, partition_view, seeded_draw

INPUTS = {"config": UNDECLARED, "topics": {"audit": {0: ((2, 1), 1)}}}


def walk(value):
    if is_dataclass(value):
        return {field.name: walk(getattr(value, field.name)) for field in fields(value)}
    if isinstance(value, Mapping):
        return {key: walk(item) for key, item in value.items()}
    return list(map(walk, value)) if isinstance(value, tuple) else value


@pytest.mark.parametrize("dump", [json.dumps, yaml.safe_dump])
@pytest.mark.parametrize(("convert", "config"), [(walk, {}), (asdict, UNDECLARED), (astuple, UNDECLARED)])
def test_a_request_can_be_serialised(convert, config, dump):
    assert "audit" in dump(convert(assignment_request([1, 2], **INPUTS | {"config": config})))


def test_asdict_keeps_the_attributes_of_a_partition():
    assert asdict(assignment_request([1, 2], **INPUTS))["topics"]["audit"][0].leader == 1


def test_asdict_accepts_a_built_view_without_the_read_only_fields_of_0_6_0():
    view = replace(partition_view([1, 2]), brokers=None, existing={}, log_ends={})
    assert asdict(view)["config"] == {}


def test_walking_a_view_does_not_read_the_cluster():
    view = partition_view([1, 2], topics=INPUTS["topics"])
    document = json.loads(json.dumps(walk(view)))
    assert document["config"] == document["cluster"] == {}
    assert not inputs_read(view.cluster)


@pytest.mark.parametrize("duplicate", [copy, deepcopy, replace])
def test_a_read_through_a_copy_of_the_cluster_is_recorded(duplicate):
    cluster = partition_view([1, 2], **INPUTS).cluster
    assert "audit" in duplicate(cluster).topics
    assert inputs_read(cluster)


@pytest.mark.parametrize(
    "look_up", [lambda config: config["a"], lambda config: "a" in config, lambda config: (config or {}).get("a")]
)
def test_a_lookup_in_an_undeclared_config_raises(look_up):
    with pytest.raises(UnavailableInputError, match="needs_config"):
        look_up(UNDECLARED)
    with defaults_of("1.3"), pytest.raises(UnavailableInputError, match="needs_config"):
        look_up(UNDECLARED)


@pytest.mark.parametrize("read", [dict, list, len, walk, lambda config: {**config}, lambda config: [*config.values()]])
def test_an_undeclared_config_is_empty_only_for_a_stored_run_of_1_3(read):
    with pytest.raises(UnavailableInputError, match="needs_config"):
        read(UNDECLARED)
    with defaults_of("1.3"):
        assert read(UNDECLARED) == read({})


@pytest.mark.parametrize("duplicate", [copy, deepcopy, replace])
def test_a_copy_of_a_request_reads_the_topics_only_on_demand(duplicate):
    request = assignment_request([1, 2], **INPUTS)
    copied = duplicate(duplicate(request))
    assert copied in {request}
    assert not were_topics_read(request.topics)
    assert pickle.loads(pickle.dumps(copied)).topics["audit"][0].leader == 1
    assert were_topics_read(request.topics)


def test_a_deep_copy_has_independent_dictionaries():
    request = assignment_request([1, 2], **INPUTS)
    copied = deepcopy(request)
    copied.topics["audit"].clear()
    copied.existing[0] = (1,)
    deepcopy(copied).topics.clear()
    assert json.dumps(copied.topics) == '{"audit": {}}'
    assert request.topics["audit"]
    assert not request.existing


def test_a_deep_copy_does_not_show_later_results_of_a_rebalance():
    copies = []

    class Moving:
        def assign(self, request, draw):
            copies.append(deepcopy(request))
            return {0: (2,)}

    rebalance(Moving(), dict.fromkeys("cba", ((1,),)), {1: None, 2: None}, {}, seeded_draw(), limit_s=60)
    assert copies[1].topics == {"a": {0: ((2,), 2)}, "c": {0: ((1,), 1)}}
