"""How long an ephemeral znode or a request existed."""

from dataclasses import dataclass

from kcontroller_chaos.analysis.intervals import FOREVER
from kcontroller_chaos.checking import Write


@dataclass(slots=True)
class Tenure:
    """The life of /controller or a registration. `node` is None if its session is not a node's, as with a stub broker."""

    node: int | None
    session: str
    """Empty for a persistent znode, which outlives the session that created it."""
    zxid: int
    start_us: int
    end_us: int = FOREVER
    end_zxid: int = FOREVER
    edited_us: int = FOREVER
    """When another client first wrote or deleted the znode."""
    epoch: int | None = None
    """For /controller: the controller epoch that the same transaction wrote."""


@dataclass(slots=True, kw_only=True)
class RequestPeriod:
    """A request or notification znode, from the write `opened` to its next write or deletion, `closed`."""

    opened: Write
    start_us: int
    end_us: int = FOREVER
    closed: Write | None = None
