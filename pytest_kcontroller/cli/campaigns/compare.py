"""`kcontroller compare FILE --a KEY=VALUE --b KEY=VALUE`: runs two variants on the same seeds and compares them."""

import argparse
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

from kcontroller_chaos import backends
from pytest_kcontroller.cli import arguments, server_options
from pytest_kcontroller.cli.campaigns import executors
from pytest_kcontroller.cli.output.failures import OUTPUT_ERRORS, print_error, print_note
from pytest_kcontroller.cli.output.json_output import run_documented
from pytest_kcontroller.cli.output.screen import Screen
from pytest_kcontroller.cli.output.text import columns
from pytest_kcontroller.cli.unused_plugins import note_unused_in_runs
from pytest_kcontroller.errors import ExitCode, UsageError
from pytest_kcontroller.utils.text import printable, printable_lines
lazy from kcontroller_chaos.campaign.kafka_keys import asks_for_kafka
lazy from kcontroller_chaos.campaign.seeds import parse_seeds
lazy from kcontroller_chaos.comparison import storage, wording
lazy from kcontroller_chaos.evaluation.usage import Usage
lazy from kcontroller_chaos.runner.run import cluster_settings
lazy from kcontroller_chaos.search import Comparison, RunSpec, RunSummary, compare, describe
lazy from kcontroller_chaos.search.compared_variants import RELEASE_KEY, variant_spec
lazy from pytest_kcontroller.cli.campaigns.usage import judge_usage
lazy from pytest_kcontroller.cluster.base import ClusterSettings
lazy from pytest_kcontroller.model.election import ElectionReason
lazy from pytest_kcontroller.plugin.manager import selector_name
lazy from pytest_kcontroller.runtime.platforms import usable_cpus

HELP = "compare two selectors, strategies, settings or Kafka releases on the same schedules"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("file", type=Path, metavar="FILE", help="a campaign file (TOML) or builtin:NAME")
    for name in "ab":
        keys = "session_timeout_ms, selectors.REASON, assignment, config.NAME, plan, layout or kafka_release"
        keys += ", or with [system], env.NAME or system.KEY"
        text = f"a setting of variant {name.upper()}: {keys}; may be repeated"
        add(f"--{name}", action="append", default=[], metavar="KEY=VALUE", help=text)
    add("--seeds", default="1..50", metavar="A..B", help="seeds to run in both variants (default: %(default)s)")
    text = "how to run the cluster (default: sim; process with [system], kafka if the file or a variant needs it)"
    arguments.add_backend(parser, text)
    server_options.add_arguments(parser)
    add("--jobs", type=int, metavar="N", help="number of parallel simulated runs (default: all cores)")
    executors.add_arguments(parser)
    text = "write comparison.json to this directory, for `kcontroller report`; an earlier one is replaced"
    add("-o", "--out", type=arguments.nonempty_path, metavar="DIR", help=text)
    add("--keep", action="store_true", help="write a directory for each simulated run too, in DIR or in runs")
    arguments.add_json(parser)
    arguments.add_overrides(parser)
    arguments.add_epilog(
        parser,
        examples=[
            "kcontroller compare builtin:smoke --b selectors.all=least-loaded",
            "kcontroller compare builtin:smoke --b config.controlled.shutdown.enable=false --seeds 1..20 --out compared",
        ],
        statuses="0 compared, whichever variant is better; 1 a run violated an invariant, 2 invalid file or option,\n"
        "4 a run could not be evaluated or too little was tested, 6 environment error, 130 Ctrl-C",
    )


