"""`kcontroller rebalance LAYOUT`: writes a reassignment plan for an existing cluster. It connects to nothing."""

import argparse
import os
import sys
import traceback
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext, redirect_stdout
from dataclasses import asdict

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.json_output import print_json, tolerant_stdout
from pytest_kcontroller.cli.output.new_files import write_new
from pytest_kcontroller.errors import ExitCode, UsageError
from pytest_kcontroller.utils.text import printable
lazy from pytest_kcontroller.cli.output.screen import Screen, duration
lazy from pytest_kcontroller.cli.placement.cluster_input import ClusterInput, read_cluster
lazy from pytest_kcontroller.cli.placement.next_commands import DEFAULT_PLAN, check_no_log, next_commands
lazy from pytest_kcontroller.cli.placement.summary import plan_text, proposal_lines, summary_lines
lazy from pytest_kcontroller.model.election import ElectionReason
lazy from pytest_kcontroller.model.selection import ALL_REASONS
lazy from pytest_kcontroller.planner import selector_plan, strategy_plan
lazy from pytest_kcontroller.planner.execution import Execution
lazy from pytest_kcontroller.planner.figures import figures_of, plan_of
lazy from pytest_kcontroller.planner.layout_elections import SelectorFailedError
lazy from pytest_kcontroller.planner.own_rule import PlanVerdict
lazy from pytest_kcontroller.planner.progress import Progress
lazy from pytest_kcontroller.planner.proposal import PlanInput, Proposal
lazy from pytest_kcontroller.plugin.manager import Choice, load_plugins
lazy from pytest_kcontroller.plugin.rebalancing import StrategyFailedError
lazy from pytest_kcontroller.runtime.garbage import long_lived
lazy from pytest_kcontroller.runtime.scale import scale_timeout
lazy from pytest_kcontroller.runtime.system_clock import monotonic_ns

HELP = "write a reassignment plan from a strategy or a selector, without a cluster"
LIMIT_S = 10.0
QUIET_S = 2.0
"""A shorter plan shows no progress."""
OUT_HINT = "choose a new name with -o; a plan that was executed keeps its name for --verify and its log"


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
    parser.add_argument("--racks", action="append", default=[], metavar="RACKS", help=text)
    text = "output of kafka-log-dirs --describe, for the partition sizes and the brokers' load; may be repeated"
    parser.add_argument("--log-dirs", action="append", type=arguments.nonempty_path, metavar="FILE", help=text)
    text = "new file for the plan (default: stdout, with the summary on stderr)"
    parser.add_argument("-o", "--out", type=arguments.nonempty_path, metavar="FILE", help=text)
    arguments.add_plugin(parser)
    parser.add_argument("--seed", type=int, default=0, metavar="N", help="seed of a random strategy (default: 0)")
    text = "timeout of each call of a strategy, or of 1,000 calls of a selector (default: %(default)g)"
    parser.add_argument("--limit-s", type=arguments.seconds, default=LIMIT_S, metavar="S", help=text)
    text = "apply the plugin's own rule to the finished layout and Kafka's elections, as by default, or only to its choices"
    parser.add_argument("--strict-layout", action=argparse.BooleanOptionalAction, default=True, help=text)
    parser.add_argument("--strict", action="store_true", help=argparse.SUPPRESS)  # only for its error
    arguments.add_json(parser)
    arguments.add_epilog(
        parser,
        examples=[
            """echo '{"partitions": [{"topic": "t", "partition": 0, "replicas": [1, 3]}]}' > layout.json""",
            "kcontroller rebalance layout.json --assignment fewest-moves --brokers 1,2 --racks 1=a,2=b -o plan.json",
            "kcontroller rebalance layout.json --selector same-rack --racks 1=a,3=b -o order.json",
        ],
        statuses="0 a plan was written, 1 the plugin failed, rejected a topic, broke its own rule or gave up a rack,\n"
        "2 invalid option, or invalid or doubtful export, 4 the plugin's own rule gave no verdict",
    )


def run(args: argparse.Namespace) -> int:
    if args.owns_process:
        _preload()
    _check_options(args)
    cluster = read_cluster(args)
    try:
        with redirect_stdout(sys.stderr):  # a plugin's output must not become part of the plan
            proposal = _propose(args, cluster)
    except (StrategyFailedError, SelectorFailedError) as error:
        with tolerant_stdout():
            _report_failure(args, error)
        return ExitCode.VIOLATED

    verdict = proposal.verdict
    if verdict is not None and verdict.status != ExitCode.OK:
        with tolerant_stdout():
            if args.selector is not None:  # they name the controller, on which the verdict can depend
                print("\n".join(proposal_lines(proposal, cluster)), file=sys.stderr)
            _report_refusal(args, verdict, proposal.hint, [*cluster.notes, *proposal.notes])
        return verdict.status
    _write_plan(args, cluster, proposal)
    return ExitCode.OK


def _preload() -> None:
    """Imports what a plan needs. Users' plugins load later, so that their files are still flushed at exit."""
    with long_lived():
        from pytest_kcontroller.cli.placement import cluster_input, summary  # noqa: F401
        from pytest_kcontroller.planner import selector_plan, strategy_plan  # noqa: F401


