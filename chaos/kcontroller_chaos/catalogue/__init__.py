"""The catalogue: the faults and invariants, built in or from plugins, that a campaign can name."""

from kcontroller_chaos.catalogue.loading import Catalogue, load_catalogue

__all__ = ["Catalogue", "load_catalogue"]
