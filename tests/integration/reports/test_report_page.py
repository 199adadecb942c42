"""The report of a hostile history, as files and in a real browser. Markup is displayed, never interpreted."""

import json
import re
import sys
from contextlib import nullcontext, redirect_stdout
from html.parser import HTMLParser
from importlib.resources import files
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import jsonschema
import pytest
from pyspark.sql import SparkSession

from kcontroller_chaos.evaluation.timeline import timeline
from kcontroller_chaos.evaluation.verdict import evaluate_history
from kcontroller_chaos.history.read import read_history
from kcontroller_chaos.history.rundir import RunDirectory, write_json
from pytest_kcontroller.cli import main
from pytest_kcontroller.cli.campaigns import report
from pytest_kcontroller.runtime.real import RunStart
from pytest_kcontroller.utils.text import printable
from tests.tools.tiers import exhaustive

pytestmark = pytest.mark.jvm

MARKUP = "<script>alert('x')</script><img src=http://evil.invalid/x onerror=alert(1)>"
NAME = '<img src=x onerror=alert(1)>$\\alpha$ &amp; "q" | `b` ]]> \u202elive\u202c \x1b[31m 名'
LONG = "very-long-" * 60
PLUGIN = """
from pytest_kcontroller.hookspecs import ReportSection, hookimpl

@hookimpl
def kcontroller_report_sections(tables):
    runs = tables["runs"]
    return [
        ReportSection("Fails on an executor", table=runs.selectExpr("raise_error(verdict)")),
        ReportSection("Mutants", table=runs.select("mutant", "seed").sort("seed")),
    ]
"""


class Writer:
    """Lines of one history file."""

    def __init__(self, name: str, path: Path) -> None:
        self.name, self.lines, self.path = name, list[str](), path

    def __call__(self, t_us: int, kind: str, **fields: Any) -> None:
        event = {"writer": self.name, "seq": len(self.lines), "t_us": t_us, "kind": kind, **fields}
        self.lines.append(json.dumps(event) + "\n")
        self.path.write_text("".join(self.lines), encoding="utf-8")


def hostile_run(out: Path) -> Path:
    """A run in which a controller writes after its session expired. Every name is markup."""
    campaign = {"name": MARKUP.replace("/", "_"), "file": MARKUP, "sha256": ""}
    run = RunDirectory.create(out, campaign, 1, RunStart(10**18, 0), backend="process", mutant=MARKUP)
    history = run.history
    engine, node = Writer("engine", history / "engine.jsonl"), Writer("node-1", history / "node-1.jsonl")
    witness = Writer("zookeeper", history / "witness.jsonl")

    def txn(t_us: int, session: str, type: str = "multi", cxid: int = 1, **written: Any) -> None:
        ops = [{"type": "set", "path": path, "data": json.dumps(value)} for path, value in written.items()]
        if "/controller" in written:
            ops[0] |= {"type": "create", "ephemeral": True}
        witness(t_us, "zk.txn", zxid=t_us, session=session, type=type, cxid=cxid, time_ms=0, ops=ops)

    engine(100_000, "run.started")
    for topic in (NAME, LONG, MARKUP.replace("/", "")):
        txn(200_000, "0x9", **{f"/brokers/topics/{topic}": {"partitions": {"0": [1, 2]}}})
    txn(210_000, "0xa", "create-session")
    txn(220_000, "0xb", "create-session")
    node(230_000, "zk.state", state="connected", session="0xa")
    txn(300_000, "0xa", **{"/controller": {"brokerid": 1}, "/controller_epoch": 1})
    node(310_000, "controller.elected", epoch=1, epoch_version=1, session="0xa")
    fault = {"fault": MARKUP, "fault_kind": MARKUP, "mode": NAME, "target": MARKUP, "node": 1, "session": "0xa"}
    fault |= {"nodes": [1], "sessions": ["0xa"], "zxid": 0, "ends_process": False, "statuses": [], "parameters": {}}
    for step, t_us in (("asked", 400_000), ("applied", 410_000), ("not-observed", 900_000)):
        engine(t_us, f"fault.{step}", **fault, why=MARKUP + NAME)
    txn(500_000, "0xa", "close-session", cxid=0)
    txn(600_000, "0xb", **{"/controller": {"brokerid": 2}, "/controller_epoch": 2})
    stale = {"controller_epoch": 1, "leader": 1, "isr": [1], "leader_epoch": 0}
    txn(700_000, "0xa", **{f"/brokers/topics/{topic}/partitions/0/state": stale for topic in (NAME, LONG)})
    node(800_000, "controller.resigned", epoch=1, reason=NAME)
    node(800_001, MARKUP, **{MARKUP: NAME})
    events = read_history(history)  # like `evaluate_run`, but without a ZooKeeper log
    verdict = evaluate_history(events)
    assert verdict["overall"] == "violated"
    write_json(run.path / "verdicts.json", verdict)
    write_json(run.path / "timeline.json", timeline(events, verdict))
    run.end(10**18 + 10**9, "violated")
    return run.path


