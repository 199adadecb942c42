"""`kcontroller rebalance LAYOUT`: writes a reassignment plan for an existing cluster. It connects to nothing."""

from __future__ import annotations

import argparse
import os
import sys
import traceback
from collections.abc import Mapping, Sequence
from contextlib import nullcontext, redirect_stdout
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.json_output import print_json, tolerant_stdout
from pytest_kcontroller.cli.output.new_files import write_new
from pytest_kcontroller.errors import ExitCode, UsageError

if TYPE_CHECKING:
    from kcontroller_chaos.campaign.layout import Layout
    from pytest_kcontroller.cli.placement.own_rule import PlanVerdict
    from pytest_kcontroller.plugin.rebalancing import Sizes, Topics

HELP = "write a reassignment plan that drains or adds brokers, without a cluster"
LIMIT_S = 10.0
OUT_HINT = "delete it, or choose another file with -o"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    text = "output of kafka-topics --describe, or reassignment JSON with all partitions"
    parser.add_argument("layout", type=arguments.nonempty_path, metavar="LAYOUT", help=text)
    text = "assignment strategy, such as fewest-moves, with options as NAME:KEY=VALUE,..."
    parser.add_argument("--assignment", required=True, metavar="NAME", help=text)
    text = "brokers of the new placement, such as 1,2,5-8; all others are drained (default: those with replicas)"
    parser.add_argument("--brokers", action="append", metavar="IDS", help=text)
    text = (
        "racks, such as 1=a,2=b, or a file with such pairs or the output of kafka-broker-api-versions; may be repeated"
    )
    parser.add_argument("--racks", action="append", default=[], metavar="RACKS", help=text)
    text = "output of kafka-log-dirs --describe, for the partition sizes and the brokers' load; may be repeated"
    parser.add_argument("--log-dirs", action="append", type=arguments.nonempty_path, metavar="FILE", help=text)
    text = "new file for the plan (default: stdout, with the summary on stderr)"
    parser.add_argument("-o", "--out", type=arguments.nonempty_path, metavar="FILE", help=text)
    arguments.add_plugin(parser)
    parser.add_argument("--seed", type=int, default=0, metavar="N", help="seed of a random strategy (default: 0)")
    text = "timeout of each call of the strategy (default: %(default)g)"
    parser.add_argument("--limit-s", type=arguments.seconds, default=LIMIT_S, metavar="S", help=text)
    text = "write no plan if the strategy's own rule, kcontroller_check, is broken or gives no verdict"
    parser.add_argument("--strict", action="store_true", help=text)
    arguments.add_json(parser)
    arguments.add_epilog(
        parser,
        examples=[
            """echo '{"partitions": [{"topic": "t", "partition": 0, "replicas": [1, 3]}]}' > layout.json""",
            "kcontroller rebalance layout.json --assignment fewest-moves --brokers 1,2 --racks 1=a,2=b -o plan.json",
        ],
        statuses="0 a plan was written, 1 the strategy failed or rejected a topic, 2 invalid option or file;\n"
        "with --strict also: 1 the plan breaks the strategy's own rule, 4 that rule gave no verdict",
    )


