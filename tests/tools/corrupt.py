"""Corrupts a file of test vectors by changing one expected value in each vector.

    python -m tests.tools.corrupt vectors.json > bad.json

This tests the tests: every vector in bad.json must fail. `note` fields stay unchanged. The output is deterministic.
"""

import argparse
import json
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tests.fidelity.vectors import REMARKS

Place = tuple[str | int, ...]
"""The keys that lead to a value, outermost first."""


def places(expected: Any, at: Place = ()) -> Iterator[Place]:
    """Yields the path of every expected value. Lists and empty objects count as one value."""
    if isinstance(expected, dict) and expected:
        for key, value in expected.items():
            if key not in REMARKS:
                yield from places(value, (*at, key))
    else:
        yield at


def changed(expected: Any, place: Place) -> Any:
    """Returns a copy with a different value at `place`."""
    if not place:
        return _other(expected)
    key, *rest = place
    return {**expected, key: changed(expected[key], tuple(rest))}


def _other(value: Any) -> Any:
    """Returns a different value, of the same type if possible."""
    match value:
        case bool():
            return not value
        case int():
            return value + 1
        case str():
            return f"not {value}"
        case list():
            return [*value, _other(value[-1])] if value else ["not empty"]
        case dict():
            return {"not": "empty"}
        case _:
            return "something"


def corrupt(groups: dict[str, Any]) -> dict[str, Any]:
    """Changes one value in each vector, chosen by the vector's id."""
    return {
        operation: entries if operation == "_meta" else [_corrupt_vector(entry) for entry in entries]
        for operation, entries in groups.items()
    }


def _corrupt_vector(entry: dict[str, Any]) -> dict[str, Any]:
    found = list(places(entry["expected"]))
    chosen = found[zlib.crc32(entry["id"].encode()) % len(found)]
    return {**entry, "expected": changed(entry["expected"], chosen)}


def main() -> None:
    parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n")[0])
    parser.add_argument("file", type=Path, help="a vector file, such as tests/data/vectors.json")
    print(json.dumps(corrupt(json.loads(parser.parse_args().file.read_text(encoding="utf-8"))), indent=1))


if __name__ == "__main__":
    main()
