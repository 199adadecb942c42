"""The error of a log operation."""

from pytest_kcontroller.wire.errors import ErrorCode


class LogError(Exception):
    """A log rejected an operation. `code` and the message are for the response."""

    def __init__(self, code: ErrorCode, message: str) -> None:
        super().__init__(message)
        self.code = code
