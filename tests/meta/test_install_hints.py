"""No message or page tells users to install the project by name, because it is not on a package index."""

from pathlib import Path

from tests.tools.install_hints import BY_NAME

ROOT = Path(__file__).parents[2]
FOLDERS = ("pytest_kcontroller", "chaos", "plugins", "reports", "docs", "benchmarks")


def test_no_message_or_page_installs_the_project_by_name():
    assert BY_NAME.search('pip install -e . "pytest-kcontroller[reports]"')
    files = [*ROOT.glob("*.md"), *(file for folder in FOLDERS for file in (ROOT / folder).rglob("*"))]
    texts = {file: file.read_text() for file in files if file.suffix in (".py", ".md", ".yml", ".html", ".j2")}
    assert [str(file) for file, text in texts.items() if BY_NAME.search(text)] == []
