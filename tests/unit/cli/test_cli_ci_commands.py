"""No text of a user becomes a command for the CI service that reads the output."""

import io
import re

import pytest

from pytest_kcontroller.cli.output.streams import without_ci_commands
from tests.tools.campaign_texts import EXPECTED, HOLDS, SIM, VIOLATES
from tests.tools.programs import run_kcontroller, run_pytest

TEXT = r"first\n  ::error::MARKER \u001b[31m"
RAISING = """
from dataclasses import dataclass
from kcontroller_chaos.faults.pause import Pause
from pytest_kcontroller.hookspecs import hookimpl

@dataclass(frozen=True, kw_only=True)
class Raises(Pause):
    "Raises an exception."
    kind = "raises"

    def declared_effects(self):
        return []

    async def inject(self, *arguments):
        print("::error::MARKER")
        raise RuntimeError("first\\n::error::MARKER")

@hookimpl
def kcontroller_faults():
    return [Raises]
"""


@pytest.mark.parametrize(
    ("writes", "expected"),
    [
        (["a\n \t::error::x\r::b"], "a\n \t:\\x3aerror::x\r:\\x3ab"),
        (["  ", ":", ":error"], "  :\\x3aerror"),
        (["a ##[error]b ##vso[task]"], "a ##\\x5berror]b ##vso\\x5btask]"),
        (["a.toml", "::seed-1\n", ": ", ":"], "a.toml::seed-1\n: :"),
    ],
)
def test_only_a_command_is_escaped(writes, expected):
    written = io.StringIO()
    stream = without_ci_commands(written)
    for text in writes:
        stream.write(text)
    assert written.getvalue() == expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("run", "arguments"),
    [
        (run_kcontroller, "campaign run --backend sim -v --plugin raising"),
        (run_pytest, f"{SIM} -rA -vv -o kc_plugins=raising"),
    ],
)
def test_reasons_and_exceptions_start_no_command(tmp_path, run, arguments):
    (tmp_path / "raising.py").write_text(RAISING)
    campaigns = {
        "missing.toml": HOLDS + EXPECTED.format("epochs-grow"),
        "known.toml": VIOLATES + EXPECTED.format("exists-after-healing(/missing)"),
        "raises.toml": HOLDS.replace("pause", "raises"),
    }
    for name, text in campaigns.items():
        (tmp_path / name).write_text(text.replace("ISSUE-1", TEXT))
    result = run(*arguments.split(), *campaigns, cwd=tmp_path)
    output = result.stdout + result.stderr
    assert output.count("MARKER") >= len(campaigns), output
    assert not re.search(r"(?m)^\s*::|\x1b", output), output
