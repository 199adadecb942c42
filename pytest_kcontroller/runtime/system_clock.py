"""The machine's clocks. The harness runs in the test's process, where the test may have patched `time`.

freezegun replaces `time.monotonic` and `time.time`, also in modules that imported them, but not `clock_gettime`.
"""

import sys
import time
from functools import partial
from typing import Any

if sys.platform == "win32":  # it has no `clock_gettime`, but freezegun does not find a function inside a partial
    _monotonic_ns = partial(time.perf_counter_ns)
    _wall_ns = partial(time.time_ns)

    def monotonic_ns() -> int:
        return _monotonic_ns()

    def wall_ns() -> int:
        """Returns the time since the epoch."""
        source = _unpatched_time()
        return _wall_ns() if source is time else int(source.time_ns())

else:

    def monotonic_ns() -> int:
        return time.clock_gettime_ns(time.CLOCK_MONOTONIC)

    def wall_ns() -> int:
        """Returns the time since the epoch."""
        return int(_unpatched_time().clock_gettime_ns(time.CLOCK_REALTIME))


def _unpatched_time() -> Any:
    """Returns the `time` module, or time-machine's API for the real one: it patches every wall clock."""
    hatch = getattr(sys.modules.get("time_machine"), "escape_hatch", None)
    return hatch.time if hatch is not None and hatch.is_travelling() else time
