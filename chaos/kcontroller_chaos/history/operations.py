"""The client operations of a run: `operations.jsonl`, with one line per step (docs/4-internals/formats.md).

As in Jepsen, an operation is an `invoke` step and then at most one completion with the same `id`.

Besides the common fields, a step has those of its `f`:

- `produce`: `topic`, `partition`, `value` (unique), `acks` (0, 1 or -1 for all), `idempotent`, and the number `n` if
  the record has one. Added by `ok`: `offset`, `node`, `leader_epoch` (from the client's metadata).
- `consume`: `topic`, `partition`, `offset`. Added by `ok`: `node`, `high_watermark`, `records`, and `reset_to` after a
  truncation.
- `final-read`: as `consume`: one chunk of the leader's log after healing. Added by `ok`: as `consume`; the last chunk
  has `last` and the leader's `log_end`.
- `read-replica`: as `consume`, and `node`: one chunk of that replica's log. Added by `ok`: `records`; the last chunk
  has `last`.
- `client-produce`: a `command`'s `produce`: `topic`, `value` (null for a tombstone), and `acks` if printed. Added by
  `ok`: `partition` and `offset` if printed.
- `client-consume`: a `command`'s `consume`: `topic`, `value`.
- `consumer-catch-up`: the wait for a consumer at the end. Since schema 23, it is recorded only if it found the consumer
  done or stalled.
- `client-expect`: a `command`'s `expect`: `topic`, `value`.
- `topic-read`: the final read of a `topic` that `consumes` or `expect` names, or of the lines of an entry's `command`.
  Added by `ok`: `logs`, each with `partition`, `start`, `end`, `doubt` (why it is incomplete), and the committed `records`
  and the `aborted` ones as `[offset, leader_epoch, timestamp_ms, key, value, headers]`. `markers` has the offsets of
  transaction markers. Since schema 23, a log has `seen_us`, the time at which the run first saw each of its `records`,
  and the step has `blind_us`, the times at which the run could not read the topic to its end.
- `admin-request`: `what`, `topic`, `node`, `timeout_ms`, `expected_error`, `expected_value`. Added by `ok`:
  `responded`, and `value` or `error`.
- `probe`: a request of the `probe` workload: `api`, `node`. It is `ok` if there was a response, whatever its errors.

A record's bytes are stored as UTF-8 with Python's `surrogateescape`. Before schema 21, only `topic-read` did that, and
other reads replaced invalid bytes. Since schema 22, a value, key or header of more than 1,024 bytes is stored as
`BEGINNING... (SIZE bytes of CONTENTS, SHA-256 DIGEST)`. In `topic-read`, such a value is an object: `short` has that
text, and `identities` has what each identity of `expect` read from the whole value.

A `produce` is one record. The records of a batch after the first have `batch_index`. Those of the `probe` workload have
`probe: true`: they are sent to any broker, so their failure is no outage.

A completed `produce` has `resends`: how often the record was sent again after an attempt that may have appended it.
Without that field, the duplicates of a producer that is not idempotent are only counted.

`records` is a list of `[offset, leader_epoch, value]`. A read that ends in transaction markers has `next_offset`, and
the last `final-read` of such a log has its `stable_offset` and its `uncommitted` offsets. The steps of a `command` have
the `value`, `node` and `error` that it printed. Thread T of copy C is the `process` T * `processes` + C, and the steps
of its final read have `final: true`. A write without a printed invoke has `implied: true`. The `order` of a `write` or
`read` is `follows` if it began after the earlier completions of its process, `overlaps` if the printed times contradict
that, and otherwise `unknown`. A half-written last line is ignored.

The record invariants ignore any other `f`.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, BinaryIO, cast

from pytest_kcontroller.errors import EnvironmentFailure, UsageError
from pytest_kcontroller.utils.shapes import (
    ANY,
    BOOLEAN,
    INTEGER,
    LIST,
    STRING,
    one_of,
    record,
)

Operation = Mapping[str, Any]
"""One step of an operation."""

FILE_NAME = "operations.jsonl"

# The values of `type`. After `fail` the operation certainly had no effect; after `info` its outcome is unknown.
INVOKE = "invoke"
OK = "ok"
FAIL = "fail"
INFO = "info"

# The values of `order`.
FOLLOWS = "follows"
OVERLAPS = "overlaps"
UNKNOWN_ORDER = "unknown"

# The values of `f` that the record invariants evaluate.
PRODUCE = "produce"
CONSUME = "consume"
FINAL_READ = "final-read"
READ_REPLICA = "read-replica"

CLIENT_PRODUCE = "client-produce"
"""The `f` under which the `produce` steps of a user's client are stored."""
CLIENT_CONSUME = "client-consume"
"""The `f` under which its `consume` steps are stored."""
CATCH_UP = "consumer-catch-up"
"""The `f` of the wait for a user's consumer."""
EXPECT = "client-expect"
"""The `f` under which a user's client declares a message that must arrive."""
TOPIC_READ = "topic-read"
"""The `f` of the final read of an application's input or output."""
ABORTED = "ABORTED"
"""The `error` of a `produce` whose transaction was aborted on purpose. The log has its record, but consumers skip it."""
STOPPED = "WORKLOAD_STOPPED"
"""The `error` of an operation that was still open when its workload stopped."""
WRITE = "write"
"""The `f` of a write to a set of values in any service. It has a unique scalar `value`."""
READ = "read"
"""The `f` of a read of that set. The `value` of an `ok` read is a list."""
COMMAND = "command"
"""The kind of the workload that runs a user's client."""
ADMIN_CLIENT = "admin_client"
"""The kind of the workload that sends Kafka's admin requests."""
ADMIN_REQUEST = "admin-request"
"""The `f` of that workload's operations."""
PROBE = "probe"
"""The kind of the workload that sends unusual record requests, and the `f` of those requests."""


