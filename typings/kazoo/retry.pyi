from collections.abc import Callable

class KazooRetry:
    # kazoo's default for `backoff` is an int, but it accepts a float
    def __init__(
        self,
        max_tries: int | None = ...,
        delay: float = ...,
        backoff: float = ...,
        max_jitter: float = ...,
        max_delay: float = ...,
        ignore_expire: bool = ...,
        *,
        sleep_func: Callable[[float], object] = ...,
        deadline: float | None = ...,
    ) -> None: ...
    def copy(self) -> KazooRetry: ...
    def __call__(self, func: Callable[..., object], *args: object, **kwargs: object) -> object: ...