def run(args: argparse.Namespace) -> int:
    from kcontroller_chaos.campaign.layout import read_layout
    from pytest_kcontroller.cli.placement.brokers import combine_brokers, parse_racks
    from pytest_kcontroller.cli.placement.summary import figures_of, plan_of, plan_text, summary_lines
    from pytest_kcontroller.plugin.rebalancing import StrategyFailedError

    arguments.check_seed(args.seed, "--seed")
    if args.out is not None and os.path.lexists(args.out):  # an executed plan is still needed for --verify
        raise UsageError("already exists", where=str(args.out), hint=OUT_HINT)
    layout = read_layout(args.layout)
    used = sorted({broker for partitions in layout.topics.values() for replicas in partitions for broker in replicas})
    brokers = used if args.brokers is None else combine_brokers(args.brokers)
    _check_enough(layout.topics, brokers)
    racks = parse_racks(args.racks)
    notes = layout.plan_notes
    # A file lists the whole cluster, which may include brokers that an earlier plan has drained.
    from_files = args.brokers is not None and all(map(os.path.exists, args.racks))
    notes += _check_racks(racks, brokers, layout.brokers, allow_unused=from_files)
    sizes, fixed_bytes, size_notes = (
        _read_sizes(args.log_dirs, layout.topics, brokers) if args.log_dirs else ({}, {}, [])
    )
    notes += size_notes
    try:
        with redirect_stdout(sys.stderr):  # a plugin's output must not become part of the plan
            name, placed, allowed, verdict, strategy_notes = _place(
                args, layout, {broker: racks.get(broker) for broker in brokers}, sizes, fixed_bytes
            )
    except StrategyFailedError as error:
        with tolerant_stdout():
            _report_failure(args, error, error.details)
        return ExitCode.VIOLATED
    notes += strategy_notes
    if args.strict and verdict is not None and verdict.strict_status != ExitCode.OK:
        with tolerant_stdout():
            _report_refusal(args, verdict, notes)
        return verdict.strict_status
    plan = plan_of(layout.topics, placed)
    figures = figures_of(layout.topics, placed, allowed, racks, sizes, fixed_bytes)
    if not plan["partitions"]:
        notes.append("the plan is empty: there is nothing to execute")
    elif not racks:
        notes.append("racks were not considered; if the brokers have racks, pass --racks")
    if args.out is not None:
        write_new(args.out, plan_text(plan), OUT_HINT)
    lines = [*summary_lines(name, figures), *(f"note: {note}" for note in notes)]
    findings = [] if verdict is None else verdict.lines()
    with nullcontext() if args.out is None else tolerant_stdout():  # without --out, stdout has the only copy
        if args.json:
            own_rule = None if verdict is None else asdict(verdict)
            results = {"notes": notes, "plan": plan, "own_rule": own_rule}
            print_json({**_header(ExitCode.OK), "assignment": name, **figures, **results})
        elif args.out is None:
            print(plan_text(plan), end="", flush=True)
            print("\n".join([*lines, *findings]), file=sys.stderr)
        else:
            print("\n".join([*lines, f"wrote {args.out}", *findings]))
    return ExitCode.OK


def _place(
    args: argparse.Namespace,
    layout: Layout,
    racks: Mapping[int, str | None],
    sizes: Sizes,
    fixed_bytes: Mapping[int, int],
) -> tuple[str, Topics, list[int], PlanVerdict | None, list[str]]:
    """Returns the strategy's name, its placement, the brokers that it allowed, its own rule's verdict, and notes."""
    from pytest_kcontroller.cli.placement.own_rule import judge_plan
    from pytest_kcontroller.model.config_input import needs_config
    from pytest_kcontroller.plugin.manager import load_plugins
    from pytest_kcontroller.plugin.rebalancing import rebalance
    from pytest_kcontroller.runtime.own_rule import METHOD, has_own_rule
    from pytest_kcontroller.runtime.rng import NamedRng
    from pytest_kcontroller.runtime.scale import scale_timeout

    choice = arguments.plugin_choice(args.assignment, "--assignment")
    create = partial(load_plugins(args.plugin).assignments.make, choice, where="--assignment")
    strategy = create()
    draw = NamedRng(args.seed).stream("assignment").randrange
    limit_s = scale_timeout(args.limit_s)
    allowed: set[int] = set()
    place = partial(
        rebalance,
        topics=layout.topics,
        racks=racks,
        sizes=sizes,
        draw=draw,
        fixed_bytes=fixed_bytes,
        configs=layout.configs,
    )
    placed = place(strategy, limit_s=limit_s, on_allowed=allowed.update)
    verdict = judge_plan(strategy, create, placed, place, strict=args.strict) if has_own_rule(strategy) else None
    notes = []
    if args.strict and verdict is None:
        notes.append(f"--strict checked nothing, because the strategy has no method {METHOD}")
    missing = [topic for topic in layout.topics if topic not in layout.configs]
    if missing and needs_config(strategy):
        notes.append(
            f"the strategy got an empty `config` for {len(missing)} of {len(layout.topics)} topics, such as "
            f"{missing[0]!r}; only the output of kafka-topics --describe has configs"
        )
    brokers = [broker for broker in racks if broker in allowed] or list(racks)  # `assign_all` excludes none
    return strategy.name, placed, brokers, verdict, notes


def _header(status: int) -> dict[str, object]:
    return {"schema": 1, "command": "rebalance", "status": int(status)}


def _report_failure(args: argparse.Namespace, error: Exception, details: Sequence[str]) -> None:
    from pytest_kcontroller.runtime.plugin_guard import CallTimeoutError

    if os.environ.get("KCONTROLLER_DEBUG") == "1":
        traceback.print_exception(error)
    hint = (
        "\n  -> if the strategy is only slow, raise --limit-s" if isinstance(error.__cause__, CallTimeoutError) else ""
    )
    print(f"{args.assignment} failed, so no plan was written: {error}{hint}", file=sys.stderr)
    for line in details:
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
        hint = "give a rack to every broker that is not drained"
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