def _is_record(value: Any) -> bool:
    """Faster than a `row`: a log may have millions of records."""
    if not isinstance(value, list) or len(value) != 3:
        return False
    return type(value[0]) is int and type(value[1]) is int and isinstance(value[2], str | None)


_TYPE = one_of(INVOKE, OK, FAIL, INFO)
_COMMON = record({"id": INTEGER, "workload": STRING, "process": INTEGER, "type": _TYPE, "f": STRING, "t_us": INTEGER})
_PARTITION = {"topic": STRING, "partition": INTEGER}
_READ = {**_PARTITION, "offset": INTEGER}
_VALUE = ANY.narrow("a string or null", lambda value: isinstance(value, str | None))
_FIELDS = {
    PRODUCE: record({**_PARTITION, "value": STRING, "acks": INTEGER, "idempotent": BOOLEAN}),
    CLIENT_PRODUCE: record({"topic": STRING, "value": _VALUE}),
    CLIENT_CONSUME: record({"topic": STRING}),
    EXPECT: record({"topic": STRING, "value": STRING}),
    TOPIC_READ: record({"topic": STRING}),
    CONSUME: record(_READ),
    FINAL_READ: record(_READ),
    READ_REPLICA: record({**_READ, "node": INTEGER}),
}
_RECORDS = LIST.narrow("a list of [offset, leader_epoch, value]", lambda records: all(map(_is_record, records)))
_OK_FIELDS = {
    TOPIC_READ: record({"logs": LIST}),
    PRODUCE: record({"offset": INTEGER}),
    CONSUME: record({"records": _RECORDS, "high_watermark": INTEGER}),
    FINAL_READ: record({"records": _RECORDS}),
    READ_REPLICA: record({"records": _RECORDS}),
}
_encode = json.JSONEncoder(separators=(",", ":"), allow_nan=False).encode


def operation_problem(step: Any) -> str | None:
    """Returns why a step is invalid, or None. Only the common fields are checked for an `f` of a plugin."""
    if not isinstance(step, dict):
        return "the line is not a JSON object"
    problem = _COMMON.problem(step) or _FIELDS.get(step["f"], ANY).problem(step)
    if problem is None and step["type"] == OK:
        problem = _OK_FIELDS.get(step["f"], ANY).problem(step)
    return None if problem is None else str(problem)


@dataclass(frozen=True, slots=True)
class OperationsFile:
    """Iterates over the steps in a file without loading it. A missing file has no steps.

    A half-written last line is left out. Any other invalid line raises UsageError with the file and line.
    """

    path: Path

    def __iter__(self) -> Iterator[Operation]:
        try:
            with self.path.open("rb") as file:
                for number, line in enumerate(file, start=1):
                    step = _parse(line)
                    if step is None and not line.endswith(b"\n"):
                        return
                    if problem := operation_problem(step):
                        hint = (
                            "restore the file, or correct the line "
                            "(see the source checkout's docs/4-internals/formats.md)"
                        )
                        raise UsageError(f"invalid operation: {problem}", where=f"{self.path}:{number}", hint=hint)
                    yield cast(Operation, step)
        except FileNotFoundError:
            return
        except OSError as error:
            raise UsageError(f"cannot be read: {error.strerror}", where=str(self.path)) from None


def _parse(line: bytes) -> Any:
    try:
        return json.loads(line)
    except ValueError, RecursionError:
        return None


class OperationLog:
    """Appends steps to a file, which is created with the first step. Without a `path`, it keeps them in memory."""

    def __init__(self, path: Path | None) -> None:
        self._path = path
        self._file: BinaryIO | None = None
        self._lines: list[str] = []

    def append(self, step: Operation) -> None:
        """Writes one step. Raises ValueError or TypeError if it is invalid, and EnvironmentFailure if the write fails."""
        if problem := operation_problem(step):
            raise ValueError(f"invalid operation: {problem}")
        line = _encode(step)
        if self._path is None:
            self._lines.append(line)
            return
        try:
            self._file = self._file or self._path.open("ab")
            self._file.write(f"{line}\n".encode())
            self._file.flush()  # so that the step survives a kill of this process
        except OSError as error:
            raise EnvironmentFailure(f"cannot write {self._path}: {error.strerror}") from None

    def __iter__(self) -> Iterator[Operation]:
        return map(json.loads, self._lines) if self._path is None else iter(OperationsFile(self._path))

    def close(self) -> None:
        if self._file is not None:
            file, self._file = self._file, None
            file.close()
