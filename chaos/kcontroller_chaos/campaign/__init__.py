"""Turns a campaign file and a seed into a schedule. Nothing in this package touches a cluster."""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from kcontroller_chaos.campaign.file import Campaign, load_campaign

__all__ = ["Campaign", "load_campaign"]


def __getattr__(name: str) -> object:
    """Loads these names on first access. They import the whole catalogue, which reading a layout does not need."""
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(f"{__name__}.file"), name)
