"""Writes a short regression test for a bug in one call of a selector or strategy."""

import json
import re
import zlib
from collections.abc import Callable, Collection, Sequence
from functools import partial

from kcontroller_chaos.analysis.breaches import is_noted
from kcontroller_chaos.history import History
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.model.history import PluginChosen
from pytest_kcontroller.plugin.options import Choice, decode_choice, split_choice
from pytest_kcontroller.runtime.own_rule import LIMIT_S
from pytest_kcontroller.runtime.plugin_guard import CallTimeoutError, call_with_timeout
from pytest_kcontroller.testing.recipe import create_registered
from pytest_kcontroller.testing.recorded_calls import FAILURE_KINDS, violations_in
from pytest_kcontroller.testing.rules import Case, Violation, compact
from pytest_kcontroller.testing.single_call import check_selector_call, check_strategy_call

_OPTIONAL = (
    *("topics", "existing", "log_ends", "out_of_sync", "leaders", "racks", "config"),
    *("leader_epoch", "partition_epoch", "controller_epoch", "previous_leader", "topic", "other_brokers"),
)
"""The arguments that a selector's test omits if it fails in the same way without them."""
_SEEDS = range(20)
"""A run does not record a strategy's draws."""
_WIDTH = 100


def regression_test(
    violation: Violation, choice: Choice, plugins: Sequence[str], waive: Collection[str] = ()
) -> list[str]:
    """Returns the lines of a test that was seen to fail, or none."""
    if violation.case is None:
        return []
    is_selector = "reason" in violation.case
    check = check_selector_call if is_selector else check_strategy_call
    failure_of = partial(_failure, partial(check, create_registered(plugins, is_selector, choice), waive=waive))
    try:
        case = _shortened(violation.case, failure_of) if is_selector else _seeded(violation.case, failure_of)
    except CallTimeoutError:
        return []
    if case is None:
        return []
    arguments = [f"{choice!r},"]
    for key, value in (compact(plugins=list(plugins), waive=sorted(waive)) | case).items():
        argument = f"{key}={value!r},"
        if len(arguments[-1]) + len(argument) < _WIDTH:
            arguments[-1] += f" {argument}"
        else:
            arguments.append(argument)
    name = re.sub(r"[^A-Za-z0-9]+", "_", f"{split_choice(choice)[0]}_{violation.rule}")
    checksum = zlib.crc32(repr(case).encode()) & 0xFFFF  # a test with the same name would replace an earlier one
    return [
        f"from pytest_kcontroller.testing import {check.__name__}",
        "",
        "",
        f"def test_{name}_{checksum:04x}():",
        f"    {check.__name__}(",
        *(f"        {line}" for line in arguments),
        "    )",
    ]


def regression_test_of_run(history: History, plugins: Sequence[str]) -> list[str]:
    """Like `regression_test`, for the first call that violated an invariant."""
    chosen = history.of(PluginChosen)
    for event in history.of(*FAILURE_KINDS):
        if "rule" in event and is_noted(event, chosen):
            continue
        for violation in violations_in([event]):
            (choice,) = {entry["choice"] for entry in chosen if entry["reason"] == event.get("reason")}
            return regression_test(violation, decode_choice(json.loads(choice)), plugins)
    return []


def _failure(check: Callable[..., None], case: Case) -> str:
    """Returns the error of the test, or an empty string if it passes or its input is invalid."""
    try:
        call_with_timeout(LIMIT_S, partial(check, **case))
    except CallTimeoutError:
        raise
    except UsageError:
        return ""
    except (Exception, SystemExit) as error:  # noqa: BLE001 - a plugin may raise anything
        return repr(error)
    return ""


def _shortened(case: Case, failure_of: Callable[[Case], str]) -> Case | None:
    failure = failure_of(case)
    if not failure:
        return None
    for omitted in _OPTIONAL:
        shorter = {key: value for key, value in case.items() if key != omitted}
        if shorter != case and failure_of(shorter) == failure:
            case = shorter
    return case


def _seeded(case: Case, failure_of: Callable[[Case], str]) -> Case | None:
    variants = [case, *({**case, "seed": seed} for seed in _SEEDS)]
    return next(filter(failure_of, variants), None)
