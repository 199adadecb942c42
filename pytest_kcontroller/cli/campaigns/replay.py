"""`kcontroller replay RUN|FILE`: runs a schedule again and compares the result with the original."""

import argparse
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

from kcontroller_chaos import backends
from pytest_kcontroller.cli import arguments, server_options
from pytest_kcontroller.cli.output.json_output import run_documented
from pytest_kcontroller.cli.unused_plugins import note_unused_in_runs
from pytest_kcontroller.errors import UsageError
lazy from kcontroller_chaos.campaign.sequences import LazySequence
lazy from kcontroller_chaos.history.rundir import probe_path
lazy from kcontroller_chaos.search import RunSpec, StoredRun
lazy from pytest_kcontroller.cli.campaigns.batch import Batch
lazy from pytest_kcontroller.utils import paths

HELP = "run the schedule of a stored run again, and compare the verdict"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add(
        "what",
        type=Path,
        metavar="RUN|FILE",
        help="a run directory (one with a run.json), a campaign file or builtin:NAME",
    )
    add("--seed", type=int, metavar="N", help="with a campaign file: the seed to run (default: its first seed)")
    text = f"with a campaign file: the backend (default: {backends.DEFAULT}, or the one that the file needs)"
    arguments.add_backend(parser, text)
    server_options.add_arguments(parser)
    parser.set_defaults(zookeeper=None)  # a run directory rejects any value
    arguments.add_plugin_choices(parser)
    add("--times", type=int, default=1, metavar="N", help="number of replays (default: %(default)s)")
    add("-v", "--verbose", action="store_true", help="show how much each replay checked")
    arguments.add_output(parser)
    arguments.add_epilog(
        parser,
        examples=[
            "kcontroller replay builtin:smoke --seed 3 --backend sim  # creates a run directory",
            "kcontroller replay runs/smoke/*-seed-3 --out replays",
            "kcontroller replay runs/smoke/*-seed-3 --out replays --times 3",
        ],
        statuses="0 every replay held, 1 violated, 2 missing or invalid run or file, 4 unknown, 6 environment,\n130 Ctrl-C",
    )


def run(args: argparse.Namespace) -> int:
    arguments.check_minimums(args, times=1)
    arguments.check_seed(args.seed, "--seed")
    stored = None
    if probe_path(args.what, paths.is_dir):
        options = {"seed": "seed", "backend": "backend", "kafka-release": "Kafka release", "plugin": "plugins"}
        options |= {"selector": "selectors", "assignment": "assignment strategy"}
        options |= {"zookeeper": "ZooKeeper", "zookeeper-image": "ZooKeeper image", "controllers": "controllers"}
        for option, recorded in options.items():
            if getattr(args, option.replace("-", "_")) not in (None, []):
                hint = "remove the option, or pass a campaign file"
                raise UsageError(f"a run directory records its own {recorded}", where=f"--{option}", hint=hint)
        stored = StoredRun.load(args.what, out=args.out)
        for warning in stored.warnings:
            print(warning, file=sys.stderr)
        if stored.verdicts is None:
            print(f"{args.what}: no verdicts.json, so the replay is not compared with the original", file=sys.stderr)
        spec = stored.spec
        spec.check(str(args.what / "run.json"))
    else:
        chosen = arguments.chosen_backend(args)
        choices = arguments.plugin_choices(args)
        choices |= {"backend": chosen or backends.IMPLIED, "kafka_release": args.kafka_release}
        spec = RunSpec.from_file(args.what, seed=args.seed, out=args.out, controllers=args.controllers, **choices)
        backend = chosen or backends.first_supporting(spec.load_campaign()).name
        image = server_options.zookeeper_image(args, backend)
        spec = replace(spec, backend=backend, zookeeper_image=image)
        spec.check()
        note_unused_in_runs([spec], judges_usage=False)
    batch = Batch(LazySequence(range(min(args.times, sys.maxsize)), lambda _: spec), verbose=args.verbose)

    def work() -> int:
        status = batch.execute()
        for line in stored.comparison_lines(batch.runs) if stored else ():
            print(line)
        return status

    def document() -> dict[str, Any]:
        if stored is None or stored.verdict is None:
            return {**batch.document(), "original": None, "came_back": None, "differences": []}
        differences = ({"directory": str(run.directory), "text": stored.first_difference(run)} for run in batch.runs)
        return {
            **batch.document(),
            "original": {"verdict": stored.verdict, "violated": stored.violated},
            "came_back": sum(map(stored.reproduced_by, batch.runs)),
            "differences": [difference for difference in differences if difference["text"]],
        }

    return run_documented("replay", args.json, work, document)
