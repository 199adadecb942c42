"""A controller that holds unclean elections although the config forbids them."""

from collections.abc import Iterable

from pytest_kcontroller.controller.configs import Configs
from pytest_kcontroller.seams import Mutant, original, unchanged

SEAM = "controller.unclean-allowed"


async def always(configs: Configs, topics: Iterable[str]) -> dict[str, bool]:
    allowed: dict[str, bool] = await original(SEAM)(configs, topics)
    if all(allowed.values()):
        unchanged(SEAM)
    return dict.fromkeys(allowed, True)


MUTANT = Mutant(
    name="IGNORED-UNCLEAN-SETTING",
    description="The controller ignores unclean.leader.election.enable = false.",
    source="this project",
    replacements=((SEAM, always),),
    breaks=("acknowledged-records-survive", "leader-in-isr"),
)
