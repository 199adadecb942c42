"""Validates JSON documents. `jsonschema.validate` checks the schema on every call, which is nearly all of its time."""

import json
from collections.abc import Mapping
from functools import cache
from typing import Any

import jsonschema


def validate(document: object, schema: Mapping[str, Any]) -> None:
    """Like `jsonschema.validate`, but checks each schema only once in a process."""
    if error := jsonschema.exceptions.best_match(_validator(json.dumps(schema)).iter_errors(document)):
        raise error


@cache
def _validator(text: str) -> Any:
    schema = json.loads(text)
    validator = jsonschema.validators.validator_for(schema)
    validator.check_schema(schema)
    return validator(schema)
