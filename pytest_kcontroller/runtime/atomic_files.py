"""Writes a file so that readers see its old content or all of the new."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import BinaryIO


@contextmanager
def write_atomically(
    path: Path, *, mode: int = 0o666, durable: bool = False, concurrent: bool = False
) -> Iterator[BinaryIO]:
    """Yields a file that replaces `path` when the block ends, and is removed if the block raises. Raises OSError.

    `mode` has the permissions, before the umask. With `durable`, the content reaches the disk first. `concurrent`
    allows several writers at a time. Without it, the unfinished file is always `NAME.part`, so that killed writers
    leave at most one.
    """
    stem = f".{path.name}-{os.urandom(8).hex()}" if concurrent else path.name
    part = path.with_name(f"{stem}.part")
    try:
        with open(part, "wb", opener=partial(os.open, mode=mode)) as file:
            yield file
            if durable:
                file.flush()
                os.fsync(file.fileno())
        part.replace(path)
    except BaseException:
        with suppress(OSError):
            part.unlink()
        raise
