"""`kcontroller plugins check NAME`: runs the contract of a leader selector or an assignment strategy."""

import argparse
from dataclasses import asdict, replace
from functools import partial
from itertools import cycle
from typing import Any

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.failures import print_note
from pytest_kcontroller.cli.output.json_output import print_json
from pytest_kcontroller.errors import ExitCode, UsageError
from pytest_kcontroller.model import lookalike_racks
from pytest_kcontroller.utils.text import clean_pasted
lazy from kcontroller_chaos.evaluation.outcome import exit_code
lazy from kcontroller_chaos.layouts.layout import read_layout
lazy from pytest_kcontroller.cli.catalogues.plugin_verdict import PluginVerdict
lazy from pytest_kcontroller.cli.catalogues.series_table import series_lines
lazy from pytest_kcontroller.cli.placement.brokers import parse_brokers, parse_racks
lazy from pytest_kcontroller.cli.placement.cluster_input import live_brokers
lazy from pytest_kcontroller.planner.live_brokers import LiveBrokers
lazy from pytest_kcontroller.plugin.manager import Plugins, load_plugins, wrong_kind_error
lazy from pytest_kcontroller.runtime.garbage import long_lived
lazy from pytest_kcontroller.runtime.own_rule import has_own_rule
lazy from pytest_kcontroller.runtime.plugin_guard import LIMIT_S
lazy from pytest_kcontroller.testing.checking import check, check_with_series
lazy from pytest_kcontroller.testing.layout_series import ExistingCluster
lazy from pytest_kcontroller.testing.name_discovery import matching_topics
lazy from pytest_kcontroller.testing.names import Names, Pool
lazy from pytest_kcontroller.testing.recipe import Recipe
lazy from pytest_kcontroller.testing.report import Report, Verdict
lazy from pytest_kcontroller.testing.rules import Violation, checked_waivers
lazy from pytest_kcontroller.testing.selector_rules import SelectorRules
lazy from pytest_kcontroller.testing.strategy_rules import StrategyRules
lazy from pytest_kcontroller.utils.suggestions import nearest
lazy from pytest_kcontroller.utils.text import printable

HELP = "check a leader selector or an assignment strategy against its contract, and in simulated scenarios"

_SELECTOR = "selector"
_STRATEGY = "strategy"
_RACK_MODES = ("auto", "spread", "any")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "name", metavar="NAME", help="a leader selector or an assignment strategy, or NAME:KEY=VALUE,..."
    )
    arguments.add_plugin(parser)
    text = "also run builtin:plugins in simulation with your names, and give one verdict"
    parser.add_argument("--scenarios", action="store_true", help=text)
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
    for flag, metavar, text in (
        ("--brokers", "ID,...", "also use these broker ids in the inputs"),
        ("--rack-names", "RACK,...", "also use these racks in the inputs; a strategy must not ignore them"),
        ("--waive", "RULE,...", "do not check these policy rules"),
    ):
        parser.add_argument(flag, action="append", default=[], metavar=metavar, help=text)
    text = (
        "also use the broker ids and topics of this layout file, and place a strategy's series of topics in it; "
        "with --scenarios, time a broker's failure in it"
    )
    parser.add_argument("--layout", type=arguments.nonempty_path, metavar="FILE", help=text)
    text = "for a strategy, the racks of the layout's brokers, such as 1=a,2=b, or a file as for rebalance --racks"
    parser.add_argument("--broker-racks", action="append", default=[], metavar="RACKS", help=text)
    parser.add_argument(
        "--racks",
        metavar="|".join(_RACK_MODES),
        default="auto",
        help="whether a strategy must spread over racks; auto: if you name racks or it uses them (default: %(default)s)",
    )
    parser.add_argument("--balanced", action="store_true", help="also check a strategy's leader and replica balance")
    text = "fail on unclean-election, settled-preference and consistent-racks, as by default, or only note them"
    parser.add_argument("--strict-policies", action=argparse.BooleanOptionalAction, default=True, help=text)
    parser.add_argument("--may-reject", action="store_true", help="the same as --waive rejections")
    parser.add_argument(
        "--limit-s", type=arguments.seconds, metavar="S", help="time limit of a batch of calls (default: 1)"
    )
    arguments.add_output(parser)
    arguments.add_epilog(
        parser,
        examples=[
            "kcontroller plugins check offline --brokers 1001-1003,1007",
            "kcontroller plugins check same-rack --scenarios --rack-names east,west",
            "kcontroller plugins check rack-aware --balanced --waive spread",
        ],
        statuses="0 no rule is broken, 1 a rule is broken, 2 invalid name or option, 4 the plugin returned no result,\n"
        "or a scenario gave no verdict, 6 a scenario could not run",
    )


