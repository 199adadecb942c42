"""A plugin whose selector chooses exactly as the built-in one for each election reason."""

from kcontroller_plugins.selectors.controlled_shutdown import ControlledShutdownSelector
from kcontroller_plugins.selectors.offline import OfflineSelector
from kcontroller_plugins.selectors.preferred import PreferredSelector
from kcontroller_plugins.selectors.reassigned import ReassignedSelector
from pytest_kcontroller.hookspecs import hookimpl

BUILTIN = {
    "offline": OfflineSelector(),
    "preferred": PreferredSelector(),
    "reassigned": ReassignedSelector(),
    "controlled_shutdown": ControlledShutdownSelector(),
}
CHOSEN = dict.fromkeys(BUILTIN, "copy")


class Copy:
    name = "copy"

    def select(self, partition, reason):
        return BUILTIN[reason].select(partition, reason)


@hookimpl
def kcontroller_leader_selectors():
    return [Copy]
