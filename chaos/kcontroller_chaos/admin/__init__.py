"""Admin actions: operations on a running cluster.

Each is available as a `[[workload]]` entry. Except for `execute_plan`, each is available to `[generator]`, and those that
have a module to themselves are also methods of `kcluster`. `requests`, `legacy_topics` and `legacy_plans` reach the same
operations in other ways.
"""

from kcontroller_chaos.admin.action import AdminAction
from kcontroller_chaos.admin.add_node import AddNode
from kcontroller_chaos.admin.add_partitions import AddPartitions
from kcontroller_chaos.admin.create_topic import CreateTopic
from kcontroller_chaos.admin.delete_topic import DeleteTopic
from kcontroller_chaos.admin.elect_preferred import ElectPreferred
from kcontroller_chaos.admin.elect_unclean import ElectUnclean
from kcontroller_chaos.admin.execute_plan import ExecutePlan
from kcontroller_chaos.admin.legacy_plans import (
    LegacyElectPreferred,
    LegacyNotifyIsrChange,
    LegacyReassign,
    WithdrawRequest,
)
from kcontroller_chaos.admin.legacy_topics import (
    LegacyAddPartitions,
    LegacyCreateTopic,
    LegacyDeleteTopic,
    LegacySetConfig,
)
from kcontroller_chaos.admin.reassign import CancelReassignment, Reassign
from kcontroller_chaos.admin.requests import (
    RequestAddPartitions,
    RequestCreateTopic,
    RequestDeleteTopic,
    RequestElectPreferred,
    RequestListReassignments,
    RequestSetConfig,
)
from kcontroller_chaos.admin.set_config import SetConfig
from kcontroller_chaos.admin.situation import Situation

__all__ = [
    "ACTIONS",
    "AddNode",
    "AddPartitions",
    "AdminAction",
    "CancelReassignment",
    "CreateTopic",
    "DeleteTopic",
    "ElectPreferred",
    "ElectUnclean",
    "ExecutePlan",
    "Reassign",
    "SetConfig",
    "Situation",
]

_ALL: tuple[type[AdminAction], ...] = (
    CreateTopic,
    DeleteTopic,
    AddPartitions,
    ElectPreferred,
    ElectUnclean,
    Reassign,
    CancelReassignment,
    ExecutePlan,
    SetConfig,
    AddNode,
    RequestCreateTopic,
    RequestDeleteTopic,
    RequestAddPartitions,
    RequestSetConfig,
    RequestElectPreferred,
    RequestListReassignments,
    LegacyCreateTopic,
    LegacyDeleteTopic,
    LegacyAddPartitions,
    LegacySetConfig,
    LegacyElectPreferred,
    LegacyReassign,
    LegacyNotifyIsrChange,
    WithdrawRequest,
)
ACTIONS: dict[str, type[AdminAction]] = {action.kind: action for action in _ALL}
"""All actions by kind, in the order of the docs."""
GENERATED = tuple(kind for kind in ACTIONS if kind != ExecutePlan.kind)
"""The kinds that `[generator]` accepts."""
