"""The built site works from a folder, offline, at desktop and phone widths."""

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from pages import ROOT

from pytest_kcontroller.infra.timing import scaled
from tests.tools.required import import_from_ci_group

pytestmark = pytest.mark.simulated

TOO_WIDE = """() => [...document.querySelectorAll('.md-typeset table')].filter(
    table => table.scrollWidth > table.closest('.md-typeset__table, article').clientWidth + 2
      || table.getBoundingClientRect().right > innerWidth + 2
  ).map(table => table.innerText.slice(0, 60))"""


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    import_from_ci_group("material")
    out = tmp_path_factory.mktemp("site")
    build = [sys.executable, "-m", "mkdocs", "build", "--strict", "--quiet", "--site-dir", str(out)]
    result = subprocess.run(
        build,
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=scaled(300),
        env={**os.environ, "NO_MKDOCS_2_WARNING": "1"},
    )
    assert result.returncode == 0, result.stderr
    return out


@pytest.mark.exhaustive
def test_search_works_from_a_folder_without_network_requests(site: Path, browser: Any) -> None:
    page = browser.new_page(viewport={"width": 1400, "height": 900})
    requests: list[str] = []
    page.on("request", lambda request: requests.append(request.url))
    page.goto((site / "index.html").as_uri())
    page.click(".md-search__input")
    page.keyboard.type("session_expiry")
    page.wait_for_selector(".md-search-result__item a[href*='faults.html']", state="attached", timeout=scaled(60_000))
    page.close()
    assert [url for url in requests if not url.startswith(("file:", "data:"))] == []


@pytest.mark.exhaustive
def test_no_table_and_no_page_is_wider_than_the_screen(site: Path, browser: Any) -> None:
    """Each page is opened once and then resized, because opening is the slow part."""
    page = browser.new_page()
    page.route("**/search_index.js", lambda route: route.abort())  # each page would index the whole site
    wide = {}
    for file in sorted(site.rglob("*.html")):
        page.set_viewport_size({"width": 1400, "height": 900})
        page.goto(file.as_uri())
        for width in (1400, 390):
            page.set_viewport_size({"width": width, "height": 900})
            found = page.evaluate(TOO_WIDE)
            if found or page.evaluate("document.documentElement.scrollWidth > innerWidth"):
                wide[file.name, width] = found
    page.close()
    assert wide == {}


@pytest.mark.exhaustive
def test_table_cells_are_labelled_and_braces_are_kept(site: Path) -> None:
    campaigns = (site / "3-reference/campaigns.html").read_text(encoding="utf-8")
    assert '<td data-label="Default"><code>{}</code></td>' in campaigns
    assert "assignment strategy, or {name = ..., options}" in campaigns
    assert not (site / "site_hooks.py").exists()


@pytest.mark.exhaustive
def test_the_site_has_the_parts_that_are_not_committed(site: Path) -> None:
    assert 'id="leader-in-isr"' in (site / "4-internals/invariants.html").read_text(encoding="utf-8")


def test_the_api_pages_find_their_source_in_the_checkout() -> None:
    (folders,) = re.findall(r"(?m)^ +paths: \[(.+)\]", (ROOT / "mkdocs.yml").read_text())
    found = {path.name for folder in folders.split(", ") for path in (ROOT / folder).iterdir()}
    for page in (ROOT / "docs/api").glob("*.md"):
        assert set(re.findall(r"(?m)^::: (\w+)", page.read_text())) <= found, page
