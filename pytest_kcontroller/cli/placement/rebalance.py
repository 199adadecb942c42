"""`kcontroller rebalance LAYOUT`: writes a reassignment plan for an existing cluster. It connects to nothing."""

from __future__ import annotations

import argparse
import os
import sys
import traceback
from collections.abc import Mapping, Sequence
from contextlib import nullcontext, redirect_stdout
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.json_output import print_json, tolerant_stdout
from pytest_kcontroller.cli.output.new_files import write_new
from pytest_kcontroller.errors import ExitCode, UsageError

if TYPE_CHECKING:
    from kcontroller_chaos.campaign.layout import Layout
    from pytest_kcontroller.planner.layout_elections import SelectorFailedError
    from pytest_kcontroller.planner.own_rule import PlanVerdict
    from pytest_kcontroller.planner.proposal import Proposal
    from pytest_kcontroller.plugin.manager import Choice
    from pytest_kcontroller.plugin.rebalancing import Sizes, StrategyFailedError, Topics

HELP = "write a reassignment plan from a strategy or a selector, without a cluster"
LIMIT_S = 10.0
OUT_HINT = "delete it, or choose another file with -o"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    text = "output of kafka-topics --describe or kcat -L, or reassignment JSON with all partitions"
    parser.add_argument("layout", type=arguments.nonempty_path, metavar="LAYOUT", help=text)
    text = "assignment strategy, such as fewest-moves, with options as NAME:KEY=VALUE,..."
    parser.add_argument("--assignment", metavar="NAME", help=text)
    text = "leader selector, in place of --assignment: only reorder the replicas, so that Kafka elects its choices"
    parser.add_argument("--selector", metavar="NAME", help=text)
    text = "let a RankingStrategy keep every allowed replica in its position, and place only the rest"
    parser.add_argument("--keep-replicas", action="store_true", help=text)
    text = "brokers of the new placement, such as 1,2,5-8; all others are drained (default: those with replicas)"
    parser.add_argument("--brokers", action="append", metavar="IDS", help=text)
    text = (
        "racks, such as 1=a,2=b, or a file with such pairs or the output of kafka-broker-api-versions; may be repeated"
    )
    parser.add_argument("--racks", "--broker-racks", action="append", default=[], metavar="RACKS", help=text)
    text = "output of kafka-log-dirs --describe, for the partition sizes and the brokers' load; may be repeated"
    parser.add_argument("--log-dirs", action="append", type=arguments.nonempty_path, metavar="FILE", help=text)
    text = "new file for the plan (default: stdout, with the summary on stderr)"
    parser.add_argument("-o", "--out", type=arguments.nonempty_path, metavar="FILE", help=text)
    arguments.add_plugin(parser)
    parser.add_argument("--seed", type=int, default=0, metavar="N", help="seed of a random strategy (default: 0)")
    text = "timeout of each call of a strategy, or of 1,000 calls of a selector (default: %(default)g)"
    parser.add_argument("--limit-s", type=arguments.seconds, default=LIMIT_S, metavar="S", help=text)
    text = "write no plan if the plugin's own rule, kcontroller_check, is broken or gives no verdict"
    parser.add_argument("--strict", action="store_true", help=text)
    text = "like --strict, and a strategy's rule must hold in the finished layout even if today's layout breaks it"
    parser.add_argument("--strict-layout", action="store_true", help=text)
    arguments.add_json(parser)
    arguments.add_epilog(
        parser,
        examples=[
            """echo '{"partitions": [{"topic": "t", "partition": 0, "replicas": [1, 3]}]}' > layout.json""",
            "kcontroller rebalance layout.json --assignment fewest-moves --brokers 1,2 --racks 1=a,2=b -o plan.json",
            "kcontroller rebalance layout.json --selector same-rack --racks 1=a,3=b -o order.json",
        ],
        statuses="0 a plan was written, 1 the plugin failed or rejected a topic, 2 invalid option or file;\n"
        "with --strict also: 1 the plan breaks the plugin's own rule, 4 that rule gave no verdict",
    )


