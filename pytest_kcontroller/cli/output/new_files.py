"""Creates a command's output files without ever overwriting one."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from pytest_kcontroller.errors import UsageError


@contextlib.contextmanager
def creating(path: Path, hint: str) -> Iterator[None]:
    """Turns a failure to create `path` into a UsageError. `hint` tells the user how to choose another path."""
    try:
        yield
    except FileExistsError:
        raise UsageError("already exists", where=str(path), hint=hint) from None
    except FileNotFoundError:
        raise UsageError("no such directory", where=str(path.parent), hint=f"create it, or {hint}") from None
    except OSError as error:
        raise UsageError(f"cannot be written: {error.strerror}", where=str(path), hint=hint) from None


def write_new(path: Path, text: str, hint: str) -> None:
    """Creates a file. Raises UsageError if it exists or cannot be written, and leaves no partial file."""
    with creating(path, hint):
        path.touch(exist_ok=False)
        try:
            path.write_text(text, encoding="utf-8", newline="\n")
        except BaseException:
            path.unlink()
            raise
