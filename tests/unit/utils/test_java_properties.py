"""Java properties are Latin-1, and an error names any other encoding that would hide a property."""

import pytest

from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.java_properties import parse_properties


def test_parses_the_syntax_of_properties():
    data = b"# a=1\\\n b : x,\\\n   y \r\nc\\=d\\t 2\n!e\nf"
    assert parse_properties(data, "file") == {"b": "x,y", "c=d\t": "2", "f": ""}


def test_bytes_are_latin_1():
    assert parse_properties(b"a=s\xfcd\nb=\\u6771", "file") == {"a": "süd", "b": "\u6771"}


@pytest.mark.parametrize("data", [b"", bytes(64)])
def test_a_file_that_a_crash_left_has_no_broker_id(data):
    assert "broker.id" not in parse_properties(data, "file")


@pytest.mark.parametrize("encoding", ["UTF-8", "UTF-16-LE", "UTF-16-BE", "UTF-32-LE", "UTF-32-BE"])
def test_a_byte_order_mark_is_named(tmp_path, capsys, encoding):
    file = tmp_path / "server.properties"
    file.write_text("\ufeffbroker.id=0\n", encoding=encoding)
    assert main(["node", str(file)]) == 2
    error = capsys.readouterr().err
    assert f"{file}: starts with a {encoding[:6]} byte order mark" in error
    assert "save the file as Latin-1" in error


def test_utf_16_without_a_mark_is_named():
    with pytest.raises(UsageError, match="file: is UTF-16-LE, but Kafka reads properties as Latin-1"):
        parse_properties("broker.id=0".encode("utf-16-le"), "file")


def test_a_mark_after_the_first_line_is_named():
    with pytest.raises(UsageError, match=r"server.properties:2: .*byte order mark"):
        parse_properties("# a header\n\ufeffbroker.id=0\n".encode(), "server.properties")
