"""Repeats a failed download. urllib3, which jgo installs, computes the back-off and parses Retry-After."""

from collections.abc import Callable
from time import sleep  # noqa: TID251 - runs in the resolver process, which has no event loop
from urllib.error import HTTPError

from urllib3 import Retry
from urllib3.exceptions import InvalidHeader

from pytest_kcontroller.infra.jvm.mirror import READ_ERRORS, reason_of

RETRIES = 5
BACKOFF_S = 0.5
MAX_PAUSE_S = 30.0
TOTAL_PAUSE_S = 60.0


def with_retries(read: Callable[[], bytes], should_retry: Callable[[Exception], bool]) -> bytes:
    """Returns the result of `read`, or raises its last error when the retries or the time for pauses run out."""
    retry = Retry(total=RETRIES, backoff_factor=BACKOFF_S)
    remaining_s = TOTAL_PAUSE_S
    while retry.total and remaining_s > 0:
        try:
            return read()
        except READ_ERRORS as error:
            if not should_retry(error):
                raise
            retry = retry.increment()
            wanted_s = max(retry.get_backoff_time(), _retry_after(error))
            pause_s = min(wanted_s, MAX_PAUSE_S, remaining_s)
            print(f"Retrying in {pause_s:.0f} s: {reason_of(error)}", flush=True)
        sleep(pause_s)
        remaining_s -= pause_s
    return read()


def _retry_after(error: Exception) -> float:
    """Returns the seconds that the server asks a client to wait, or 0."""
    if not isinstance(error, HTTPError):
        return 0
    try:
        return Retry().parse_retry_after(error.headers.get("Retry-After", "0"))
    except InvalidHeader, ValueError, OverflowError:
        return 0
