"""A campaign in which the mutant is found by known seeds, whatever the generator draws."""

import tomllib
from pathlib import Path

from kcontroller_chaos.campaign.file import read_campaign
from kcontroller_chaos.campaign.toml_format import document_lines

MUTANT = "KAFKA-6082"
FIRST_FAILING_SEED = 11


def write_rare_bug(file: Path) -> Path:
    """Writes `builtin:zombie` with its faults in a rare option of `[vary]`. The seeds without that option hold."""
    document = tomllib.loads(read_campaign("builtin:zombie").decode())
    document["vary"] = {"depose": {"none": {"weight": 7}, "zombie": {"faults": document.pop("faults")}}}
    document["thresholds"] = {"faults_applied": 0}
    file.write_text("\n".join(document_lines(document)))
    return file
