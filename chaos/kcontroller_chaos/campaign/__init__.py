"""Turns a campaign file and a seed into a schedule. Nothing in this package touches a cluster."""

# They import the whole catalogue, which reading a layout does not need.
lazy from kcontroller_chaos.campaign.file import Campaign, load_campaign

__all__ = ["Campaign", "load_campaign"]
