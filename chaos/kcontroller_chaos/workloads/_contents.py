"""The values and keys of the records that `produce` writes."""

import re
from collections.abc import Iterator
from itertools import count
from typing import NamedTuple

from kcontroller_chaos.injection import KeyProblem
from kcontroller_chaos.workloads.process import Process
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.model.cluster import TopicPartition

NUMBER = "{n}"
PARTITION = "{partition}"
_NINE_DIGITS = range(100_000_001, 1_000_000_000)
_PER_WORKLOAD = 10_000_000
_BESIDE_DIGIT = re.compile(r"[0-9]\{n\}|\{n\}([0-9]|\{n\})")


class Content(NamedTuple):
    value: str | None
    key: str = ""
    n: int | None = None
    """The number in the value or the key, if they have one."""

    @property
    def key_has_number(self) -> bool:
        return self.n is not None and str(self.n) in self.key


def content_problem(value: str, key: str) -> KeyProblem | None:
    if value and NUMBER not in value:
        what = "without {n}, all records would be equal, so no check could tell which one is lost"
        return "value", what, """put {n} where a unique number fits, as in value = '{"id": {n}}'"""
    for name, text in (("value", value), ("key", key)):
        if _BESIDE_DIGIT.search(text):
            return name, "{n} is beside a digit, so its number could not be recognized", "put a separator between them"
    return None


def contents(on: Process, value: str, key: str, partition: TopicPartition, *, clients: int) -> Iterator[Content]:
    """Yields the records of one of a workload's `clients`. Raises EnvironmentFailure once its numbers are used up."""
    key = key.replace(PARTITION, str(partition.partition))
    defaults = (f"{on.workload}/{on.number}/{index}" for index in count())
    if NUMBER not in value and NUMBER not in key:
        yield from (Content(default, key) for default in defaults)
    for n, default in zip(_numbers(on, clients), defaults, strict=False):
        yield Content(value.replace(NUMBER, str(n)) or default, key.replace(NUMBER, str(n)), n)
    raise EnvironmentFailure("a client has used up its values of {n}", hint="use fewer clients or a lower `rate`")


def _numbers(on: Process, clients: int) -> range:
    """Each client has its own range, so its numbers do not depend on the timing of the others."""
    workload = int(on.workload.rpartition("-")[2])
    size = _PER_WORKLOAD // clients
    start = workload * _PER_WORKLOAD + on.number * size
    return _NINE_DIGITS[start + on._recorder.number_shift % (size // 2) : start + size]
