"""`kcontroller run-selector NAME VIEW.json`: calls a leader selector once, without a cluster."""

import argparse
import os
import traceback
from dataclasses import replace
from pathlib import Path
from typing import Any

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.json_output import print_json
from pytest_kcontroller.cli.output.text import labelled
from pytest_kcontroller.errors import ExitCode, UsageError
lazy from pytest_kcontroller.cli.catalogues.view_file import load_view, parse_view
lazy from pytest_kcontroller.controller.decide.isolated import IsolatedSelector
lazy from pytest_kcontroller.hookspecs import LeaderSelector
lazy from pytest_kcontroller.model.config_input import UNDECLARED, needs_config
lazy from pytest_kcontroller.model.election import ElectionReason, LeaderChoice, PartitionView
lazy from pytest_kcontroller.model.policies import SELECTOR_POLICIES, declared_waivers
lazy from pytest_kcontroller.model.selection import (
    LogEndsNeed,
    check_reason,
    declared_reasons,
    defines_preferred_leader,
    rejection_reason,
)
lazy from pytest_kcontroller.plugin.manager import load_plugins
lazy from pytest_kcontroller.runtime.own_rule import OWN_RULE, OwnRule, has_own_rule
lazy from pytest_kcontroller.runtime.plugin_guard import LIMIT_S, CallTimeoutError, ContainedError, call_with_timeout
lazy from pytest_kcontroller.runtime.scale import scale_timeout
lazy from pytest_kcontroller.runtime.tracebacks import at_failed_line, format_traceback
lazy from pytest_kcontroller.testing.selector_rules import evaluate_choice
lazy from pytest_kcontroller.utils.suggestions import nearest
lazy from pytest_kcontroller.utils.text import safe_repr

HELP = "call a leader selector for one partition, without a cluster"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "name", metavar="NAME", help="a leader selector, or NAME:KEY=VALUE,...; kcontroller selectors lists them"
    )
    parser.add_argument(
        "view",
        metavar="VIEW.json",
        help="file or JSON text that describes the partition and brokers "
        "(see the source checkout's docs/3-reference/cli.md)",
    )
    parser.add_argument("--reason", default="offline", help="election reason (default: %(default)s)")
    arguments.add_plugin(parser)
    parser.add_argument(
        "--option",
        action="append",
        default=[],
        metavar="KEY=VALUE",
        help="a selector option; VALUE is JSON or a plain string; may be repeated",
    )
    parser.add_argument(
        "--limit-s", type=arguments.seconds, metavar="S", help="selector timeout, like plugin_limit_s (default: 1)"
    )
    arguments.add_json(parser)
    arguments.add_epilog(
        parser,
        examples=[
            """echo '{"assignment": {"replicas": [0, 1]}, "isr": [0, 1], "brokers": [{"id": 1}]}' > view.json""",
            "kcontroller run-selector offline view.json",
            "kcontroller plugins new sticky && cd sticky",
            "kcontroller run-selector sticky ../view.json --plugin sticky_selector",
        ],
        statuses="0 the result is valid, 1 the controller or a safety rule of the contract rejects it,\n"
        "2 invalid name, option or view",
    )


def run(args: argparse.Namespace) -> int:
    reasons = [reason.value for reason in ElectionReason]
    if args.reason not in reasons:
        raise UsageError(
            f"unknown election reason {args.reason!r}", where="--reason", hint=nearest(args.reason, reasons)
        )
    reason = ElectionReason(args.reason)
    plugins = load_plugins(args.plugin)
    chosen = arguments.choice_with_options(args.name, args.option)
    selector = plugins.selectors.make(chosen)
    check_reason(selector, reason, where="--reason")
    if args.view.startswith("{") and not os.path.lexists(args.view):
        view = parse_view(args.view, Path("VIEW.json"), reason)
    else:
        view = load_view(Path(args.view), reason)
    if not needs_config(selector):
        view = replace(view, config=UNDECLARED)
    view = LogEndsNeed.of(selector).restrict(view)
    choice, rejection, frames = _call(selector, view, reason, args.limit_s)
    builtin = plugins.selectors_for({})[reason]
    fallback = None if rejection is None else builtin.select(view, reason)
    broken = _broken_rules(selector, choice, view, reason) if rejection is None else []
    record = {
        "selector": chosen["name"],
        "plugin": plugins.selectors.plugin_of(chosen["name"]),
        "reason": reason.value,
        "partition": str(view),
        "answer": _result(choice),
        "rejected": rejection,
        "traceback": frames,
        "instead": None if rejection is None else {"selector": builtin.name, "answer": _result(fallback)},
        "broken_rules": broken,
    }
    if args.json:
        print_json(record)
    else:
        print("\n".join(_text(record)))
    return ExitCode.OK if rejection is None and all(rule["policy"] for rule in broken) else ExitCode.VIOLATED