def run(args: argparse.Namespace) -> int:
    if args.scenarios and args.owns_process:
        _preload()
    _check_rack_mode(args.racks)
    plugins = load_plugins(args.plugin)
    choice = arguments.choice_with_options(args.name, args.option)
    args.name = choice["name"]
    kind = _kind(args, plugins)
    rules: SelectorRules | StrategyRules
    if kind == _SELECTOR:
        rules = SelectorRules.of(plugins.selectors.make(choice), args.reason, where="--reason")
        subject = f"leader selector {args.name} for {', '.join(rules.reasons)}"
    else:
        own_rule = has_own_rule(plugins.assignments.make(choice))
        rack_aware = {"spread": True, "any": False}.get(args.racks)
        rules = StrategyRules(rack_aware, args.balanced, args.may_reject, own_rule=own_rule)
        subject = f"assignment strategy {args.name}"
    waived = checked_waivers(_split(args.waive), rules, where="--waive")
    rules = replace(rules, waived=waived, strict_policies=args.strict_policies)
    names, cluster = _read_cluster(args, kind)
    if args.scenarios:
        names += matching_topics(choice)
    recipe = Recipe.registered(args.plugin, kind == _SELECTOR, choice)
    limit_s = args.limit_s or LIMIT_S
    if kind == _SELECTOR:
        contract = partial(check, recipe, rules, limit_s, names)
    else:
        contract = partial(check_with_series, recipe, rules, limit_s, names, cluster)
    heading = {"name": args.name, "kind": kind}
    if args.scenarios:
        verdict = PluginVerdict.reach(args, plugins, choice, rules, contract, names)
        if args.json:
            print_json(heading | _document(verdict.report) | verdict.document())
        else:
            print("\n".join(map(printable, verdict.lines(subject))))
        return exit_code(verdict.outcome)
    report = contract()
    if args.json:
        print_json(heading | _document(report))
    else:
        print("\n".join(map(printable, _lines(subject, report))))
    return ExitCode.VIOLATED if report.violations else ExitCode.UNKNOWN if report.checked_nothing else ExitCode.OK


def _preload() -> None:
    """Imports what the scenarios need. Users' plugins load later, so that their files are still flushed at exit."""
    with long_lived():
        from pytest_kcontroller.cli.catalogues import plugin_verdict  # noqa: F401


def _check_rack_mode(mode: str) -> None:
    if mode not in _RACK_MODES:
        hint = f"use {', '.join(_RACK_MODES)}; --broker-racks takes the brokers' racks, and --rack-names their names"
        raise UsageError(f"{mode!r} is not a mode", where="--racks", hint=hint)


def _split(texts: list[str]) -> list[str]:
    lists = [clean_pasted(text).rstrip().removesuffix(",") for text in texts]
    return [item.strip() for text in lists for item in text.split(",")]


def _read_cluster(args: argparse.Namespace, kind: str) -> tuple[Names, ExistingCluster | None]:
    """Returns the user's names, and the cluster for a strategy's series. Reads each file once, as it can be a pipe."""
    parsed = parse_racks(args.broker_racks, "--broker-racks")
    racks = parsed.by_broker
    names = _listed_names(args) + Names(racks=Pool.of(racks.values()))
    if what := lookalike_racks.describe_lookalikes(names.racks.all):
        raise UsageError(what, where="--rack-names and --broker-racks", hint=lookalike_racks.HINT)
    if args.layout is None:
        if racks:
            raise UsageError("needs --layout", where="--broker-racks", hint="add it, or use --rack-names")
        return names, None
    layout = read_layout(args.layout)
    names += Names(Pool.of(layout.brokers), topics=Pool.of(layout.topics))
    if kind == _SELECTOR:
        return names, None
    live = live_brokers(args.layout, layout, parsed)
    return names, ExistingCluster(_layout_racks(names, racks, live), layout.topics)


def _listed_names(args: argparse.Namespace) -> Names:
    ids: list[int | str] = []
    for text in _split(args.brokers):
        is_id = text.isdecimal() and len(text) < 20
        ids += parse_brokers(text) if "-" in text[1:] else [int(text) if is_id else text]
    flags = {"broker_ids": "--brokers", "rack_names": "--rack-names"}
    return Names.given(ids, _split(args.rack_names), None, flags.__getitem__)


