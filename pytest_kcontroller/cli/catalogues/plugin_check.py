"""`kcontroller plugins check NAME`: runs the contract of a leader selector or an assignment strategy."""

from __future__ import annotations

import argparse
from typing import TYPE_CHECKING, Any

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.errors import ExitCode, UsageError

if TYPE_CHECKING:
    from pytest_kcontroller.plugin.manager import Plugins
    from pytest_kcontroller.testing.checking import Report

HELP = "check a leader selector or an assignment strategy against its contract, without a cluster"

_SELECTOR, _STRATEGY = "selector", "strategy"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME", help="a leader selector or an assignment strategy")
    arguments.add_plugin(parser)
    parser.add_argument(
        "--reason",
        action="append",
        help="check a selector for this election reason, not for all that it serves; may be repeated",
    )
    parser.add_argument(
        "--option",
        action="append",
        default=[],
        metavar="KEY=VALUE",
        help="a plugin option; VALUE is JSON or a plain string; may be repeated",
    )
    parser.add_argument(
        "--kind", choices=(_SELECTOR, _STRATEGY), help="what to check if a selector and a strategy share NAME"
    )
    parser.add_argument(
        "--racks",
        choices=("auto", "spread", "any"),
        default="auto",
        help="whether a strategy must spread replicas over racks; auto: if it uses racks (default: %(default)s)",
    )
    parser.add_argument("--balanced", action="store_true", help="also check a strategy's leader and replica balance")
    parser.add_argument("--may-reject", action="store_true", help="allow a strategy to reject valid requests")
    parser.add_argument(
        "--limit-s", type=arguments.seconds, metavar="S", help="time limit of a batch of calls (default: 1)"
    )
    arguments.add_epilog(
        parser,
        examples=["kcontroller plugins check offline", "kcontroller plugins check rack-aware --balanced"],
        statuses="0 all rules hold, 1 a rule is broken, 2 invalid name or option",
    )


def run(args: argparse.Namespace) -> int:
    import pickle
    from functools import partial

    from pytest_kcontroller.model.text import printable
    from pytest_kcontroller.plugin.manager import load_plugins
    from pytest_kcontroller.runtime.plugin_guard import LIMIT_S
    from pytest_kcontroller.testing.checking import check
    from pytest_kcontroller.testing.recipe import Recipe, create_registered
    from pytest_kcontroller.testing.selector_rules import SelectorRules
    from pytest_kcontroller.testing.strategy_rules import StrategyRules

    plugins = load_plugins(args.plugin)
    kind = _kind(args, plugins)
    options = dict(arguments.key_value(pair, "--option", "for example weight=0.3") for pair in args.option)
    choice: dict[str, Any] = {**options, "name": args.name}
    rules: SelectorRules | StrategyRules
    if kind == _SELECTOR:
        rules = SelectorRules.of(plugins.selectors.make(choice), args.reason, where="--reason")
        subject = f"leader selector {args.name} for {', '.join(rules.reasons)}"
    else:
        plugins.assignments.make(choice)
        rules = StrategyRules({"spread": True, "any": False}.get(args.racks), args.balanced, args.may_reject)
        subject = f"assignment strategy {args.name}"
    recipe = Recipe(pickle.dumps(partial(create_registered, args.plugin, kind == _SELECTOR, choice)), {})
    report = check(recipe, rules, args.limit_s or LIMIT_S)
    print("\n".join(map(printable, _lines(subject, report))))
    return ExitCode.VIOLATED if report.violations else ExitCode.OK


def _kind(args: argparse.Namespace, plugins: Plugins) -> str:
    """Returns the kind of plugin that NAME refers to. Raises UsageError, also for an option of the other kind."""
    from pytest_kcontroller.model.suggestions import nearest

    names = {_SELECTOR: plugins.selectors.names, _STRATEGY: plugins.assignments.names}
    names = {args.kind: names[args.kind]} if args.kind else names
    kinds = [kind for kind in names if args.name in names[kind]]
    if not kinds:
        hint = nearest(args.name, [name for kind in names for name in names[kind]])
        raise UsageError(f"unknown {' or '.join(names)} {args.name!r}", hint=f"{hint}; --plugin MODULE loads a plugin")
    if len(kinds) > 1:
        raise UsageError(f"{args.name!r} is both a selector and a strategy", hint="choose one with --kind")
    strategy_options = {"--racks": args.racks != "auto", "--balanced": args.balanced, "--may-reject": args.may_reject}
    for option, given in (strategy_options if kinds == [_SELECTOR] else {"--reason": args.reason}).items():
        if given:
            raise UsageError(f"{option} does not apply to the {kinds[0]} {args.name!r}", hint="omit the option")
    return kinds[0]


def _lines(subject: str, report: Report) -> list[str]:
    lines = [f"{subject}:"]
    for rule in report.descriptions:
        verdict = "FAILED" if rule in report.violations else "not checked" if rule in report.unchecked else "passed"
        lines.append(f"  {rule:<21}  {verdict}")
    broken = [rule for rule in report.descriptions if rule in report.violations]
    for rule in broken:
        lines += ["", *report.explain(rule).splitlines()]
    inputs = f" on {report.inputs:,} inputs" if report.inputs else ""
    return [*lines, "", f"{len(broken)} of {len(report.descriptions)} rules failed{inputs}"]
