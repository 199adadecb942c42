"""Retakes the manual's pictures by running the examples beside them (`make pictures`). It needs Chromium and git.

    python -m tests.tools.pictures [FILE_NAME...]

Look at each picture afterwards, and compare it with its caption.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from contextlib import chdir
from pathlib import Path

from tests.docs.pages import PAGES, ROOT, blocks, commands
from tests.tools import leaders_plot
from tests.tools.browsers import chromium
from tests.tools.git import git

WIDTH = 1120
MARGIN = 8
VIOLATED = 1


def kcontroller(*arguments, status=0):
    command = [Path(sys.executable).with_name("kcontroller"), *arguments]
    environment = os.environ | {"PYTHONPATH": str(Path.cwd())}
    done = subprocess.run(command, env=environment, check=False)
    if done.returncode != status:
        sys.exit(f"kcontroller {' '.join(arguments)}: expected status {status}, but got {done.returncode}")


def page_with(picture):
    (page,) = [page for page in PAGES if f"{picture.name})" in page.read_text()]
    return page


def first_command(page, name):
    """Returns the arguments of the page's first `kcontroller NAME`."""
    return next(command.words[1:] for command in commands("kcontroller", page) if command.words[1] == name)


def take_screenshot(picture, *, down_to):
    """Saves report/report.html, from its top to the first element that the CSS selector `down_to` matches."""
    with chromium() as browser:
        page = browser.new_page(viewport={"width": WIDTH, "height": 800})
        page.goto(Path("report/report.html").resolve().as_uri())
        box = page.locator(f"{down_to}:visible").first.bounding_box()
        area = {"x": 0, "y": 0, "width": WIDTH, "height": box["y"] + box["height"] + MARGIN}
        page.screenshot(path=picture, full_page=True, clip=area)


def take_demo(picture):
    with chdir(ROOT):
        subprocess.run(["make", "demo"], check=True)
        take_screenshot(picture, down_to="details .legend")


def copy_demo():
    for name in ("demote.py", "demote.toml"):
        shutil.copy(ROOT / "docs/examples/demote" / name, name)


def take_comparison(picture):
    copy_demo()
    kcontroller(*first_command(page_with(picture), "compare"), "--plugin", "demote", "--out", "comparison")
    kcontroller("report", "comparison", "-o", "report")
    take_screenshot(picture, down_to=".pairs")


def take_failing_night(picture):
    copy_demo()
    git("init", "--initial-branch", "main")
    git("add", ".")
    git("commit", "--message", "Add the selector")
    run_night(status=0)
    selector = Path("demote.py")
    selector.write_text(selector.read_text().replace("return broker in", "return broker not in"))
    git("commit", "--all", "--message", "Reverse the ranking")
    git("commit", "--allow-empty", "--message", "Change something else")
    run_night(status=VIOLATED)
    take_screenshot(picture, down_to=".failure")


def run_night(status):
    kcontroller("campaign", "run", "demote.toml", "--backend", "sim", "--plugin", "demote", status=status)
    kcontroller("report", "runs", "--store", "store", "-o", "report")
    shutil.rmtree("runs")


def take_split_brain(picture):
    page = page_with(picture)
    for block in blocks(page):
        if block.title:
            Path(block.title).write_text(block.text)
    kcontroller(*first_command(page, "campaign"), status=VIOLATED)
    (timeline,) = Path("runs").rglob("timeline.json")
    picture.write_text(leaders_plot.picture(timeline.parent), encoding="utf-8")


PICTURES = {
    "report.png": take_demo,
    "comparison.png": take_comparison,
    "failing-night.png": take_failing_night,
    "leaders.svg": take_split_brain,
}


def main():
    for name in sys.argv[1:] or PICTURES:
        (picture,) = (ROOT / "docs").rglob(name)
        with tempfile.TemporaryDirectory() as folder, chdir(folder):
            PICTURES[name](picture)
        print(f"wrote {picture.relative_to(ROOT)}")


if __name__ == "__main__":
    main()