def run(args: argparse.Namespace) -> int:
    from kcontroller_chaos.campaign.layout import read_layout
    from pytest_kcontroller.cli.placement.summary import proposal_lines
    from pytest_kcontroller.planner.figures import figures_of
    from pytest_kcontroller.planner.layout_elections import SelectorFailedError
    from pytest_kcontroller.plugin.rebalancing import StrategyFailedError

    _check_options(args)
    args.strict = args.strict or args.strict_layout
    layout = read_layout(args.layout)
    brokers, racks, rack_notes = _read_brokers(args, layout)
    sizes, fixed_bytes, size_notes = (
        _read_sizes(args.log_dirs, layout.topics, brokers) if args.log_dirs else ({}, {}, [])
    )
    broker_racks = {broker: racks.get(broker) for broker in brokers}
    try:
        with redirect_stdout(sys.stderr):  # a plugin's output must not become part of the plan
            proposal = _propose(args, layout, broker_racks, sizes, fixed_bytes)
    except (StrategyFailedError, SelectorFailedError) as error:
        with tolerant_stdout():
            _report_failure(args, error)
        return ExitCode.VIOLATED

    notes = [*layout.plan_notes, *rack_notes, *size_notes, *proposal.notes]
    verdict = proposal.verdict
    if args.strict and verdict is not None and verdict.strict_status != ExitCode.OK:
        with tolerant_stdout():
            if args.selector is not None:  # they name the assumed controller, on which the verdict can depend
                print("\n".join(proposal_lines(proposal)), file=sys.stderr)
            _report_refusal(args, verdict, notes)
        return verdict.strict_status
    figures = figures_of(layout.topics, proposal.placed, proposal.brokers, racks, sizes, fixed_bytes)
    if not figures["partitions_changed"]:
        notes.append("the plan is empty: there is nothing to execute")
        if args.selector is not None:
            notes.append("if a partition's current leader is not its first replica, run a preferred election")
    if not racks and (figures["partitions_changed"] or args.selector is not None):
        notes.append("racks were not considered; if the brokers have racks, pass --racks")
    _write_plan(args, layout, proposal, figures, notes)
    return ExitCode.OK


def _check_options(args: argparse.Namespace) -> None:
    if args.assignment is None and args.selector is None:
        raise UsageError("no plugin is chosen", hint="pass --assignment NAME, such as fewest-moves, or --selector NAME")
    if args.selector is not None:
        moving = {"--assignment": args.assignment, "--brokers": args.brokers, "--keep-replicas": args.keep_replicas}
        for flag, value in moving.items():
            if value:
                hint = "a selector's plan moves no replica; move them first, with another plan"
                raise UsageError(f"cannot be used with {flag}", where="--selector", hint=hint)
    arguments.check_seed(args.seed, "--seed")
    if args.out is not None and os.path.lexists(args.out):  # an executed plan is still needed for --verify
        raise UsageError("already exists", where=str(args.out), hint=OUT_HINT)


def _read_brokers(args: argparse.Namespace, layout: Layout) -> tuple[list[int], dict[int, str], list[str]]:
    """Returns the brokers of the new placement, the racks, and notes on them. Raises UsageError."""
    from pytest_kcontroller.cli.placement.brokers import combine_brokers, parse_racks

    used = sorted({broker for partitions in layout.topics.values() for replicas in partitions for broker in replicas})
    brokers = used if args.brokers is None else combine_brokers(args.brokers)
    _check_enough(layout.topics, brokers)
    racks = parse_racks(args.racks)
    if args.selector is not None:  # a broker without a replica is still part of the cluster
        brokers = sorted({*used, *racks})
    # A file lists the whole cluster, which may include brokers that an earlier plan has drained.
    from_files = args.brokers is not None and all(map(os.path.exists, args.racks))
    return brokers, racks, _check_racks(racks, brokers, layout.brokers, allow_unused=from_files)


