"""Finds and reads the files of drills. Each has the table `[drill]`, and the parts that it adds to a campaign."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from kcontroller_chaos.campaign.checks import check_name
from kcontroller_chaos.campaign.drill_tables import BASELINE, Drill
from kcontroller_chaos.campaign.tables import InvalidEntryError, read_tables
from kcontroller_chaos.catalogue import Catalogue
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.utils.text_files import MIB, decode, parse_toml, read_bytes

SUFFIX = ".toml"
_BUILTIN = Path(__file__).with_name("builtin")


@dataclass(frozen=True, slots=True)
class DrillFile:
    drill: Drill
    document: Mapping[str, Any]
    path: Path

    @property
    def is_builtin(self) -> bool:
        return self.path.parent == _BUILTIN


def known_drills(catalogue: Catalogue, own: Sequence[Path] = ()) -> dict[str, DrillFile]:
    """Returns the built-in drills, then those of plugins, then the `own` files. A later one replaces its namesake."""
    paths = sorted(_BUILTIN.glob(f"*{SUFFIX}"))
    for plugin, offer in catalogue.plugins.offered("kcontroller_drills"):
        if not isinstance(offer, str | os.PathLike):
            raise UsageError(f"the plugin {plugin} provides an invalid drill: {offer!r}", hint="return paths of files")
        paths.append(Path(offer))
    files = [_read(path, catalogue) for path in (*paths, *own)]
    return {file.drill.name: file for file in files}


def _read(path: Path, catalogue: Catalogue) -> DrillFile:
    """Checks each key, with its line. Only a run of the merged campaign can check whether they fit together."""
    text = decode(read_bytes(path, max_bytes=MIB), path)
    document = parse_toml(text, path)
    if "drill" not in document:
        hint = "add [drill] with a `name` and a `description`, and then the drill's [[faults]]"
        raise UsageError("this file is no drill", where=str(path), hint=hint)
    head = document.get("campaign", {})
    if isinstance(head, dict):
        head = {"name": "drill", "duration_s": 1, **head}
    try:
        rows = read_tables({**document, "campaign": head}, catalogue, tuple(catalogue.kinds), stored=False)
        drill = Drill(**rows["drill"][0])
        check_name("drill", 0, "name", drill.name)
        if drill.name != BASELINE and not (rows["faults"] or rows["generator"] or rows["workload"]):
            raise InvalidEntryError("drill", 0, "", "nothing happens in this drill", "add [[faults]]")
    except InvalidEntryError as error:
        raise error.located(text, path) from None
    return DrillFile(drill, document, path)