def run(args: argparse.Namespace) -> int:
    a, b = _settings(args.a, "--a"), _settings(args.b, "--b")
    if not a and not b:
        raise UsageError("there is nothing to compare", hint="set a variant, as in --b selectors.all=least-loaded")
    try:
        seeds = parse_seeds(args.seeds)
    except ValueError as error:
        raise UsageError(str(error), where="--seeds") from None
    options: dict[str, Any] = arguments.overrides(args) | {"out": args.out or Path("runs")}
    options["controllers"] = args.controllers
    chosen = arguments.chosen_backend(args)
    simulated = backends.simulated()
    spec = RunSpec.from_file(args.file, backend=chosen or simulated.name, kafka_release=args.kafka_release, **options)
    campaign = spec.load_campaign()
    needs_kafka = campaign.has_controllers or simulated.unsupported_setting(campaign) is not None
    if chosen is None and campaign.program is not None:
        spec = replace(spec, backend=backends.DEFAULT)
    elif chosen is None and (RELEASE_KEY in a | b or needs_kafka or asks_for_kafka(spec.campaign)):
        spec = replace(spec, backend=backends.with_releases().name)
    spec = replace(spec, zookeeper_image=server_options.zookeeper_image(args, spec.backend))
    executors.check(args, spec.backend)
    jobs = _jobs(args, spec)
    _note_unused(spec, a, b)
    keep = args.keep or args.executor == executors.SPARK
    if args.out:
        storage.prepare_directory(args.out)
    screen = Screen(sys.stdout)
    finished = 0
    document: dict[str, Any] = {"comparison": None}
    violation: RunSummary | None = None
    usage = Usage()

    def count(run: RunSummary) -> None:
        nonlocal finished, violation
        finished += 1
        usage.add(run.uses)
        if violation is None and run.exit_code == ExitCode.VIOLATED:
            violation = run

    def work() -> int:
        progress = screen.progress(lambda: f"{spec.campaign_name}: {finished} of {2 * len(seeds)} runs", in_logs=True)
        try:
            with executors.chosen(args, screen, local_jobs=jobs, pack=not args.keep) as executor, progress:
                comparison = compare(spec, a, b, seeds, keep=keep, executor=executor, on_run=count)
        except OUTPUT_ERRORS as error:
            if violation is None:
                raise
            screen.print(describe.summary_line(violation), describe.detail_lines(violation))
            print_error(error)
            return ExitCode.VIOLATED
        document["comparison"] = storage.to_document(comparison)
        _print(comparison, screen)
        status = comparison.runs_exit_code or judge_usage(usage, "compare", screen)
        if args.out:
            _save(comparison, args.out, screen)
        return status

    return run_documented("compare", args.json, work, lambda: document)


def _note_unused(spec: RunSpec, a: dict[str, Any], b: dict[str, Any]) -> None:
    """Prints a note on unused plugins, and on variants that are the same. Raises UsageError for an invalid variant."""
    spec.check()
    campaign = spec.load_campaign()
    variants = [variant_spec(spec, campaign, a, "variant A"), variant_spec(spec, campaign, b, "variant B")]
    note_unused_in_runs(variants)
    if campaign.alternatives or not {"plan", "layout"}.isdisjoint(a | b):
        return
    first, second = (_with_defaults(cluster_settings(variant.load_campaign(), variant)) for variant in variants)
    if first == second:
        print_note(
            "variants A and B have the same settings; a key that a variant does not set keeps the campaign's value"
        )


def _with_defaults(settings: ClusterSettings) -> ClusterSettings:
    defaults = {reason.value: selector_name({}, reason) for reason in ElectionReason}
    return replace(settings, selectors={**defaults, **settings.selectors}, assignment=settings.strategy)


def _save(comparison: Comparison, directory: Path, screen: Screen) -> None:
    """Writes comparison.json. Raises OSError only if there is no failing verdict that it would replace."""
    try:
        storage.write_comparison(comparison, directory)
    except OSError as error:
        if comparison.exit_code == ExitCode.OK:
            raise
        print_error(error)
    else:
        screen.print(f"comparison: {directory / storage.FILE}")


def _settings(pairs: list[str], option: str) -> dict[str, Any]:
    settings: dict[str, Any] = {}
    for pair in pairs:
        key, value = arguments.key_value(pair, option, hint="for example selectors.all=least-loaded")
        if key in settings:
            raise UsageError(f"{key} is set twice", where=option, hint="give each key once for each variant")
        settings[key] = arguments.setting_value(key, value, option)
    return settings


def _jobs(args: argparse.Namespace, spec: RunSpec) -> int:
    arguments.check_minimums(args, jobs=1)
    if spec.simulated:
        return int(args.jobs or usable_cpus())
    if args.jobs not in (None, 1):
        raise UsageError("parallel real clusters would distort each other's times", where="--jobs", hint="remove it")
    return 1


def _print(comparison: Comparison, screen: Screen) -> None:
    for line in (*wording.variant_lines(comparison), f"{comparison.campaign}: {wording.pairs_line(comparison)}"):
        screen.print(printable_lines(line))
    if warning := wording.warning(comparison):
        screen.print(screen.coloured(warning, "violated" if comparison.unsafe else "unknown"))
    for line in wording.shortfalls(comparison):
        screen.print(f"  {printable(line)}")
    if comparison.figures:
        screen.print("\n".join(["", *columns([*wording.NARROW_COLUMNS, *wording.rows(comparison)]), ""]))
    for note in wording.notes(comparison):
        screen.print(printable_lines(note))
    for text, command in wording.exclusions(comparison):
        screen.print(printable_lines(text), [printable_lines(f"to reproduce: {command}")])
