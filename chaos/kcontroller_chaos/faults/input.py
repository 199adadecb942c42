"""The `input` fault, which has each client of a `produce` workload write unusual records.

Evidence: the brokers have acknowledged them.
"""

from dataclasses import dataclass

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.faults._applications import ApplicationFault


@dataclass(frozen=True, slots=True, kw_only=True)
class Input(ApplicationFault):
    """Each client of a `produce` workload writes further records at once, beside its usual ones."""

    kind = "input"
    workload_kind = "produce"
    example = """\
[[faults]]
kind = "input"
records = 20
at_s = 1

[[workload]]
kind = "produce"
"""

    records: int = parameter(1, "records of each client", least=1, most=1000)


@dataclass(frozen=True, slots=True, kw_only=True)
class Burst(Input):
    """Writes ordinary records."""

    mode = "burst"


@dataclass(frozen=True, slots=True, kw_only=True)
class Aborted(Input):
    """Writes ordinary records in a transaction that is aborted, and as many in one that is committed."""

    mode = "aborted"


@dataclass(frozen=True, slots=True, kw_only=True)
class Repeated(Input):
    """Writes ordinary records twice, as a producer's retry can."""

    mode = "repeated"


@dataclass(frozen=True, slots=True, kw_only=True)
class Tombstone(Input):
    """Writes records that have a key, and no value."""

    mode = "tombstone"


@dataclass(frozen=True, slots=True, kw_only=True)
class Malformed(Input):
    """Writes records that have the given `value`."""

    mode = "malformed"

    value: str = parameter("{malformed", "each record's value")
