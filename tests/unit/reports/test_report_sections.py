"""The hook `kcontroller_report_sections`, with rows as tables. test_report_page.py passes real DataFrames."""

import base64
import re
import sys
import textwrap
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from kcontroller_reports.output.markdown import report_md
from kcontroller_reports.output.overview import build_overview
from kcontroller_reports.output.page import page_html
from kcontroller_reports.output.sections import MAX_COLUMNS, MAX_ROWS, MAX_SECTIONS, check_plugins, collect
from pytest_kcontroller.errors import UsageError
from tests.tools.summaries import summary

Plugin = Callable[[str], str]
HEAD = """
from matplotlib.figure import Figure
from pytest_kcontroller.hookspecs import ReportSection, hookimpl

@hookimpl
def kcontroller_report_sections(tables):
"""


@pytest.fixture
def plugin(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Plugin]:
    """Writes a plugin whose hook has the given body, and returns its name."""
    names: list[str] = []

    def write(body: str) -> str:
        names.append(f"section_plugin_{len(names)}")
        (tmp_path / f"{names[-1]}.py").write_text(HEAD + textwrap.indent(textwrap.dedent(body), "    "))
        monkeypatch.syspath_prepend(tmp_path)
        return names[-1]

    yield write
    for name in names:
        sys.modules.pop(name, None)


def test_text_stays_text_and_the_plot_is_an_image(plugin: Plugin) -> None:
    name = plugin("""
        text = "<script>x</script>|\\x1b"
        figure = Figure(figsize=(2, 1))
        figure.text(0, 0, "<script>", url="javascript:x")
        return [ReportSection(text, text, [{text: text, "n": 1.23456789}, {"n": None}], figure)]
    """)
    added = collect({}, [name])
    content = summary()
    page = page_html(content, build_overview(content), sections=added.sections)
    markdown = report_md(content, build_overview(content), sections=added.sections)

    assert added.remarks == ()
    assert page == page_html(content, build_overview(content), sections=collect({}, [name]).sections)
    assert "<script" not in page + markdown.replace("\\<", "") and "javascript:" not in page
    assert '<td>&lt;script&gt;x&lt;/script&gt;|\\x1b</td><td class="number">1.23457</td>' in page
    assert "| \\<script\\>x\\</script\\>\\|\\\\x1b | 1.23457 |" in markdown
    (image,) = re.findall('src="data:image/png;base64,([^"]*)"', page)
    assert base64.b64decode(image).startswith(b"\x89PNG")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("body", "remark"),
    [
        ("raise KeyError('x')", "added no section: KeyError: 'x' ("),
        ("raise SystemExit(3)", "added no section: SystemExit: 3"),
        ("pass", "must return a list of ReportSection, not None"),
        ("return ReportSection('a')", "must return a list of ReportSection, not ReportSection"),
        ("return ['a']", "could not add its section 1: TypeError: expected a ReportSection, not str"),
        ("return [ReportSection(' ')]", "`title` must be a non-empty string"),
        ("return [ReportSection('a', table=[(1, 2)])]", "`table` must be a Spark DataFrame, or a list of rows"),
        ("return [ReportSection('a', figure='<svg/>')]", "`figure` must be a matplotlib Figure, not str"),
        (
            "import numpy; figure = Figure(); figure.figimage(numpy.random.default_rng(0).random((600, 900)))\n"
            "return [ReportSection('a', figure=figure)]",
            "as a PNG, and the limit is 300,000",
        ),
    ],
)
def test_a_failure_is_a_remark_and_spares_other_plugins(plugin: Plugin, body: str, remark: str) -> None:
    broken, sound = plugin(body), plugin("return [ReportSection('sound')]")
    added = collect({}, [sound, broken])
    assert [section.title for section in added.sections] == ["sound"]
    (found,) = added.remarks
    assert found.startswith(f"the plugin {broken} ") and remark in found


def test_sections_and_tables_are_bounded(plugin: Plugin) -> None:
    added = collect({}, [plugin("return [ReportSection('a', table=[dict.fromkeys(range(30), 'x' * 999)] * 200)] * 12")])
    first = added.sections[0].table
    assert (len(added.sections), len(first.rows), len(first.columns)) == (MAX_SECTIONS, MAX_ROWS, MAX_COLUMNS)
    assert "more rows or columns" in first.note and len(first.rows[0][0]) == 200
    assert "could not add 2 of its sections" in added.remarks[0]


def test_installed_plugins_are_called_and_a_broken_one_is_a_remark(plugin: Plugin, tmp_path: Path) -> None:
    name = plugin("return [ReportSection('installed')]")
    (info := tmp_path / "ours-1.dist-info").mkdir()
    (info / "METADATA").write_text("Name: ours\nVersion: 1\n")
    (info / "entry_points.txt").write_text(f"[kcontroller]\nours = {name}\nbroken = no_such_module\n")
    added = collect({}, [name])
    assert [(section.plugin, section.title) for section in added.sections] == [("ours", "installed")]
    (remark,) = added.remarks
    assert remark.startswith("the plugin broken cannot be imported")


def test_a_misspelled_plugin_is_a_usage_error() -> None:
    with pytest.raises(UsageError, match="the plugin no_such_module cannot be imported"):
        check_plugins(["no_such_module"])