@pytest.fixture(scope="module")
def report_dir(spark: SparkSession, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The report of a hostile run and of a run that was killed before it was evaluated.

    The command uses this folder's Spark session, so that Spark starts only once.
    """
    root = tmp_path_factory.mktemp("report")
    hostile_run(root / "runs")
    RunDirectory.create(
        root / "runs", {"name": LONG[:200], "file": NAME, "sha256": ""}, 2, RunStart(10**18, 0), backend="process"
    )
    (root / "campaign_table.py").write_text(PLUGIN)
    summary = root / "step-summary.md"
    summary.write_text("output of another step\n")
    with pytest.MonkeyPatch.context() as patch, (root / "output.json").open("w") as output, redirect_stdout(output):
        patch.setattr(report, "spark_session", lambda **_: nullcontext(spark))
        patch.setenv("GITHUB_STEP_SUMMARY", str(summary))
        patch.syspath_prepend(root)
        patch.chdir(root)
        assert main(["report", "runs", "-o", "out", "--json", "--plugin", "campaign_table"]) == 4
    del sys.modules["campaign_table"]
    return root / "out"


class Tags(HTMLParser):
    """Tags, handlers and texts as a browser finds them."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.tags, self.handlers, self.links = set[str](), list[str](), list[str]()
        self.texts, self.drawn = list[str](), list[str]()
        self._in = list[str]()
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.add(tag)
        self._in.append(tag)
        self.handlers += [name for name, _ in attrs if name.startswith("on")]
        self.links += [value or "" for name, value in attrs if name in ("src", "href", "xlink:href", "action")]

    def handle_endtag(self, tag: str) -> None:
        while tag in self._in and self._in.pop() != tag:
            pass

    def handle_data(self, data: str) -> None:
        (self.drawn if "text" in self._in else self.texts).append(data)


@pytest.mark.slow
def test_setup_fields_match_documentation(report_dir: Path) -> None:
    page = "".join(Tags((report_dir / "report.html").read_text(encoding="utf-8")).texts)
    (text_found,) = re.findall("never combine runs that differ in (.+): each such setup", page)
    documented = (
        (Path(__file__).parents[3] / "docs/3-reference/reports.md").read_text(encoding="utf-8").replace("`", "")
    )
    assert f"several: {text_found.replace(' or ', ', ')}. No figure" in documented.replace("*", "")


@pytest.mark.slow
def test_escapes_markup_in_page_and_plots(report_dir: Path) -> None:
    text = (report_dir / "report.html").read_text(encoding="utf-8")
    page = Tags(text)

    assert not {"script", "img", "image", "iframe", "object", "foreignobject"} & page.tags
    assert page.handlers == []
    assert page.links[0] == "data:," and all(link.startswith("#") for link in page.links[1:])
    assert "default-src 'none'" in text
    shown = " ".join(page.texts)
    assert MARKUP in shown and printable(NAME) in shown and LONG.rstrip("-") in shown
    assert any("<img src=x" in drawn for drawn in page.drawn), "the topic is a lane of the timeline"
    assert any("<script>" in drawn for drawn in page.drawn), "and so is the fault"
    assert any("$" in drawn for drawn in page.drawn) or "$" in shown


def test_plugin_gets_dataframes_and_its_failure_is_a_remark(report_dir: Path) -> None:
    page = (report_dir / "report.html").read_text(encoding="utf-8")
    table = Tags(page.partition(">Mutants</h2>")[2].partition("<h2")[0])
    assert [text for text in table.texts if text.strip()][1:] == ["mutant", "seed", MARKUP, "1", "2"]
    assert "the plugin campaign_table could not add its section 1" in page


@pytest.mark.parametrize("name", ["report.html", "report.md", "junit.xml", "summary.json"])
def test_files_have_no_control_characters(report_dir: Path, name: str) -> None:
    text = (report_dir / name).read_text(encoding="utf-8")
    assert not [char for char in text if not char.isprintable() and char != "\n"]


def test_escapes_markup_in_markdown(report_dir: Path) -> None:
    text = (report_dir / "report.md").read_text(encoding="utf-8")
    outside = re.sub(r"```.*?```", "", text, flags=re.DOTALL)
    stripped = re.sub(r"</?(?:details|summary|br)>", "", outside)
    assert re.findall(r"(?<!\\)[<>]", stripped.replace("\\\\", "")) == []
    fenced = re.findall(r"```sh\n(.*?)```", text, re.DOTALL)
    assert len(fenced) == 1 and all("kcontroller campaign run" in block for block in fenced)
    assert not re.search(r"(?<!\\)://", outside), "no link, not even by itself"
    rows = [line for line in text.splitlines() if "| violated |" in line and "runs/" in line]
    header = next(line for line in text.splitlines() if line.startswith("| campaign | seed |"))
    assert len(re.findall(r"(?<!\\)\|", rows[-1])) == header.count("|"), "a pipe in a name must not start a cell"


def test_json_output_matches_schema(report_dir: Path) -> None:
    document = json.loads((report_dir.parent / "output.json").read_text())
    jsonschema.validate(document, json.loads((Path(__file__).parents[3] / "docs/cli.schema.json").read_text()))
    assert (document["runs"], document["files"]["page"]) == (2, "out/report.html")


def test_appends_to_step_summary(report_dir: Path) -> None:
    summary = (report_dir.parent / "step-summary.md").read_text(encoding="utf-8")
    assert summary == "output of another step\n\n" + (report_dir / "report.md").read_text(encoding="utf-8")


def test_junit_has_case_per_run_with_seed_schedule_and_parts(report_dir: Path) -> None:
    root = ElementTree.parse(report_dir / "junit.xml").getroot()
    cases = {case.get("name"): case for case in root.iter("testcase")}

    assert (root.get("tests"), root.get("failures"), root.get("errors")) == ("3", "1", "2")  # one for the plugin
    assert cases["seed-1"].get("classname") == printable(MARKUP.replace("/", "_"))
    values = dict(line.split("=", 1) for line in cases["seed-1"].findtext("system-out", "").splitlines())
    assert values.pop("kc.schedule").endswith("schedule.jsonl")
    assert values == {
        "kc.seed": "1", "kc.verdict.injected": "held", "kc.verdict.operations": "held", "kc.verdict.observed": "environment",
        "kc.verdict.invariants": "violated", "kc.verdict.healed": "environment",
    }  # fmt: skip
    failure, error = cases["seed-1"].find("failure"), cases["seed-2"].find("error")
    assert failure is not None and "kcontroller replay" in str(failure.text)
    assert error is not None and str(error.get("message")).startswith("verdicts.json is missing")


def test_summary_json_matches_schema(report_dir: Path) -> None:
    schema = json.loads((files("kcontroller_reports") / "summary.schema.json").read_text())
    value = json.loads((report_dir / "summary.json").read_text())

    jsonschema.Draft202012Validator.check_schema(schema)
    jsonschema.validate(value, schema)
    assert value["runs"] == {
        "total": 2, "known": 0, "violated": 1, "unknown": 0, "environment": 0, "unfinished": 1, "held": 0, "missing": 0,
    }  # fmt: skip
    assert value["failures"][0]["witness"]["path"].startswith("/brokers/topics/")
    with pytest.raises(jsonschema.ValidationError):
        jsonschema.validate({**value, "verdict": "fine"}, schema)


# --- in a browser -----------------------------------------------------------------------------------------------------


COLOURS = {
    "light": ("rgb(255, 255, 255)", {"rgb(29, 35, 41)", "rgb(90, 102, 114)"}),
    "dark": ("rgb(20, 24, 28)", {"rgb(228, 232, 236)", "rgb(154, 165, 177)"}),
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("width", "scheme"), [(390, "dark"), (1400, "light"), exhaustive(390, "light"), exhaustive(1400, "dark")]
)
def test_renders_in_browser(report_dir: Path, browser: Any, width: int, scheme: str) -> None:
    address = (report_dir / "report.html").as_uri()
    messages: list[str] = []
    requests: list[str] = []
    page = browser.new_page(viewport={"width": width, "height": 900}, color_scheme=scheme)
    page.on("console", lambda message: messages.append(message.text))
    page.on("pageerror", lambda error: messages.append(str(error)))
    page.on("dialog", lambda dialog: messages.append(dialog.message))
    page.on("request", lambda request: requests.append(request.url))
    page.goto(address)
    page.evaluate("document.querySelectorAll('details').forEach(part => part.open = true)")

    assert page.title().endswith(": 1 of 2 runs violated, 1 did not finish, a report plugin failed")
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth"), "something is wider than the page"
    pictures = [box.bounding_box() for box in page.locator(".plot svg").all()]
    assert all(box["height"] > 100 for box in pictures if box is not None)
    assert [box is None for box in pictures].count(True) == len(pictures) // 3, (
        "a window is drawn for one of two widths"
    )
    paper, ink = COLOURS[scheme]
    assert page.evaluate("getComputedStyle(document.body).backgroundColor") == paper
    drawn = "[...document.querySelectorAll('.plot svg text')].map(text => getComputedStyle(text).fill)"
    assert set(page.evaluate(drawn)) <= ink, "texts in pictures have the page's colours"
    page.emulate_media(media="print")
    assert page.evaluate("getComputedStyle(document.body).backgroundColor") == COLOURS["light"][0]
    page.close()
    assert messages == []
    assert requests == [address]
