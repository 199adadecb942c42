"""What the page says about faults, missed limits and known failures of real runs. It omits no remark of the terminal."""

import contextlib
import html
import json
import re
import shlex
import sys

import pytest

from kcontroller_reports.inputs.read import find_sources
from kcontroller_reports.output.overview import overview_text
from kcontroller_reports.report import write_report
from tests.docs.pages import ROOT
from tests.tools.programs import run_kcontroller

pytestmark = pytest.mark.slow

LOSS = """
topics = [{ name = "orders", replicas = [[1], [1], [1]] }]
workload = [{ kind = "produce" }]
faults = [{ kind = "disk_wipe", target = "node:1", at_s = 2 }]
"""
CAMPAIGNS = {
    "errors": """
        campaign.duration_s = 24
        topics = [{ name = "orders", replicas = [[0, 1, 2]] }]
        workload = [{ kind = "produce" }]
        faults = [
            { kind = "produce_error", target = "leader-of:orders-0", at_s = 2, count = 3 },
            { kind = "latency", mode = "client", target = "node:0", at_s = 5, duration_s = 4 },
        ]""",
    "healed": """
        campaign.duration_s = 10
        thresholds = { max_longest_outage_s = 40 }
        topics = [{ name = "orders", replicas = [[1, 0, 2]] }]
        workload = [{ kind = "produce" }]
        faults = [{ kind = "pause", target = "leader-of:orders-0", at_s = 1, duration_s = 6 }]""",
    "isolated": """
        campaign.duration_s = 80
        thresholds = { max_longest_outage_s = 40 }
        topics = [{ name = "orders", replicas = [[1, 0, 2]] }]
        workload = [{ kind = "produce", rate = 2, idempotent = true }]
        faults = [{ kind = "partition", mode = "all", target = "leader-of:orders-0", at_s = 1, duration_s = 70 }]""",
    "lapsed": f"""
        campaign.duration_s = 6
        expected = [{{ invariant = "max_records_lost", reason = "ISSUE-7", until = 2026-01-01 }}]{LOSS}""",
    "known": f"""
        campaign.duration_s = 6
        expected = [{{ invariant = "max_records_lost", reason = "ISSUE-8", until = 2099-01-01 }}]{LOSS}""",
}
SERVICE = shlex.join([sys.executable, str(ROOT / "tests/data/programs/orders_service.py")])
APPLICATION = """
campaign = { name = "orders", duration_s = 1 }
cluster = { nodes = 1, session_timeout_ms = 15000 }
topics = [{ name = "orders" }]
faults = [{ kind = "graceful_stop", target = "node:0", at_s = 0, duration_s = 1 }]
"""
for mode in ("fragile", "broken"):
    APPLICATION += f"""
[[workload]]
kind = "command"
command = {json.dumps(f"{SERVICE} {{bootstrap}} {mode}")}
ready = 'log:"ok", "f": "produce"'
catch_up_s = 2
"""


def words(markup):
    return " ".join(html.unescape(re.sub("<[^>]*>", " ", markup)).split())


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = tmp_path_factory.mktemp("effects") / "project"
    project.mkdir()
    for name, text in CAMPAIGNS.items():
        (project / f"{name}.toml").write_text(f'campaign.name = "{name}"\n{text}')
    return project


@pytest.fixture(scope="module")
def terminal(project):
    files = [f"{name}.toml" for name in CAMPAIGNS]
    result = run_kcontroller("campaign", "run", *files, "--backend", "sim", "--seeds", "1", cwd=project)
    assert result.returncode == 1, result.stdout + result.stderr
    return " ".join(result.stdout.split())


@pytest.fixture(scope="module")
def report(spark, project, terminal):
    with contextlib.chdir(project):
        return write_report(spark, find_sources(spark, [project / "runs"]), project.parent / "out/report")


@pytest.fixture(scope="module")
def page(report):
    return words(report.page.read_text())


@pytest.fixture
def tab(report, browser):
    tab = browser.new_page(viewport={"width": 1250, "height": 900})
    tab.goto(report.page.as_uri())
    yield tab
    tab.close()


def card(tab, title):
    entry = tab.locator(".card", has=tab.locator("h3", has_text=title))
    entry.evaluate("card => [card, ...card.querySelectorAll('details')].forEach(part => part.open = true)")
    return entry


