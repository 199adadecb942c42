"""Writes a transaction log in ZooKeeper's format, for testing readers of a growing log."""

import struct
import zlib
from pathlib import Path

CREATE_SESSION = -10


class LogWriter:
    """Appends createSession transactions to one file. kcontroller_chaos.history.txnlog documents the format."""

    def __init__(self, directory: Path) -> None:
        directory.mkdir(parents=True, exist_ok=True)
        self._path = directory / "log.1"
        self._path.write_bytes(struct.pack(">4siq", b"ZKLG", 2, 0))

    def append(self, zxid: int, time_ms: int) -> None:
        record = struct.pack(">qiqqii", 0x1000, 0, zxid, time_ms, CREATE_SESSION, 3000)
        with self._path.open("ab") as file:
            file.write(struct.pack(">qi", zlib.adler32(record), len(record)) + record + b"B")
