"""Chooses the drills for a campaign with `[drills]`, and merges each into an ordinary campaign.

The application is the campaign's first `command` workload, and its input comes from the first `produce` workload.
"""

import tomllib
from copy import deepcopy
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kcontroller_chaos.campaign.definition import Campaign
from kcontroller_chaos.campaign.drill_tables import INPUT, KAFKA_RELEASE, OUTPUT, Declarations
from kcontroller_chaos.campaign.drills.files import SUFFIX, DrillFile, known_drills
from kcontroller_chaos.campaign.tables import InvalidEntryError
from kcontroller_chaos.campaign.toml_format import document_lines
from kcontroller_chaos.campaign.variations import merged
from kcontroller_chaos.workloads.command.expect import output_topics
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.produce import Produce
from pytest_kcontroller.utils.suggestions import nearest

DURATION_S = 3
SESSION_TIMEOUT_MS = 6000
MAX_REPLICAS = 3
ORDERED_KEY = "key-{partition}"


@dataclass(frozen=True, slots=True)
class Choice:
    file: DrillFile
    why_not: str
    """Why it does not apply to the application, or "" if it does."""
    is_requested: bool


class Drills:
    """The drills of one campaign. Raises UsageError."""

    def __init__(self, campaign: Campaign) -> None:
        assert campaign.drills is not None
        self._campaign = campaign
        self._declared: Declarations = campaign.drills
        workloads = [spec.workload for spec in campaign.client_workloads]
        self._command = next(workload for workload in workloads if isinstance(workload, Command))
        has_producer = any(isinstance(workload, Produce) for workload in workloads)
        self._has_input = has_producer and bool(self._command.input_topics)

        own = [Path(campaign.file).parent / name for name in self._declared.also if name.endswith(SUFFIX)]
        files = known_drills(campaign.catalogue, own)
        for key, names in (("also", self._declared.also), ("skip", self._declared.skip)):
            for name in names:
                if name not in files and not (key == "also" and name.endswith(SUFFIX)):
                    error = InvalidEntryError("drills", 0, key, f"there is no drill {name!r}", nearest(name, files))
                    raise error.located(campaign.text, Path(campaign.file))
        self.choices: dict[str, Choice] = {}
        for name, file in files.items():
            is_requested = not file.drill.on_request or name in self._declared.also or file.path in own
            self.choices[name] = Choice(file, self._why_not(file), is_requested)

    @property
    def left_out(self) -> dict[str, str]:
        """The requested drills that do not run, each with its reason."""
        reasons = {name: choice.why_not for name, choice in self.choices.items() if choice.is_requested}
        reasons |= dict.fromkeys(self._declared.skip, "`skip` names it")
        return {name: reason for name, reason in reasons.items() if reason}

    @property
    def names(self) -> list[str]:
        """The drills that run."""
        return [name for name, choice in self.choices.items() if choice.is_requested and name not in self.left_out]

    def _why_not(self, file: DrillFile) -> str:
        command = self._command
        if INPUT in file.drill.needs and not self._has_input:
            return "the application has no input"
        if OUTPUT in file.drill.needs and command.input_topics and not output_topics(command.expect):
            return "the application has no output topic"
        if file.drill.copies > 1 and self._declared.singleton:
            return "the application is a singleton"
        return ""

    def campaign_text(self, name: str) -> str:
        file = self.choices[name].file
        own = tomllib.loads(self._campaign.text)
        del own["drills"]
        defaults = {
            "campaign": {"duration_s": DURATION_S},
            "cluster": {"kafka_release": KAFKA_RELEASE, "nodes": 1, "session_timeout_ms": SESSION_TIMEOUT_MS},
            "thresholds": {"faults_applied": 0, "operations_ok": 0},
        }
        document = merged(merged(defaults, own), deepcopy(dict(file.document)))
        document["campaign"]["name"] = f"{self._campaign.name}-{name}"
        self._fit_cluster(document, own.get("cluster", {}))
        self._declare(document, file)
        return "\n".join(document_lines(document)).lstrip() + "\n"

    def _fit_cluster(self, document: dict[str, Any], own: dict[str, Any]) -> None:
        """A drill never takes brokers away. Topics are replicated unless the campaign places them."""
        cluster = document["cluster"]
        size = cluster["nodes"] if isinstance(cluster["nodes"], int) else len(cluster["nodes"])
        if "nodes" in own and self._campaign.cluster.nodes >= size:
            cluster["nodes"] = own["nodes"]
            size = self._campaign.cluster.nodes
        for topic in document.get("topics", ()):
            if "replicas" not in topic:
                topic.setdefault("replication_factor", min(size, MAX_REPLICAS))

    def _declare(self, document: dict[str, Any], file: DrillFile) -> None:
        declared = self._declared
        command = _first(document, Command.kind)
        command["processes"] = max(self._command.copies, file.drill.copies)
        if declared.respawn:
            command["respawn"] = True
        if declared.in_order:
            _first(document, Produce.kind).setdefault("key", ORDERED_KEY)

        forbids_duplicates = declared.forbid_duplicates_in(file.drill)
        for entry in command.get("expect", ()):
            if forbids_duplicates:
                entry["no_duplicates"] = True
            if declared.in_order:
                entry["in_order"] = True
        if forbids_duplicates and not self._command.expect:
            document["thresholds"]["max_records_reprocessed"] = 0


def _first(document: dict[str, Any], kind: str) -> dict[str, Any]:
    return next((table for table in document["workload"] if table["kind"] == kind), {})
