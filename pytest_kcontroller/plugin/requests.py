"""Copies and encodes the input of an assignment strategy."""

import json
from dataclasses import asdict, replace

from pytest_kcontroller.model.assignment import AssignmentRequest
from pytest_kcontroller.model.cluster_view import recorded_topics, were_topics_read
from pytest_kcontroller.model.config_input import mutable_config, recorded_config


def encode_request(request: AssignmentRequest) -> str:
    """Returns the request as JSON, for an error message. It has `topics` only if they were read, and null if too many."""
    document = asdict(replace(copy_request(request), config={}, topics={}))
    del document["config"], document["topics"]
    document |= recorded_config(request.config)
    if were_topics_read(request.topics):
        document["topics"] = recorded_topics(request.topics)
    return json.dumps(document)


def copy_request(request: AssignmentRequest) -> AssignmentRequest:
    """Returns a copy that a strategy may modify without any effect on its caller."""
    brokers = tuple(map(replace, request.brokers))
    config = mutable_config(request.config)
    return replace(request, brokers=brokers, existing=dict(request.existing), sizes=dict(request.sizes), config=config)