def _propose(
    args: argparse.Namespace,
    layout: Layout,
    racks: Mapping[int, str | None],
    sizes: Sizes,
    fixed_bytes: Mapping[int, int],
) -> Proposal:
    """Returns the chosen plugin's proposal. Raises UsageError, StrategyFailedError or SelectorFailedError."""
    from pytest_kcontroller.planner import selector_plan, strategy_plan
    from pytest_kcontroller.planner.proposal import PlanInput
    from pytest_kcontroller.plugin.manager import load_plugins
    from pytest_kcontroller.runtime.scale import scale_timeout

    given = PlanInput(
        layout=layout,
        racks=racks,
        choice=_choice(args),
        plugins=load_plugins(args.plugin),
        limit_s=scale_timeout(args.limit_s),
        strict=args.strict,
        strict_layout=args.strict_layout,
    )
    if args.selector is not None:
        return selector_plan.propose(given)
    return strategy_plan.propose(given, sizes, fixed_bytes, seed=args.seed, keeps=args.keep_replicas)


def _choice(args: argparse.Namespace) -> Choice:
    """Returns the name and the options of the chosen plugin. Raises UsageError."""
    from pytest_kcontroller.model.election import ElectionReason
    from pytest_kcontroller.model.selection import ALL_REASONS
    from pytest_kcontroller.model.text import printable

    if args.selector is None:
        return arguments.plugin_choice(args.assignment, "--assignment")
    reason, equals, name = args.selector.partition("=")
    if equals and reason in tuple(ElectionReason):
        hint = f"pass only {printable(name)}"
        raise UsageError("an order serves all election reasons", where="--selector", hint=hint)
    return arguments.plugin_choice(args.selector.removeprefix(f"{ALL_REASONS}="), "--selector")


def _write_plan(
    args: argparse.Namespace, layout: Layout, proposal: Proposal, figures: Mapping[str, Any], notes: Sequence[str]
) -> None:
    """Writes the plan, and prints its summary."""
    from pytest_kcontroller.cli.placement.next_commands import next_commands
    from pytest_kcontroller.cli.placement.summary import plan_text, proposal_lines, summary_lines
    from pytest_kcontroller.planner.figures import plan_of

    plan = plan_of(layout.topics, proposal.placed)
    lines = [*summary_lines(proposal.name, figures), *proposal_lines(proposal), *(f"note: {note}" for note in notes)]
    if args.out is not None:
        write_new(args.out, plan_text(plan), OUT_HINT)
        lines.append(f"wrote {args.out}")
    if plan["partitions"]:
        lines += next_commands(args.out, moves_data=figures["replicas_moved"] > 0)
    if proposal.verdict is not None:
        lines += proposal.verdict.lines()

    with nullcontext() if args.out is None else tolerant_stdout():  # without --out, stdout has the only copy
        if args.json:
            own_rule = None if proposal.verdict is None else asdict(proposal.verdict)
            results = {"notes": notes, "plan": plan, "own_rule": own_rule, **proposal.fields}
            print_json({**_header(ExitCode.OK), proposal.kind: proposal.name, **figures, **results})
        elif args.out is None:
            print(plan_text(plan), end="", flush=True)
            print("\n".join(lines), file=sys.stderr)
        else:
            print("\n".join(lines))


def _header(status: int) -> dict[str, object]:
    return {"schema": 1, "command": "rebalance", "status": int(status)}


def _report_failure(args: argparse.Namespace, error: StrategyFailedError | SelectorFailedError) -> None:
    if os.environ.get("KCONTROLLER_DEBUG") == "1":
        traceback.print_exception(error)
    kind = "strategy" if args.selector is None else "selector"
    hint = f"\n  -> if the {kind} is only slow, raise --limit-s" if error.timed_out else ""
    print(f"{args.selector or args.assignment} failed, so no plan was written: {error}{hint}", file=sys.stderr)
    for line in error.details:
        print(f"  {line}", file=sys.stderr)
    if args.json:
        print_json({**_header(ExitCode.VIOLATED), "error": str(error), "plan": None})


def _report_refusal(args: argparse.Namespace, verdict: PlanVerdict, notes: Sequence[str]) -> None:
    error = "\n".join(verdict.lines())
    for note in notes:
        print(f"note: {note}", file=sys.stderr)
    print(f"no plan was written: {error}", file=sys.stderr)
    if args.json:
        results = {"error": error, "notes": notes, "plan": None, "own_rule": asdict(verdict)}
        print_json({**_header(verdict.strict_status), **results})


