"""Where a campaign's text came from, which decides its defaults and the checks that it must pass."""

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Self

from kcontroller_chaos.campaign.keys import COPY, ORIGIN, SHRUNK

_SHRUNK_COMMENT = "by `kcontroller shrink`"
"""Part of the first line of a shrunk campaign, in every release."""


@dataclass(frozen=True, slots=True)
class Origin:
    is_stored: bool
    """It belongs to a run whose schedule exists. An earlier release may have accepted what this one rejects."""
    is_shrunk: bool
    is_copy: bool
    """A report has copied it from a run."""

    @classmethod
    def of(cls, path: Path, data: bytes, text: str, document: Mapping[str, Any], *, stored: bool) -> Self:
        """The document is not validated yet. Files from before 3.0.0 lack the key, and are known by other marks."""
        head = document.get("campaign")
        stated = head.get(ORIGIN) if isinstance(head, Mapping) else None
        is_shrunk = stated == SHRUNK or has_marks_of_shrinking(text, document)
        return cls(stored, is_shrunk, is_copy=stated == COPY or path.name == copy_name(data))

    @property
    def may_be_older(self) -> bool:
        """Whether it may have the names and the defaults of an earlier release."""
        return self.is_stored or self.is_shrunk

    @property
    def is_users(self) -> bool:
        return not (self.may_be_older or self.is_copy)


def copy_name(content: bytes) -> str:
    """Returns the name of a report's copy of a campaign."""
    return f"{hashlib.sha256(content).hexdigest()[:10]}.toml"


def has_marks_of_shrinking(text: str, document: Mapping[str, Any]) -> bool:
    """Users keep the comment alone, so the keys that `shrink` wrote in every release count too."""
    if _SHRUNK_COMMENT not in text.partition("\n")[0]:
        return False
    match {"faults": [], **document}:
        case {"campaign": dict(), "thresholds": {"faults_applied": _}, "faults": list(faults)}:
            return all(isinstance(fault, dict) and "id" in fault for fault in faults)
    return False