def _broken_rules(
    selector: object, choice: object, view: PartitionView, reason: ElectionReason
) -> list[dict[str, Any]]:
    """Applies the rules of a run to a result that the controller accepts, unless the selector does not serve `reason`."""
    if reason not in (declared_reasons(selector) or (reason,)):
        return []
    problems = dict(evaluate_choice(choice, view, reason, defines_preferred=defines_preferred_leader(selector)))
    if has_own_rule(selector):
        (ruling,) = OwnRule(selector).apply([(view, reason, choice)])
        problems[OWN_RULE] = ruling.problem
    waived = declared_waivers(selector, SELECTOR_POLICIES)
    broken = {rule: problem for rule, problem in problems.items() if problem and rule not in waived}
    return [{"rule": rule, "policy": rule in SELECTOR_POLICIES, "problem": problem} for rule, problem in broken.items()]


def _call(
    selector: LeaderSelector, view: PartitionView, reason: ElectionReason, limit_s: float | None
) -> tuple[object, str | None, str]:
    """Calls the selector as the controller does. Returns its result, why it is rejected or None, and a traceback."""
    limit_s = scale_timeout(limit_s or LIMIT_S)
    try:
        choice = call_with_timeout(limit_s, lambda: IsolatedSelector(selector).select(view, reason))
    except CallTimeoutError as timeout:
        return None, str(timeout), timeout.stack
    except (Exception, SystemExit) as error:  # noqa: BLE001 - a plugin may raise anything
        raised = error.__cause__ or error if isinstance(error, ContainedError) else error
        if os.environ.get("KCONTROLLER_DEBUG") == "1":
            traceback.print_exception(raised)
        return (
            None,
            f"the selector raised {safe_repr(raised)}{at_failed_line(raised)}",
            format_traceback(raised),
        )
    return choice, None if choice is None else rejection_reason(choice, view, reason), ""


def _result(choice: LeaderChoice | object | None) -> Any:
    """Returns the selector's result as JSON. A malformed result is shown as its repr."""
    if not isinstance(choice, LeaderChoice) or not choice.names_brokers:
        return None if choice is None else repr(choice)
    recipients = None if choice.recipients is None else list(choice.recipients)
    return {"leader": choice.leader, "isr": list(choice.isr), "recipients": recipients}


def _text(record: dict[str, Any]) -> list[str]:
    head = f"{record['selector']} on {record['partition']}, reason {record['reason']}:"
    if record["rejected"] is None:
        lines = [head, *labelled(_rows(record["answer"]), indent="  ")]
        if record["broken_rules"]:
            lines.append("The controller obeys this result, but it breaks the contract:")
        for rule in record["broken_rules"]:
            lines.append(f"  {rule['rule']}{' (a policy rule)' if rule['policy'] else ''}: {rule['problem']}")
        return lines
    fallback = record["instead"]
    rows = [] if record["answer"] is None else _rows(record["answer"])
    lines = [head, *labelled([*rows, ("rejected", record["rejected"])], indent="  ")]
    lines += [f"  {line}" for line in record["traceback"].splitlines()]
    lines += [
        f"The controller records selector.bad-answer and falls back to the built-in selector {fallback['selector']}:"
    ]
    return [*lines, *labelled(_rows(fallback["answer"]), indent="  ")]


def _rows(result: Any) -> list[tuple[str, str]]:
    if result is None:
        return [("leader", "none: the partition is unchanged")]
    if isinstance(result, str):
        return [("result", result)]
    recipients = result["recipients"]
    return [
        ("leader", str(result["leader"])),
        ("ISR", _ids(result["isr"])),
        ("recipients", "the default for this reason" if recipients is None else _ids(recipients)),
    ]


def _ids(brokers: list[int]) -> str:
    return ", ".join(map(str, brokers)) or "none"
