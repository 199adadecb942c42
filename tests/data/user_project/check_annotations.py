"""Plugins whose annotations name what only type checkers import."""

import subprocess
import sys

import pytest

PLUGIN = """
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar

from kcontroller_chaos.faults import Fault
from kcontroller_plugins.selectors.offline import OfflineSelector
from pytest_kcontroller.hookspecs import hookimpl

if TYPE_CHECKING:
    from elsewhere import Count, Injection, Sequence

class Avoid(OfflineSelector):
    name = "avoid"
    brokers: Sequence[int]

    def __init__(self, brokers: Sequence[int] = ()) -> None:
        self.brokers = brokers

@dataclass(frozen=True, kw_only=True)
class Knock(Fault):
    kind = "knock"
    doors: ClassVar[Sequence[int]] = ()
    knocks: Count = 3

    async def inject(self, on: Injection) -> None: ...
    async def observe(self, on: Injection) -> None: ...

@hookimpl
def kcontroller_leader_selectors() -> Sequence[type]:
    return [Avoid]

@hookimpl
def kcontroller_faults() -> Sequence[type]:
    return [Knock]
"""


@pytest.mark.parametrize(("command", "option"), [("selectors avoid", "brokers"), ("faults knock", "knocks")])
def test_the_plugin_loads(tmp_path, command, option):
    (tmp_path / "annotated.py").write_text(PLUGIN)
    main = "import sys; from pytest_kcontroller.cli import main; sys.exit(main())"

    output = subprocess.check_output(
        [sys.executable, "-c", main, *command.split(), "--plugin", "annotated"], cwd=tmp_path, text=True
    )

    assert option in output
