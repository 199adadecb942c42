"""Files that users write are read as editors save them, or the error names the offending character."""

import codecs
import json
from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from pytest_kcontroller.cli.catalogues.view_file import load_view
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.fixtures.campaigns.items import is_campaign
from pytest_kcontroller.node.settings import NodeSettings
from pytest_kcontroller.utils.text_files import MAX_BYTES, decode, parse_json, parse_toml, read_text

SAVED_AS = {
    "utf-8": lambda text: text.encode(),
    "utf-8 with a mark": lambda text: text.encode("utf-8-sig"),
    "two marks": lambda text: codecs.BOM_UTF8 + text.encode("utf-8-sig"),
    "PowerShell": lambda text: codecs.BOM_UTF16_LE + text.replace("\n", "\r\n").encode("utf-16-le"),
    "utf-16-be with a mark": lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
    "utf-16-le": lambda text: text.encode("utf-16-le"),
    "utf-16-be": lambda text: text.encode("utf-16-be"),
    "utf-32": lambda text: text.encode("utf-32"),
    "utf-32-le": lambda text: text.encode("utf-32-le"),
    "utf-32-be": lambda text: text.encode("utf-32-be"),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "CR CR LF": lambda text: text.replace("\n", "\r\r\n").encode(),
    "Ctrl-Z at the end": lambda text: text.encode() + b"\x1a",
}


@pytest.mark.slow
@pytest.mark.parametrize("save", SAVED_AS.values(), ids=SAVED_AS)
def test_every_kind_of_file_is_read_as_editors_save_it(tmp_path, save):
    file = tmp_path / "file"
    campaign = '[campaign]\nname = "a"  # café\nduration_s = 3\n'
    file.write_bytes(save(campaign))
    assert is_campaign(file)
    assert load_campaign(file).text == campaign

    file.write_bytes(save('{"assignment": {"replicas": [0]},\n"isr": [0], "brokers": [{"id": 0}], "topic": "süd"}\n'))
    assert load_view(file).topic == "süd"

    file.write_bytes(save(json.dumps({"node_id": 4, "zookeeper": "127.0.0.1:2181"}, indent=1)))
    assert NodeSettings.load(file).node_id == 4


@pytest.mark.parametrize(
    ("parse", "line", "character", "hint"),
    [
        (parse_toml, "name = \u201ca\u201d", "column 8 has U+201C LEFT DOUBLE QUOTATION MARK", "straight quote"),
        (parse_toml, 'name = "a\u201d', "column 10 has U+201D RIGHT DOUBLE QUOTATION MARK", "straight quote"),
        (parse_toml, "name\u00a0= 1", "column 5 has U+00A0 NO-BREAK SPACE", "ordinary space"),
        (parse_toml, "\u200bname = 1", "column 1 has U+200B ZERO WIDTH SPACE", "delete"),
        (parse_toml, "\ufeff[cluster]", "column 1 has U+FEFF ZERO WIDTH NO-BREAK SPACE", "delete"),
        (parse_toml, "at_s = \u20131", "column 8 has U+2013 EN DASH", "hyphen"),
        (parse_toml, "at_s = 1\0", "column 9 has U+0000 control character", "delete"),
        (parse_json, "{\u201cisr\u201d: []}", "column 2 has U+201C LEFT DOUBLE QUOTATION MARK", "straight quote"),
        (parse_json, '{"isr":\u00a0[]}', "column 8 has U+00A0 NO-BREAK SPACE", "ordinary space"),
        (parse_json, '{"isr"\uff1a[]}', "column 7 has U+FF1A FULLWIDTH COLON", "ASCII"),
    ],
)
def test_a_pasted_character_is_named_with_line_and_column(parse, line, character, hint):
    with pytest.raises(UsageError) as raised:
        parse(f"\n{line}\n", Path("file"))
    assert raised.value.where == "file:2"
    assert character in raised.value.what
    assert hint in raised.value.hint


def test_such_characters_are_kept_in_strings_and_not_blamed_for_other_errors():
    assert parse_toml('reason = "\u201ca\u201d\u00a0b"', Path("file")) == {"reason": "\u201ca\u201d\u00a0b"}
    with pytest.raises(UsageError) as raised:
        parse_toml('reason = "\u201ca\u201d" b', Path("file"))
    assert "U+" not in str(raised.value)


@pytest.mark.parametrize(
    ("parse", "text", "cause"),
    [
        (parse_toml, "```toml\n[campaign]\n```\n", "code fence"),
        (parse_json, "{\n  // why\n}", "comment"),
        (parse_json, '{"isr": [0],\n}', "comma"),
        (parse_json, "\n", "empty"),
    ],
)
def test_a_common_mistake_is_named(parse, text, cause):
    with pytest.raises(UsageError, match=cause):
        parse(text, Path("file"))


@pytest.mark.slow
def test_pytest_collects_a_campaign_that_windows_saved(pytester):
    (pytester.path / "SMOKE.TOML").write_bytes(SAVED_AS["PowerShell"]('[campaign]\nname = "a"\nduration_s = 3\n'))
    items, _ = pytester.inline_genitems("SMOKE.TOML", "-p", "no:asyncio")
    assert [item.nodeid for item in items] == ["SMOKE.TOML::seed-1"]


def test_a_json_lines_error_has_the_line_of_the_file():
    with pytest.raises(UsageError, match="file:7: is not valid JSON"):
        parse_json("{", Path("file"), first_line=7)


def test_a_legacy_encoding_is_rejected_at_its_first_byte(tmp_path):
    file = tmp_path / "file"
    file.write_bytes("[campaign]\r\n# café\r\n".encode("cp1252"))
    assert is_campaign(file)
    with pytest.raises(UsageError, match="file:2: is not UTF-8: byte 0xE9 in column 6\n  -> save the file as UTF-8"):
        read_text(file)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
@pytest.mark.parametrize("text", ["", "a", "ab", "abc", "é", "über\n"])
def test_a_short_file_is_read(text, encoding):
    assert decode(text.encode(encoding), Path("file")) == text


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (codecs.BOM_UTF8 + b"a\nbc\xe9d", "file:2: is not UTF-8: byte 0xE9 in column 3"),
        (codecs.BOM_UTF16_LE + "a\nb".encode("utf-16-le") + b"c", "file:2: is not UTF-16-LE: byte 0x63 in column 2"),
        (codecs.BOM_UTF32_BE + "a".encode("utf-32-be") + b"c", "file:1: is not UTF-32-BE: byte 0x63 in column 2"),
    ],
)
def test_a_byte_order_mark_does_not_shift_the_place_of_an_error(data, message):
    with pytest.raises(UsageError, match=message):
        decode(data, Path("file"))


def test_the_size_limit_is_exact_and_stops_an_endless_file(tmp_path):
    file = tmp_path / "file"
    file.write_bytes(b" " * MAX_BYTES)
    assert len(read_text(file)) == MAX_BYTES
    file.write_bytes(b" " * (MAX_BYTES + 1))
    for large in (file, Path("/dev/zero")):
        with pytest.raises(UsageError, match="is larger than the limit of 2 MiB"):
            read_text(large)
