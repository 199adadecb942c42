"""Whether a fault can be observed where somebody wants it: it says so itself, and one from a plugin is not trusted."""

from __future__ import annotations

from typing import Any

from kcontroller_chaos.faults import Fault
from kcontroller_chaos.injection import KeyProblem, Placement
from pytest_kcontroller.model.text import safe_repr
from pytest_kcontroller.plugin.failures import INTERRUPTS
from pytest_kcontroller.runtime.loading import load_with_timeout


def check_placement(fault: Fault, at: Placement) -> KeyProblem | None:
    """See Fault.check_placement."""
    try:
        said: Any = load_with_timeout(type(fault).__module__, lambda: fault.check_placement(at))
    except INTERRUPTS:
        raise
    except BaseException as failed:  # noqa: BLE001 - a plugin's fault may raise anything
        return "kind", f"{fault.kind} cannot say whether it can be observed: {safe_repr(failed)}", ""
    match said:
        case None:
            return None
        case (str(key), str(what), str(hint)):
            return key, what, hint
    return "kind", f"{fault.kind} cannot say whether it can be observed: its check_placement gave {safe_repr(said)}", ""