def _check_options(args: argparse.Namespace) -> None:
    if args.strict:
        hint = "remove it; if the rule asks for the best choice at the time, pass --no-strict-layout"
        raise UsageError("the plugin's own rule is always checked", where="--strict", hint=hint)
    if args.assignment is None and args.selector is None:
        raise UsageError("no plugin is chosen", hint="pass --assignment NAME, such as fewest-moves, or --selector NAME")
    if args.selector is not None:
        moving = {"--assignment": args.assignment, "--brokers": args.brokers, "--keep-replicas": args.keep_replicas}
        for flag, value in moving.items():
            if value:
                hint = (
                    "a selector's plan moves no replica; execute a strategy's plan first, and export the layout again"
                )
                raise UsageError(f"cannot be used with {flag}", where="--selector", hint=hint)
    arguments.check_seed(args.seed, "--seed")
    if args.out is not None and os.path.lexists(args.out):  # an executed plan is still needed for --verify
        raise UsageError("already exists", where=str(args.out), hint=OUT_HINT)
    if args.out is not None:
        check_no_log(args.out)


def _propose(args: argparse.Namespace, cluster: ClusterInput) -> Proposal:
    """Returns the chosen plugin's proposal. Raises UsageError, StrategyFailedError or SelectorFailedError."""
    given = PlanInput(
        layout=cluster.layout,
        racks={broker: cluster.racks.get(broker) for broker in cluster.brokers},
        known_racks=cluster.racks,
        live=cluster.live,
        choice=_choice(args),
        plugins=load_plugins(args.plugin),
        limit_s=scale_timeout(args.limit_s),
        strict_layout=args.strict_layout,
        controller=cluster.controller,
        progress=Progress(),
    )
    with _showing(given.progress):
        if args.selector is not None:
            return selector_plan.propose(given)
        return strategy_plan.propose(
            given, cluster.sizes, cluster.fixed_bytes, seed=args.seed, keeps=args.keep_replicas
        )


def _showing(progress: Progress) -> AbstractContextManager[None]:
    """Returns a block during which a terminal shows the progress."""
    started_ns = monotonic_ns()

    def describe() -> str:
        elapsed_s = (monotonic_ns() - started_ns) / 1e9
        return f"{progress.text} ({duration(elapsed_s)})"

    return Screen(sys.stderr).progress(describe, after_s=QUIET_S)


def _choice(args: argparse.Namespace) -> Choice:
    """Returns the name and the options of the chosen plugin. Raises UsageError."""
    if args.selector is None:
        return arguments.plugin_choice(args.assignment, "--assignment")
    reason, equals, name = args.selector.partition("=")
    if equals and reason in tuple(ElectionReason):
        hint = f"pass only {printable(name)}"
        raise UsageError("an order serves all election reasons", where="--selector", hint=hint)
    return arguments.plugin_choice(args.selector.removeprefix(f"{ALL_REASONS}="), "--selector")


def _write_plan(args: argparse.Namespace, cluster: ClusterInput, proposal: Proposal) -> None:
    """Writes the plan, and prints its summary. Raises UsageError if it is not safe to execute."""
    topics = cluster.layout.topics
    plan = plan_of(topics, proposal.placed)
    figures = figures_of(topics, proposal.placed, proposal.brokers, cluster.racks, cluster.sizes, cluster.fixed_bytes)
    execution = Execution(cluster.layout, proposal.placed, cluster.live, cluster.unreachable)
    execution.check()
    if figures["replicas_moved"] and not args.racks:
        hint = "pass the output of kafka-broker-api-versions, also for a cluster without racks"
        raise UsageError("is required for a plan that moves replicas", where="--racks", hint=hint)
    if plan["partitions"] and args.out is None and not args.json:
        check_no_log(DEFAULT_PLAN)

    notes = [*cluster.notes, *proposal.notes, *execution.notes()]
    notes += _notes_on_options(args, cluster, is_empty=not plan["partitions"])
    lines = [
        *summary_lines(proposal.name, figures, cluster.live),
        *proposal_lines(proposal, cluster),
        *(printable(f"note: {note}") for note in notes),
    ]
    if args.out is not None:
        write_new(args.out, plan_text(plan), OUT_HINT)
        lines.append(f"wrote {args.out}")
    if plan["partitions"]:
        lines += next_commands(args.out, execution, figures["drained"])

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


def _notes_on_options(args: argparse.Namespace, cluster: ClusterInput, *, is_empty: bool) -> Iterator[str]:
    if is_empty:
        yield "the plan is empty: there is nothing to execute"
    if args.selector is not None and not cluster.layout.states:
        yield (
            "the layout has no leaders; if a partition outside the plan is not led by its first replica, "
            "run a preferred election with --all-topic-partitions"
        )
    if not args.racks and args.selector is not None:
        yield "racks were not considered; if the brokers have racks, pass --racks"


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


def _report_refusal(args: argparse.Namespace, verdict: PlanVerdict, hint: str, notes: Sequence[str]) -> None:
    error = "\n".join(verdict.lines())
    error += "\n  -> correct the plugin or its options, or its method kcontroller_check"
    if hint:
        error += f"\n  -> {hint}"
    for note in notes:
        print(f"note: {note}", file=sys.stderr)
    print(f"no plan was written: {error}", file=sys.stderr)
    if args.json:
        results = {"error": error, "notes": notes, "plan": None, "own_rule": asdict(verdict)}
        print_json({**_header(verdict.status), **results})
