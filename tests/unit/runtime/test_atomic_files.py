"""A file has its old content or all of the new, and nothing unfinished stays behind."""

import stat

import pytest

from pytest_kcontroller.runtime.atomic_files import write_atomically


def test_the_content_appears_when_the_block_ends(tmp_path):
    path = tmp_path / "file"
    path.write_bytes(b"old")
    with write_atomically(path, mode=0o600, durable=True) as file:
        file.write(b"new")
        file.flush()
        assert path.read_bytes() == b"old"
    assert path.read_bytes() == b"new"
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert list(tmp_path.iterdir()) == [path]


def test_an_interrupted_write_leaves_only_the_old_file(tmp_path):
    path = tmp_path / "file"
    path.write_bytes(b"old")
    with pytest.raises(KeyboardInterrupt), write_atomically(path):
        raise KeyboardInterrupt
    assert path.read_bytes() == b"old"
    assert list(tmp_path.iterdir()) == [path]


def test_concurrent_writers_do_not_mix(tmp_path):
    path = tmp_path / "file"
    with write_atomically(path, concurrent=True) as last, write_atomically(path, concurrent=True) as first:
        first.write(b"the first to end")
        last.write(b"last")
    assert path.read_bytes() == b"last"
