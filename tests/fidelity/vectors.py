"""Loads and compares vectors: inputs with Kafka's expected results, in files like tests/data/vectors.json.

    {"_meta": {...}, "<operation>": [{"id": ..., "source": ..., "inputs": ..., "expected": ...}, ...], ...}

Each operation (tests/fidelity/operations) defines the keys of `inputs` and `expected`.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

DATA = Path(__file__).parents[1] / "data"
SHARED = (DATA / "vectors.json", DATA / "generated.json")

REMARKS = frozenset({"note", "why", "tested", "checked", "rule"})
"""Keys that hold comments and are not compared."""

_DATA_KEY = re.compile(r"-?\d+|.+-\d+")
"""Matches keys that are data rather than field names: a broker id, a partition number or a partition."""


@dataclass(frozen=True, slots=True)
class Vector:
    operation: str
    id: str
    source: str
    inputs: Any
    expected: Any

    @property
    def key(self) -> str:
        """Equal for two vectors with the same operation and inputs."""
        return f"{self.operation} {json.dumps(self.inputs, sort_keys=True)}"


class VectorFileError(Exception):
    """A file is not a valid vector file."""


def load(path: Path) -> list[Vector]:
    """Returns the vectors in file order. Raises VectorFileError if the file is invalid."""
    try:
        groups = json.loads(path.read_text(encoding="utf-8"))
    except (OSError, ValueError) as error:
        raise VectorFileError(f"{path}: cannot read the vector file: {error}") from None
    if not isinstance(groups, dict):
        raise VectorFileError(f"{path}: expected a JSON object that maps operations to vectors")
    return [
        _vector(path, operation, number, entry)
        for operation, entries in groups.items()
        if operation != "_meta"
        for number, entry in enumerate(entries)
    ]


def _vector(path: Path, operation: str, number: int, entry: Any) -> Vector:
    try:
        return Vector(operation, str(entry["id"]), str(entry.get("source", "")), entry["inputs"], entry["expected"])
    except KeyError, TypeError, AttributeError:
        raise VectorFileError(f"{path}: {operation}[{number}] must have the keys id, inputs and expected") from None


def shared() -> list[Vector]:
    return [vector for path in SHARED for vector in load(path)]


def keys(value: Any) -> Iterator[str]:
    """Yields the field names at every depth, skipping data keys."""
    if isinstance(value, Mapping):
        for key, inner in value.items():
            if not _DATA_KEY.fullmatch(key):
                yield key
            yield from keys(inner)
    elif isinstance(value, list):
        for inner in value:
            yield from keys(inner)


def known_keys(vectors: Iterable[Vector]) -> dict[str, frozenset[str]]:
    """Returns the keys that each operation's vectors use."""
    known: dict[str, set[str]] = {}
    for vector in vectors:
        known.setdefault(vector.operation, set()).update(keys(vector.inputs), keys(vector.expected))
    return {operation: frozenset(names) for operation, names in known.items()}


def unknown_keys(vector: Vector, known: Mapping[str, frozenset[str]]) -> list[str]:
    """Returns the vector's keys that no shipped vector of the same operation uses."""
    return sorted({*keys(vector.inputs), *keys(vector.expected)} - known[vector.operation] - REMARKS)


def differences(expected: Any, observed: Any, where: str = "") -> list[str]:
    """Returns a message for each expected value that was not observed. Extra observed fields are allowed, but extra
    data keys are not.
    """
    if not isinstance(expected, Mapping) or not isinstance(observed, Mapping):
        same = type(expected) is type(observed) and expected == observed
        return [] if same else [f"{where or 'result'}: expected {_format(expected)}, got {_format(observed)}"]
    found: list[str] = []
    if any(_DATA_KEY.fullmatch(key) for key in expected):
        extra = [key for key in observed if _DATA_KEY.fullmatch(key) and key not in expected]
        found += [f"{where or 'result'}: unexpected keys {', '.join(extra)}"] if extra else []
    for key, value in expected.items():
        if key in REMARKS:
            continue
        key_path = f"{where}.{key}" if where else key
        if key in observed:
            found += differences(value, observed[key], key_path)
        else:
            found.append(f"{key_path}: expected {_format(value)}, but the key is missing")
    return found


def _format(value: Any) -> str:
    return json.dumps(value, default=repr)
