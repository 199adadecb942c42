"""Starts the installed Chromium, which renders reports for tests and for the manual's pictures."""

import shutil
from contextlib import contextmanager

from tests.tools.required import import_from_ci_group, skip_or_fail

BROWSERS = ("chromium", "chromium-browser", "google-chrome")


@contextmanager
def chromium():
    program = next(filter(None, map(shutil.which, BROWSERS)), None)
    if program is None:
        skip_or_fail("chromium", f"none of {', '.join(BROWSERS)} is on the path")
    sync_api = import_from_ci_group("playwright.sync_api")
    with sync_api.sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program)
        yield browser
        browser.close()
