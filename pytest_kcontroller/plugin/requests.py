"""Copies and encodes the input of an assignment strategy."""

from __future__ import annotations

import json
from dataclasses import asdict, replace

from pytest_kcontroller.model.assignment import AssignmentRequest


def encode_request(request: AssignmentRequest) -> str:
    """Returns the request as JSON, for an error message."""
    return json.dumps(asdict(copy_request(request)))


def copy_request(request: AssignmentRequest) -> AssignmentRequest:
    """Returns a copy that a strategy may modify without any effect on its caller."""
    brokers = tuple(map(replace, request.brokers))
    return replace(request, brokers=brokers, existing=dict(request.existing), sizes=dict(request.sizes))