@pytest.mark.exhaustive
def test_a_fault_without_an_outage_shows_its_parameters_errors_and_latency(page):
    assert re.search(
        r"produce_error count 3; error NOT_ENOUGH_REPLICAS 1 none 3 rejected \(NOT_ENOUGH_REPLICAS\)", page
    )
    assert re.search(r"latency:client delay_ms 200 1 none none 0\.40 s \([\d.]+ ms before\)", page)
    assert "A wait of up to 0.5 s without a failure is none." in page


@pytest.mark.exhaustive
def test_a_gate_that_never_failed_over_says_so(terminal, report, page):
    assert "until its fault was healed" in terminal
    for text in page, report.page.with_suffix(".md").read_text(), overview_text(report.overview, width=300):
        assert re.search(r"healed .*[56]\.\d s \(until its fault was healed\)", text.replace("\\", ""))


@pytest.mark.exhaustive
def test_evidence_has_the_whole_outage(tab):
    entry = card(tab, "max_longest_outage_s")

    witnesses = " ".join(entry.locator("tr.witness").all_inner_texts())
    assert "expire" in witnesses
    assert "orders/partitions/0/state: leader 0" in witnesses
    ticks = entry.locator(".plot svg").first.locator("text").all_text_contents()
    assert max(float(tick) for tick in ticks if tick.isdigit()) >= 60


@pytest.mark.exhaustive
def test_a_failure_has_its_passed_date_and_the_reason_of_another_campaign(report, page):
    for text in page, report.page.with_suffix(".md").read_text().replace("\\", ""):
        assert "its date has passed (max_records_lost: ISSUE-7, until 2026-01-01)" in text
        assert "in known, ISSUE-8, until 2099-01-01" in text


@pytest.mark.exhaustive
def test_a_loss_is_a_missed_limit_with_its_partitions(tab):
    text = " ".join(card(tab, "max_records_lost").inner_text().split())

    assert "This limit was missed" in text
    assert "lost in orders-0, orders-1, orders-2" in text
    assert "figures.records_lost" not in text


@pytest.mark.exhaustive
def test_command_works_in_the_directory_of_the_call(project, page):
    copies = set(re.findall(r"kcontroller campaign run (\S+campaigns-to-repeat\S+)", page))

    assert copies
    assert all((project / copy).is_file() for copy in copies)


@pytest.mark.exhaustive
def test_print_shows_no_more_than_the_screen(tab):
    visible = "[...document.querySelectorAll('tr')].filter(row => row.checkVisibility()).length"
    on_screen = tab.evaluate(visible)
    tab.emulate_media(media="print")

    assert tab.evaluate(visible) <= on_screen < tab.locator("tr").count() / 2


@pytest.mark.exhaustive
def test_table_of_client_writes_has_the_whole_run(tab):
    tables = tab.locator("h4:text('Client writes') + .table")

    assert max(table.locator("tbody tr").count() for table in tables.all()) > 120


@pytest.mark.exhaustive
def test_lane_labels_stay_while_a_phone_scrolls_the_plot(tab):
    tab.set_viewport_size({"width": 390, "height": 800})
    tab.evaluate("document.querySelectorAll('details').forEach(part => part.open = true)")
    plot = tab.locator(".plot.scrolls", has=tab.locator(".lanes")).first
    before = plot.locator(".lanes div").bounding_box()["x"]

    assert plot.evaluate("plot => { plot.scrollLeft = 200; return plot.scrollLeft }") == 200
    assert plot.locator(".lanes div").bounding_box()["x"] == before


@pytest.mark.exhaustive
def test_no_plot_of_elections_is_announced_without_one(page):
    assert "Only the first setups" not in page


def test_violations_of_an_application_have_evidence_and_a_command(spark, tmp_path):
    (tmp_path / "orders.toml").write_text(APPLICATION)
    assert run_kcontroller("campaign", "run", "orders.toml", "--backend", "process", cwd=tmp_path).returncode == 1

    with contextlib.chdir(tmp_path):
        report = write_report(spark, find_sources(spark, [tmp_path / "runs"]), tmp_path / "report")

    page = words(report.page.read_text())
    assert "the broker went away" in page
    assert "producers-recover" in page
    assert "failed (KafkaError{code=MSG_SIZE_TOO_LARGE" in page
    assert "kcontroller campaign run report/campaigns-to-repeat/" in page
