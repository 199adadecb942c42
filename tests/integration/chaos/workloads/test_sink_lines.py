"""How the lines of an `expect` entry's command become messages."""

import asyncio
from functools import partial

import pytest

from kcontroller_chaos.analysis.clients.applications.expectation import Expectation
from kcontroller_chaos.workloads.command.client import Launch
from kcontroller_chaos.workloads.followers import SinkFollower
from pytest_kcontroller.infra.supervision.masked_logs import close_logs, open_logs
from pytest_kcontroller.masking import add_secret
from pytest_kcontroller.runtime.real import RealClock, RunStart

pytestmark = pytest.mark.simulated

A, B = b"100000001", b"100000002"


@pytest.fixture(autouse=True)
def _logs(tmp_path):
    open_logs(tmp_path)
    yield
    close_logs(tmp_path)


def messages(tmp_path, output):
    (tmp_path / "rows").write_bytes(output)
    launch = Launch(name="cat", command=["cat", "rows"], env={}, cwd=tmp_path, work=tmp_path, log=tmp_path / "cat.log")
    identities = partial(Expectation(topic="sink", by_number=True).identities, numbers={A, B})
    follower = SinkFollower("sink", RealClock(RunStart.now()), lambda record: record, launch, 30, identities)
    return [record.value for record in asyncio.run(follower.final_logs())[0].records]


def test_line_endings_and_empty_lines_do_not_matter(tmp_path):
    assert messages(tmp_path, b"id\r\n\r\n1|%b\r\n2|%b" % (A, B)) == [b"id", b"1|" + A, b"2|" + B]


def test_a_line_with_several_numbers_is_a_message_for_each(tmp_path):
    assert messages(tmp_path, b"[%b, %b]\n" % (A, B)) == [A, B]


def test_only_a_few_rows_of_earlier_runs_are_kept(tmp_path):
    older = [b"%d" % number for number in range(900_000_000, 900_001_000)]
    assert messages(tmp_path, b"\n".join([*older, A])) == [*older[:10], A]


def test_a_guessed_secret_is_masked_unless_it_identifies_the_message(tmp_path):
    add_secret("swordfish", is_guessed=True)
    add_secret(B.decode(), is_guessed=True)
    assert messages(tmp_path, b"password swordfish\n%b\n" % B) == [b"password *********", B]
