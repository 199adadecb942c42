"""The error for an invalid description of a program."""

from collections.abc import Iterable

from pytest_kcontroller.errors import UsageError

NO_NUL = "contains a NUL character, which cannot be passed to a process"


class InvalidProgramError(UsageError):
    """`key` names the invalid field of `Program`."""

    def __init__(self, key: str, message: str, hint: str) -> None:
        self.key = key
        super().__init__(message, where=f"`{key}`", hint=hint)


def check_no_nul(key: str, texts: Iterable[str]) -> None:
    if found := next((text for text in texts if "\0" in text), None):
        raise InvalidProgramError(key, f"{found!r} {NO_NUL}", "remove it")
