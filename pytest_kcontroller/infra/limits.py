"""Limits on a cluster's settings, the same for campaign files, markers and the command line."""

from pytest_kcontroller.model import topology

MAX_NODES = topology.MAX_NODES
MIN_PLUGIN_LIMIT_S, MAX_PLUGIN_LIMIT_S = 0.001, 86_400
"""The range of `plugin_limit_s`, in a marker and in a campaign."""
