"""The switch of the timed invariants, and the bound that a run records for them.

On `sim` the bound is 0.5 s: one reconnection to ZooKeeper (0.2 s), one retried request (0.1 s), and a margin for the
work. Elsewhere it is 2 s plus the session timeout, times `KC_TIMEOUT_SCALE`, for the work on a real machine and the
ZooKeeper client's back-off.

The bound has no time for failure detection: a broker counts as dead only once ZooKeeper has removed its registration.

A slow link extends the bound by 100 round trips, plus 4 for each ZooKeeper transaction during the fault, because
requests queue up. Work advances at that lower rate only while the link is slow. With limited bandwidth, a round trip
carries 2 kB plus 500 B per partition each way.

Work can also queue behind other work, such as the reassignment of hundreds of partitions. A burst of transactions that
lasts over a tenth of the bound therefore stops the clock for three times its length. That pause is at most 4 % of the
bound per partition, so a controller that writes in a loop is not excused.

A link counts as cut if its round trip reaches a third of the session timeout (ZooKeeper) or half of
`controller.socket.timeout.ms` (nodes).
"""

from __future__ import annotations

from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.infra.timing import scale_timeout
from pytest_kcontroller.model.history import Record, RunConfig, RunTiming

SIMULATED_BOUND_S = 0.5
"""One reconnection to ZooKeeper (0.2 s) and one retry of a request (0.1 s), with a margin for the work itself."""
REAL_BOUND_S = 2.0
"""The time for the work itself on a real machine. A session timeout is added for the ZooKeeper client's back-off."""


def record_timing(settings: ClusterSettings, record: Record, *, simulated: bool) -> None:
    """Records `run.timing` if the timed invariants are on, or else `run.config`. Both have the static settings."""
    scale = 1.0 if simulated else scale_timeout(1.0)
    if not settings.timed_invariants or settings.program is not None:
        if settings.program is None and (settings.config or scale != 1):
            record(RunConfig(config=dict(settings.config), scale=scale))
        return
    bound_s = SIMULATED_BOUND_S if simulated else REAL_BOUND_S + settings.session_timeout_ms / 1000
    record(
        RunTiming(
            bound_us=round(bound_s * scale * 1e6),
            scale=scale,
            session_timeout_ms=settings.session_timeout_ms,
            config=dict(settings.config),
        )
    )
