"""The switch of the timed invariants, and the bound that a run records for them.

See docs/4-internals/deadlines.md (The bound).
"""

from kcontroller_chaos.analysis.tolerances import REAL_BOUND_S, SIMULATED_BOUND_S
from pytest_kcontroller.cluster.base import ClusterSettings
from pytest_kcontroller.infra.timing import scale_timeout
from pytest_kcontroller.model.history import Record, RunConfig, RunTiming


def record_timing(settings: ClusterSettings, record: Record, *, simulated: bool) -> None:
    """Records `run.timing` if the timed invariants are on, or else `run.config`. Both have the static settings."""
    scale = 1.0 if simulated else scale_timeout(1.0)
    if settings.program is not None:
        return
    if not settings.timed_invariants:
        if settings.config or scale != 1:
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
