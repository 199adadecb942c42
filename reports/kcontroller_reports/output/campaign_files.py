"""Finds the campaign files of failures in the checkout, and copies the others into the report."""

import json
from dataclasses import replace
from pathlib import Path

from kcontroller_chaos.campaign.defaults import as_new_file
from kcontroller_chaos.campaign.origin import copy_name
from kcontroller_chaos.runner.provenance import tracked_path
from kcontroller_reports.aggregates.failures import Failure
from kcontroller_reports.aggregates.summary import Summary
from kcontroller_reports.destination import CAMPAIGNS
from kcontroller_reports.spark.filesystem import Location
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.runtime.platforms import relative_path


def with_portable_campaigns(summary: Summary, new: Location, out: Location) -> Summary:
    """Sets each failure's `campaign_file` to a path that a reader has. `new` is the directory that becomes `out`."""

    def portable(failure: Failure) -> Failure:
        file = failure.campaign_file
        if not file or file.startswith("builtin:"):
            return failure
        return replace(failure, campaign_file=tracked_path(file) or _copy(failure, new, out) or file)

    return replace(
        summary,
        failures=tuple(map(portable, summary.failures)),
        stored_failures=tuple(map(portable, summary.stored_failures)),
    )


def _copy(failure: Failure, new: Location, out: Location) -> str | None:
    """Returns the path of the copy, or None if the run's directory does not have the campaign."""
    if failure.location is None:
        return None
    run = Location.of(failure.location)
    try:
        recorded = json.loads((run / "run.json").read_bytes()).get("defaults", {})
        content = as_new_file((run / "campaign.toml").read_bytes(), Path("campaign.toml"), recorded)
    except UsageError, ValueError:
        return None
    name = f"{CAMPAIGNS}/{copy_name(content)}"
    (new / name).write_bytes(content)
    return f"{_folder(out)}/{name}"


def _folder(out: Location) -> str:
    """Returns the report's path from the current directory, or only its name if it is at a URL."""
    return relative_path(out.local, Path.cwd()) if out.local else out.name