def _layout_racks(names: Names, racks: dict[int, str], live: LiveBrokers) -> dict[int, str | None]:
    """Returns the rack of each broker of --layout and --brokers. Raises UsageError."""
    brokers = names.brokers.all
    if not racks:
        racks = dict(zip(brokers, cycle(names.racks.all), strict=False))
        assumed = "take those of --rack-names in turn" if racks else "have none"
        print_note(f"a layout file has no racks, so its brokers {assumed}; give the real ones with --broker-racks")
    elif missing := [broker for broker in brokers if broker not in racks]:
        what = f"brokers without a rack: {missing}{live.remark(missing)}"
        raise UsageError(what, where="--broker-racks", hint="give each broker a rack")
    elif empty := sorted(racks.keys() - brokers):
        print_note(f"the series omits brokers {empty}, which have no replica in the layout; add them with --brokers")
    return {broker: racks.get(broker) for broker in brokers}


def _kind(args: argparse.Namespace, plugins: Plugins) -> str:
    """Returns the kind of plugin that NAME refers to. Raises UsageError, also for an option of the other kind."""
    names = {_SELECTOR: plugins.selectors.names, _STRATEGY: plugins.assignments.names}
    names = {args.kind: names[args.kind]} if args.kind else names
    kinds = [kind for kind in names if args.name in names[kind]]
    if not kinds:
        other = plugins.assignments if args.kind == _SELECTOR else plugins.selectors
        if args.name in other.names:
            raise UsageError(wrong_kind_error(args.name, other.kind).what, where="--kind", hint="omit the option")
        hint = nearest(args.name, [name for kind in names for name in names[kind]])
        hint += "\n  -> load a plugin with --plugin MODULE, or install one that has an entry point: pip install -e ."
        raise UsageError(f"unknown {' or '.join(names)} {args.name!r}", hint=hint)
    if len(kinds) > 1:
        raise UsageError(f"{args.name!r} is both a selector and a strategy", hint="choose one with --kind")
    strategy_options = {
        "--racks": args.racks != "auto",
        "--balanced": args.balanced,
        "--may-reject": args.may_reject,
        "--broker-racks": args.broker_racks,
    }
    for option, given in (strategy_options if kinds == [_SELECTOR] else {"--reason": args.reason}).items():
        if given:
            hint = "name the racks with --rack-names" if option == "--broker-racks" else "omit the option"
            raise UsageError(f"{option} does not apply to the {kinds[0]} {args.name!r}", hint=hint)
    return kinds[0]


def _lines(subject: str, report: Report) -> list[str]:
    rules = report.rules.descriptions
    lines = [f"{subject}:", *(f"  {rule:<21}  {report.status(rule)}" for rule in rules), "", *report.name_lines()]
    broken = report.rules_with(Verdict.FAILED)
    for rule in (*broken, *report.noted):
        lines += ["", *report.explain(rule).splitlines()]
    if tables := series_lines(report):
        lines += ["", *tables]
    lines += [f"note: {note}" for note in report.notes]
    if report.checked_nothing:
        return [*lines, "", *report.explain_nothing("--brokers, --rack-names or --layout").splitlines()]
    return [*lines, "", report.total()]


def _violation_document(violation: Violation) -> dict[str, str]:
    return {"rule": violation.rule, "problem": violation.problem, "call": violation.call, "result": violation.result}


def _document(report: Report) -> dict[str, Any]:
    rules = [
        {
            "name": rule,
            "policy": rule in report.rules.policies,
            "verdict": report.verdict(rule).lower(),
            "inputs": report.evaluated.get(rule, 0),
            "violation": _violation_document(report.violations[rule]) if rule in report.violations else None,
        }
        for rule in report.rules.descriptions
    ]
    return {
        "passed": not report.violations and not report.checked_nothing,
        "inputs": report.inputs,
        "rules": rules,
        "noted": [_violation_document(violation) for violation in report.noted.values()],
        "waived": report.rules_with(Verdict.WAIVED),
        "names": report.used,
        "unused_names": report.unused,
        "series": asdict(report.series) if report.series else None,
        "layout_series": asdict(report.layout_series) if report.layout_series else None,
        "notes": list(report.notes),
    }
