"""Reads partition sizes from the output of `kafka-log-dirs --describe`."""

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text import clean_pasted, safe_repr
from pytest_kcontroller.utils.text_files import MIB, read_text

MAX_BYTES = 256 * MIB
HINT = "save the whole output of `kafka-log-dirs.sh --bootstrap-server HOST:PORT --describe`"

_DOCUMENT = re.compile(r'\{\s*"(?:version|brokers)"')
_PARTITION = re.compile(r"(.+)-([0-9]{1,10})")


@dataclass(frozen=True, slots=True)
class LogDirs:
    sizes: dict[str, dict[int, int]] = field(default_factory=dict)
    """Topic -> partition number -> bytes of its largest replica, since a new replica copies the whole log."""
    replicas: dict[int, dict[tuple[str, int], int]] = field(default_factory=dict)
    """Broker -> topic and partition number -> bytes on that broker. It has every listed broker, also an empty one."""
    failed: list[tuple[int, str]] = field(default_factory=list)
    """The broker and path of each directory that reported an error."""


def read_log_dirs(paths: Iterable[Path]) -> LogDirs:
    """Reads the output of one or more calls of the tool. Raises UsageError.

    Skips status lines, failed directories, and future replicas, which are partial copies within one broker.
    A replica that is listed several times counts once, with its largest size.
    """
    found = LogDirs()
    for path, broker, directory in ((file, *entry) for file in paths for entry in _directories(file)):
        found.replicas.setdefault(broker, {})
        match directory:
            case {"logDir": str(name), "error": str()}:
                found.failed.append((broker, name))
            case {"partitions": list(replicas)}:
                for replica in replicas:
                    _add(found, broker, replica, path)
            case _:
                raise _invalid(directory, "a log directory", path)
    return found


def _add(found: LogDirs, broker: int, replica: object, path: Path) -> None:
    match replica:
        case {"isFuture": True}:
            pass
        case {"partition": str(name), "size": int(size)} if size >= 0 and (parts := _PARTITION.fullmatch(name)):
            topic = parts[1]
            number = int(parts[2])
            sizes = found.sizes.setdefault(topic, {})
            hosted = found.replicas[broker]
            sizes[number] = max(size, sizes.get(number, 0))
            hosted[topic, number] = max(size, hosted.get((topic, number), 0))
        case _:
            raise _invalid(replica, "a partition with a size", path)


def _directories(path: Path) -> Iterator[tuple[int, object]]:
    text = clean_pasted(read_text(path, max_bytes=MAX_BYTES))
    end = 0
    while start := _DOCUMENT.search(text, end):
        try:
            document, end = json.JSONDecoder().raw_decode(text, start.start())
        except (ValueError, RecursionError) as error:
            raise UsageError(f"is not valid JSON: {error}", where=str(path), hint=HINT) from None
        if not isinstance(document.get("brokers"), list):
            raise UsageError('has no list "brokers"', where=str(path), hint=HINT)
        for entry in document["brokers"]:
            match entry:
                case {"broker": int(broker), "logDirs": list(directories)}:
                    yield from ((broker, directory) for directory in directories)
                case _:
                    raise _invalid(entry, "a broker with log directories", path)
    if not end:
        raise UsageError("lists no log directories", where=str(path), hint=HINT)


def _invalid(value: object, expected: str, path: Path) -> UsageError:
    return UsageError(f"{safe_repr(value)} is not {expected}", where=str(path), hint=HINT)
