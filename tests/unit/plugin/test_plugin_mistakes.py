"""A mistake in a plugin's module, hook or constructor gets a message that leads to the fix."""

import sys

import pytest

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.plugin.manager import load_plugins

HOOK = "@hookimpl\ndef kcontroller_leader_selectors(): return [Mine]"
PLUGIN = f"""\
import pytest
from pytest_kcontroller.hookspecs import hookimpl
def fail(): return dict()["zone"]
class Mine:
    name = "mine"
    def __init__(self, weight): pass
{HOOK}
"""


@pytest.fixture
def message_after(tmp_path, monkeypatch):
    def edit(old, new):
        (tmp_path / "kct_mistake.py").write_text(PLUGIN.replace(old, new))
        monkeypatch.syspath_prepend(tmp_path)
        with pytest.raises(UsageError) as raised:
            load_plugins(["kct_mistake"], installed=False).selectors.make({"name": "mine", "weight": 3})
        return str(raised.value)

    yield edit
    sys.modules.pop("kct_mistake", None)


@pytest.mark.parametrize(("old", "line"), [('"mine"', 5), ("pass", 6), ("[Mine]", 8)], ids=["import", "init", "hook"])
def test_exception_has_the_plugins_traceback(message_after, old, line):
    lines = message_after(old, "fail()").splitlines()
    assert lines[0].endswith("KeyError: 'zone'")
    frames = [text for text in lines if text.startswith("  File")]
    assert all("kct_mistake.py" in frame for frame in frames)
    assert f"line {line}," in frames[-2]
    assert "line 3, in fail" in frames[-1]


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("pass", "fail()", "its options were {'weight': 3}"),
        ("pass", r"raise ValueError('1 error\n  weight')", "rejected its options: 1 error weight\n"),
        ("@hookimpl", "@pytest.hookimpl", "@pytest.hookimpl marks only pytest's own hooks"),
        ("[Mine]", "Mine", "returned the class Mine instead of a list, as in `return [Mine]`"),
        (HOOK, "    " + HOOK.replace("\n", "\n    "), "Mine.kcontroller_leader_selectors is a method"),
        ("[Mine]", "[]", "is a --plugin missing? (pytest: --kc-plugin)"),
        ("[Mine]", "[]", "must be installed: pip install -e ."),
    ],
)
def test_message_names_the_mistake(message_after, old, new, expected):
    assert expected in message_after(old, new)


def test_class_or_instance_instead_of_a_name():
    selectors = load_plugins(installed=False).selectors
    instance = selectors.make("least-loaded")
    for choice in (instance, type(instance)):
        with pytest.raises(UsageError, match='hook kcontroller_leader_selectors, and write "least-loaded"'):
            selectors.make(choice)
