"""Finds the identity of a client's report that has no record in the log, and that may lack a key, a value or headers.

The test's `identity` function takes a whole record, so its result counts only as far as the report determines it. For
example, a consumer reports only the value b"7", and the test expects a message with the identity b"7":

    identity                       result  reason
    record.value                   b"7"    it reads only a reported field
    record.key or record.value     b"7"    a null key is common, and gives an expected identity
    (record.key, record.value)     None    a null key gives an unexpected identity, and another key changes it

`find` answers up to three questions:

1. Are the reported fields enough? It calls the function with only those. If the function reads another field, the log's
   records that fit the report decide, provided that they all have the same identity.
2. What is the identity if the missing fields are null? It calls the function on such a record.
3. Does that identity depend on the nulls? It puts samples from the log into each missing field. If no sample changes the
   result, the identity counts. If only the key does, it counts when the test expects it, because null keys are common.
"""

from collections import defaultdict
from collections.abc import Collection, Hashable, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import islice
from types import SimpleNamespace
from typing import Any, cast

from kcontroller_chaos.analysis.clients.applications.matching import UNKNOWN, Mention
from kcontroller_chaos.analysis.clients.applications.topic import Topic
from pytest_kcontroller.cluster.records import ConsumedRecord
from pytest_kcontroller.utils.text import safe_repr

MAX_SAMPLES = 3
"""How many keys, values and headers of the log are tried in place of those that a report lacks."""


def as_identity(value: object) -> Hashable:
    """Returns the value in the form in which identities are compared.

    A string stands for its bytes, at any depth. Raises TypeError if the value is not hashable.
    """
    if isinstance(value, str):
        return value.encode(errors="surrogatepass")
    if isinstance(value, bytearray | memoryview):
        return bytes(value)
    if isinstance(value, tuple):
        return tuple(map(as_identity, value))
    if isinstance(value, frozenset):
        return frozenset(map(as_identity, value))
    hash(value)
    return value


class ReportedIdentities:
    """Applies a topic's `identity` to reports. The records exclude those of earlier tests."""

    def __init__(self, topic: Topic, stored: Sequence[ConsumedRecord], aborted: Sequence[ConsumedRecord]) -> None:
        self._topic = topic
        self._stored = stored
        self._aborted = aborted
        self.errors: dict[Mention, str] = {}
        """Why `identity` failed, for each report that got no identity."""

    def find(self, report: Mention, known: Collection[Hashable]) -> Hashable:
        """Returns the report's identity, or None. `known` has the identities of the messages that it may refer to."""
        if self._topic.identity is None:
            return None
        identity, error = self._from_reported_fields(report)
        if identity is not None and (error or identity in known):
            return identity

        # The function may need a real record, or read a field that does not change its result.
        record = self._record_with_nulls(report)
        with_nulls, record_error = self._apply(record)
        if with_nulls is not None:
            depends_on = self._missing_fields_that_matter(report, record, with_nulls)
            if with_nulls in known and depends_on <= {"key"}:  # many records have no key, but few have no value
                return with_nulls
            if identity is None and not depends_on:
                return with_nulls

        if identity is None and record_error:
            self.errors[report] = record_error
        elif identity is None and error and (lacking := _lacking_fields(report)):
            # That exception is about the partial record, which the test knows nothing of.
            self.errors[report] = f"the report has no {' or '.join(lacking)}"
        return identity

    def assumed(self, report: Mention) -> Hashable:
        """Returns the identity that the report has if the fields that it lacks are null."""
        return self._identity_of(self._record_with_nulls(report))

    def contradicts(self, report: Mention, record: ConsumedRecord) -> bool:
        """Whether a report without an offset is of another message, which differs only in its headers."""
        if report.offset is not None or not report.headers:
            return False
        same = (None, self._identity_of(record))
        as_reported = replace(record, **_reported_fields(report))
        identity, _ = self._from_reported_fields(report)
        return identity not in same and self._identity_of(as_reported) not in same

    def _from_reported_fields(self, report: Mention) -> tuple[Hashable, str]:
        """Returns the report's identity or None, and the exception if there was one.

        If the identity reads a field that the report lacks, the records that fit it decide. They must agree.
        """
        partial = SimpleNamespace(**self._placeholder_position, **_reported_fields(report))
        identity, error = self._apply(cast("ConsumedRecord", partial))
        if not error:
            return identity, ""
        place = report.partition, report.offset
        candidates = self._candidates.get(place) or self._candidates.get(report.value, [])
        fitting = [record for record in candidates if report.key in (UNKNOWN, record.key)]
        identities = list(dict.fromkeys(map(self._identity_of, fitting)))
        return identities[0] if len(identities) == 1 else None, error

    def _missing_fields_that_matter(self, report: Mention, record: ConsumedRecord, identity: Hashable) -> set[str]:
        """Returns the fields that the report lacks, and that change the identity."""
        reported = _reported_fields(report)
        names = set[str]()
        for name, samples in self._samples.items():
            if name in reported:
                continue
            if any(self._identity_of(replace(record, **{name: sample})) != identity for sample in samples):
                names.add(name)
        return names

    def _record_with_nulls(self, report: Mention) -> ConsumedRecord:
        fields: dict[str, Any] = {"key": None, "value": None} | _reported_fields(report)
        return ConsumedRecord(**self._placeholder_position, **fields)

    def _apply(self, record: ConsumedRecord) -> tuple[Hashable, str]:
        """Returns the record's identity, or None and the exception."""
        function = self._topic.identity
        try:
            return None if function is None else as_identity(function(record)), ""
        except Exception as error:  # noqa: BLE001  # the test's own function
            return None, safe_repr(error)

    def _identity_of(self, record: ConsumedRecord) -> Hashable:
        identity, _ = self._apply(record)
        return identity

    @cached_property
    def _placeholder_position(self) -> dict[str, Any]:
        return {"topic": self._topic.name, "partition": -1, "offset": -1, "leader_epoch": -1, "timestamp_ms": -1}

    @cached_property
    def _candidates(self) -> dict[object, list[ConsumedRecord]]:
        """The records by value, and the aborted ones by partition and offset too."""
        candidates = defaultdict[object, list[ConsumedRecord]](list)
        for record in self._stored:
            candidates[record.value].append(record)
        for record in self._aborted:
            candidates[record.value].append(record)
            candidates[record.partition, record.offset].append(record)
        return candidates

    @cached_property
    def _samples(self) -> dict[str, list[Any]]:
        """A few contents of each field that are not null. They come from the log, so that the identity can parse them."""
        keys = dict.fromkeys(record.key for record in self._stored if record.key)
        values = dict.fromkeys(record.value for record in self._stored if record.value)
        headers_by_names = {tuple(dict(record.headers)): record.headers for record in self._stored if record.headers}
        return {
            "key": list(islice(keys, MAX_SAMPLES)) or [b"?"],
            "value": list(islice(values, MAX_SAMPLES)) or [b"?"],
            "headers": list(islice(headers_by_names.values(), MAX_SAMPLES)),
        }


def _reported_fields(report: Mention) -> dict[str, Any]:
    headers = UNKNOWN if report.headers is None else report.headers
    fields = {"key": report.key, "value": report.value, "headers": headers}
    return {name: value for name, value in fields.items() if value is not UNKNOWN}


def _lacking_fields(report: Mention) -> list[str]:
    reported = _reported_fields(report)
    return [name for name in ("key", "value", "headers") if name not in reported]