def _check_enough(topics: Topics, brokers: Sequence[int]) -> None:
    for topic, partitions in topics.items():
        if (needed := max(map(len, partitions))) > len(brokers):
            what = f"too few brokers ({len(brokers)}): the topic {topic!r} has a partition with {needed} replicas"
            raise UsageError(what, where="--brokers", hint="list all brokers that remain, not those to drain")


def _check_racks(
    racks: Mapping[int, str], brokers: Sequence[int], in_layout: Sequence[int], *, allow_unused: bool
) -> list[str]:
    """Returns a note on brokers that have only a rack. Raises UsageError."""
    if (unknown := sorted(racks.keys() - {*brokers, *in_layout})) and not allow_unused:
        hint = "correct or remove it; to add a broker, list it in --brokers too"
        raise UsageError(f"unknown broker {unknown[0]}: it has no replica in the layout", where="--racks", hint=hint)
    if racks and (missing := [broker for broker in brokers if broker not in racks]):
        hint = "give a rack to every broker that has replicas after the plan"
        raise UsageError(f"brokers without a rack: {missing}", where="--racks", hint=hint)
    return [f"these brokers stay empty, because --brokers does not list them: {unknown}"] if unknown else []


def _read_sizes(
    paths: Sequence[Path], topics: Topics, brokers: Sequence[int]
) -> tuple[Sizes, dict[int, int], list[str]]:
    """Returns the sizes of the layout's partitions, each broker's bytes outside the layout, and notes on both."""
    from pytest_kcontroller.cli.placement.log_dirs import read_log_dirs

    found = read_log_dirs(paths)
    sizes = {
        topic: {number: size for number, size in sorted(found.sizes.get(topic, {}).items()) if number < len(partitions)}
        for topic, partitions in topics.items()
    }
    if not any(sizes.values()):
        hint = "describe the log directories of the same cluster"
        raise UsageError("has the size of no partition in the layout", where=", ".join(map(str, paths)), hint=hint)
    notes = [f"the log directory {name} of broker {broker} has failed" for broker, name in dict.fromkeys(found.failed)]
    unknown = [f"{topic}-{n}" for topic in topics for n in range(len(topics[topic])) if n not in sizes[topic]]
    if unknown:
        notes.append(f"partitions without a size count as 0 bytes: {len(unknown)}, such as {unknown[0]}")
    strays = [
        f"{topic}-{number} on broker {broker}"
        for broker, hosted in sorted(found.replicas.items())
        for topic, number in hosted
        if number in sizes.get(topic, ()) and broker not in topics[topic][number]
    ]
    if strays:
        notes.append(
            f"--log-dirs has replicas that the layout lacks: {len(strays)}, such as {strays[0]}; "
            "they count only for their partition's size, so check that both files are current"
        )
    absent = [f"{topic}-{n}" for topic, known in found.sizes.items() for n in known if n not in sizes.get(topic, ())]
    fixed_bytes: dict[int, int] = {}
    for broker, hosted in sorted(found.replicas.items()):
        if others := [size for (topic, number), size in hosted.items() if number not in sizes.get(topic, ())]:
            fixed_bytes[broker] = sum(others)
    if absent:
        notes.append(
            f"partitions outside the layout do not move, and count as fixed load: {len(absent)}, such as {absent[0]}"
        )
        used = {broker for partitions in topics.values() for replicas in partitions for broker in replicas}
        affected = {
            "are not in the new placement, but keep partitions outside the layout": fixed_bytes.keys() - brokers,
            "are not empty, because they hold partitions outside the layout": (fixed_bytes.keys() - used) & {*brokers},
            "count no fixed load, because --log-dirs does not list them": {*brokers} - found.replicas.keys(),
        }
        notes += [f"these brokers {text}: {sorted(ids)}" for text, ids in affected.items() if ids]
    return sizes, fixed_bytes, notes
