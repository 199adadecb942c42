"""JSON objects that a program prints become events, and other output is harmless."""

import asyncio
import json
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from pytest_kcontroller.cluster.nodes.program import json_lines, output
from pytest_kcontroller.cluster.nodes.program.output import Output, Search
from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.runtime.real import RunStart

START = RunStart.now()


class Printing:
    def __init__(self, directory: Path) -> None:
        self.failures: list[str] = []
        self.out, self.err, self._history = directory / "out", directory / "err", directory / "history"
        self._history.mkdir()
        self.reader = Output(self._history, START, self.failures.append)
        self.reader.begin(0, "node-0", self.out, self.err)

    def events(self, printed: bytes) -> list[dict[str, object]]:
        """Returns the events of a process that prints this and exits."""
        with self.out.open("ab") as file:
            file.write(printed)
        asyncio.run(self.reader.settle("node-0"))
        return self.found()

    def found(self) -> list[dict[str, object]]:
        """Returns the `program.said` events so far."""
        return [event for event in self.recorded() if event["kind"] == "program.said"]

    def recorded(self) -> list[dict[str, object]]:
        file = self._history / "node-0.jsonl"
        return [json.loads(line) for line in file.read_text().splitlines()] if file.exists() else []


@pytest.fixture
def printing(tmp_path: Path) -> Iterator[Printing]:
    instance = Printing(tmp_path)
    yield instance
    instance.reader.stop()


@pytest.mark.parametrize(
    "garbage",
    [
        b"hello\n",
        b"[1, 2]\n",
        b"{not json}\n",
        b'{"a": NaN}\n',
        b'{"a": 1e999}\n',
        b"{" + b'"a":{' * 5000 + b"\n",
        b'{"a": ' + b"9" * 5000 + b"}\n",
        bytes(range(256)) * 10,
        b"\xff\xfe{}\n",
        b"\r\n\r\n",
        b'{"long": "' + b"x" * (1 << 20) + b'"}\n',
        b"y" * (3 << 20) + b"\n",
    ],
    ids=lambda text: repr(text[:12]),
)
def test_garbage_is_skipped_without_hiding_events(printing: Printing, garbage: bytes) -> None:
    found = printing.events(b'{"n": 1}\n' + garbage + b'\n{"n": 2}\n')
    assert [event["said"] for event in found] == [{"n": 1}, {"n": 2}]
    assert not printing.failures


@pytest.mark.parametrize(
    ("printed", "summary"),
    [
        (b'{"n": 1}\n', ""),
        (b'\xef\xbb\xbf{"n": 1}\r\n  {"n": 2}\n', ""),
        pytest.param(
            b"x" * 100_000 + b'{"n": 1}\n',
            f"1 printed line was not a JSON object; the first: {'x' * 200}... (longer than 64 KiB)",
            id="long line",
        ),
        (b"hello\n\n", "1 printed line was not a JSON object; the first: hello"),
        (b'INFO {"n": 1}\n{\n', '2 printed lines were not JSON objects; the first: INFO {"n": 1}'),
        (b"hello\n{\n} {\n", "3 printed lines were not JSON objects; the first with a brace: {"),
    ],
)
def test_summary_quotes_the_most_useful_non_json_line(printing: Printing, printed: bytes, summary: str) -> None:
    printing.events(printed)
    assert printing.reader.non_json_summary(0) == summary


TRACE = b"""\
Exception in thread "main" org.apache.zookeeper.KeeperException$SessionExpiredException
\tat org.apache.zookeeper.KeeperException.create(KeeperException.java:134)
    at my.Service.main(Service.java:7)
"""


@pytest.mark.parametrize(
    ("out", "err", "last"),
    [
        (b"", b"", []),
        (b"one\ntwo\n\nthree\nfour", b"", ["two", "three", "four"]),
        (b"one\n", TRACE, ['Exception in thread "main" org.apache.zookeeper.KeeperException$SessionExpiredException']),
        (b"", b"\x1b[31mno\n" + b"x" * 1000, ["\\x1b[31mno", "x" * 200 + "… (800 more characters)"]),
    ],
)
def test_records_the_last_lines_of_a_process(printing: Printing, out: bytes, err: bytes, last: list[str]) -> None:
    printing.out.write_bytes(out)
    printing.err.write_bytes(err)
    os.utime(printing.out, ns=(0, 0))
    asyncio.run(printing.reader.settle("node-0"))
    (ended,) = printing.recorded()
    assert (ended["kind"], ended["seq"], ended["last"]) == ("program.ended", 0, last)


def test_last_line_needs_no_newline(printing: Printing) -> None:
    assert [event["said"] for event in printing.events(b'{"leads": "/l"}')] == [{"leads": "/l"}]


def test_event_has_the_interval_in_which_it_was_printed(printing: Printing) -> None:
    at = RunStart.now()
    (event, as_text) = printing.events(b'{"at_ns": %d}\n{"at_ns": "%d"}\n' % (at.monotonic_ns, at.monotonic_ns))
    assert event["writer"] == "node-0"
    assert event["at_us"] == as_text["at_us"]
    assert event["at_us"] == (at.monotonic_ns - START.monotonic_ns) // 1000
    assert int(str(event["since_us"])) <= int(str(event["t_us"])) >= int(str(event["at_us"]))


@pytest.mark.parametrize(
    "at_ns", ["0", "-5", '"now"', '"0"', '"1795927856169333024"', "true", "1.5", "1795927856169333024", "9" * 30]
)
def test_ignores_a_timestamp_outside_the_run(printing: Printing, at_ns: str) -> None:
    (event,) = printing.events(b'{"at_ns": %s}\n' % at_ns.encode())
    assert event["at_us"] is None


@pytest.fixture
def slow(printing: Printing, monkeypatch: pytest.MonkeyPatch) -> Printing:
    """Reads a line or two per poll, and only polls when the test does."""
    monkeypatch.setattr(json_lines, "CHUNK_BYTES", 16)
    printing.reader._ended.set()
    printing.reader._thread.join()
    return printing


def test_event_time_is_independent_of_when_the_line_is_read(slow: Printing) -> None:
    with slow.out.open("ab", buffering=0) as out:
        out.write(b'{"n": 1}\n' * 100)
        slow.reader._poll()
        slow.reader._poll()
        not_yet_us = slow.reader.now_us()
        slow.reader._poll()
        out.write(b'{"leads": "/l"}\n')
        slow.reader._poll()
        printed_us = slow.reader.now_us()
        assert len(slow.found()) < 10
        while slow.reader._poll():
            pass
    *burst, leads = slow.found()
    assert len(burst) == 100
    assert not_yet_us <= int(str(leads["since_us"])) <= int(str(leads["t_us"])) <= printed_us
    assert all(int(str(event["t_us"])) < not_yet_us for event in burst)
    assert [event["seq"] for event in burst] == [*range(100)]


def test_catch_up_reads_all_earlier_output(printing: Printing) -> None:
    printing.out.write_bytes(b'{"n": 1}\n' * 5000)
    asyncio.run(printing.reader.catch_up(60))
    assert len(printing.found()) == 5000


def test_catch_up_reports_a_backlog(slow: Printing) -> None:
    slow.out.write_bytes(b'{"n": 1}\n' * 5000)
    with pytest.raises(EnvironmentFailure) as caught:
        asyncio.run(slow.reader.catch_up(0))
    assert str(caught.value) == (
        f"{slow.out}: the program of node 0 prints faster than its output can be read: 45,000 bytes were still "
        "unread after 0 s\n  -> print less on stdout; stderr is kept but not parsed"
    )


def test_event_limit_applies_to_output_read_at_stop(slow: Printing, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(output, "MAX_EVENTS", 10)
    slow.out.write_bytes(b'{"n": 1}\n' * 20)
    slow.reader.stop()
    assert slow.failures == [slow.reader.failure]
    assert len(slow.found()) == 10


def test_reports_an_unwritable_history(printing: Printing) -> None:
    (printing.out.parent / "history" / "node-0.jsonl").mkdir()
    with printing.out.open("ab") as out:
        out.write(b'{"n": 1}\n')
    asyncio.run(printing.reader.settle("node-0"))
    (failure,) = printing.failures
    assert failure.startswith("cannot record the output of the programs: [Errno 21] Is a directory: ")


def test_reports_too_many_json_objects(printing: Printing, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(output, "MAX_EVENTS", 10)
    assert len(printing.events(b'{"n": 1}\n' * 20)) == 10
    assert printing.failures == [
        "the program of node 0 has printed more than 10 JSON objects: print one only when its state changes"
    ]


def test_reports_and_shortens_oversized_output(printing: Printing, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(output, "MAX_OUTPUT_BYTES", 1 << 20)
    monkeypatch.setattr(output, "KEPT_BYTES", 100)
    printing.err.write_bytes(b"begin" + b"x" * (2 << 20) + b"end")
    printing.events(b"short")
    remaining = printing.err.read_bytes()
    assert remaining.startswith(b"beginxx") and remaining.endswith(b"xxend") and len(remaining) < 300
    assert b"kcontroller omitted 2096960 bytes here" in remaining
    assert printing.out.read_bytes() == b"short"
    (failure,) = printing.failures
    assert failure == "the program of node 0 has printed more than 1 MiB, which could fill the disk: is it in a loop?"


def test_search_finds_split_text_and_reads_only_new_data(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(output, "SEARCH_CHUNK_BYTES", 64)
    search = Search(tmp_path / "log", b"is ready")
    assert not search.finds(), "the file is not there"
    with (tmp_path / "log").open("wb", buffering=0) as log:
        for printed in (b"x" * 1000, b"\nit is", b" rea"):
            log.write(printed)
            assert not search.finds()
        log.seek(0)
        log.write(b"is ready")
        assert not search.finds(), "that has been read"
        log.seek(0, os.SEEK_END)
        log.write(b"dy\n")
        assert search.finds()
        other = Search(tmp_path / "log", b"x\nit")
        assert other.finds(), "across a chunk boundary"
    (tmp_path / "log").unlink()
    assert search.finds()


def test_delayed_output_may_be_older_than_the_last_poll(tmp_path: Path) -> None:
    """A container's line passes through the Docker engine, so polls can miss a line that was already printed."""
    reader, out = Output(tmp_path, START, pytest.fail, delay_s=3600), tmp_path / "out"
    try:
        reader.begin(0, "node-0", out, tmp_path / "err")
        printed_us, history = reader.now_us(), tmp_path / "node-0.jsonl"
        for _ in range(2):
            with out.open("ab") as file:
                file.write(b"{}\n")
            asyncio.run(reader.catch_up(60))
    finally:
        reader.stop()
    assert 0 <= json.loads(history.read_text().splitlines()[1])["since_us"] <= printed_us
