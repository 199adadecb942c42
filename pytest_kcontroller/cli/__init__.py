"""The `kcontroller` command: argument parsing, dispatch and error reporting.

Each subcommand is a module with `HELP`, `add_arguments(parser)` and `run(args)`, which returns the exit status.
`--help` imports all of them, so they import heavy dependencies inside `run`.
"""

import argparse
import importlib
import os
import signal
import sys
import threading
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, nullcontext, redirect_stderr, redirect_stdout
from types import ModuleType

from pytest_kcontroller import __version__
from pytest_kcontroller.cli import server_options
from pytest_kcontroller.cli.output.failures import exit_status_of, print_error, print_note
from pytest_kcontroller.cli.output.json_output import only_json, tolerant_stdout
from pytest_kcontroller.cli.output.streams import prepare_streams, tolerant, without_ci_commands
from pytest_kcontroller.cli.parser import Parser
from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.runtime.platforms import SIM_OPTION, TERMINATION_SIGNALS, require_posix
from pytest_kcontroller.runtime.process_exit import exit_despite_threads
from pytest_kcontroller.utils.variables import variable_notes
lazy from pytest_kcontroller.plugin.child_processes import other_copy_notes
lazy from pytest_kcontroller.utils.suggestions import nearest

__all__ = ["exit_status_of", "main"]

GROUPS = {
    "Your Kafka application": ("campaigns", "drill"),
    "Chaos campaigns": ("campaigns", "campaign report hunt replay shrink compare pack"),
    "Your own controller": ("campaigns", "conform"),
    "Setup": ("environment", "doctor up"),
    "Containers": ("container", "runner"),
    "Catalogues": ("catalogues", "faults invariants mutants selectors assignments"),
    "Plugin development": ("catalogues", "plugins run-selector"),
    "Reassignment plans": ("placement", "rebalance"),
    "Single nodes and cleanup": ("environment", "node gc"),
}
"""Section title in `--help` -> the subpackage and the commands in it."""

COMMANDS_OF_VERB = {"run": ("campaign",), "plan": ("campaign",), "new": ("campaign", "plugins")}
"""What to suggest for a verb that is given without its command."""

CHECKING_COMMANDS = ("doctor", "gc", "run-selector")
"""Their exit status is a result, which a failed stdout must not replace. `run_documented` covers the campaign commands."""

_SIMULATE = f"simulate a cluster with `pytest {SIM_OPTION}`"
POSIX_COMMANDS = {
    "drill": "run it on Linux",
    "up": _SIMULATE,
    "node": _SIMULATE,
    "runner": _SIMULATE,
    "gc": f"skip it, since {SIM_OPTION} leaves no servers behind",
    "report": f"copy the runs of {SIM_OPTION} to Linux (`kcontroller pack` shrinks them)",
}
"""The commands that cannot run on Windows, and what to do there instead."""

COMMON_PATH = """\
Start here:
  pytest                                  run your tests; fixtures such as kcluster and zk need no setup
  kcontroller campaign run builtin:smoke  run a chaos campaign, and store the run in runs/
  kcontroller report runs -o report       turn stored runs into report/report.html"""

STATUSES = """\
Exit status: 0 success (for campaigns: all invariants held), 1 violated, 2 invalid option or file,
3 internal error, 4 verdict unknown, 5 nothing ran, 6 environment error, 130 Ctrl-C.

For examples, run: kcontroller COMMAND --help"""


def main(argv: Sequence[str] | None = None) -> int:
    """Runs one subcommand and returns its exit status (an `ExitCode`).

    Errors are printed to stderr as one message; KCONTROLLER_DEBUG=1 adds the traceback of an internal error. Without
    `argv`, the arguments come from `sys.argv` and the process is expected to exit afterwards.
    """
    prepare_streams()
    with redirect_stdout(without_ci_commands(sys.stdout)), redirect_stderr(without_ci_commands(tolerant(sys.stderr))):
        try:
            status = _run(argv)
            sys.stdout.flush()  # at exit, Python would turn a failure into status 120
        except SystemExit:  # from argparse, which has already printed its message
            raise
        except BaseException as error:  # noqa: BLE001 - every error becomes a message and an exit status
            print_error(error)
            status = exit_status_of(error)
    return exit_despite_threads(int(status)) if argv is None else int(status)


def _run(argv: Sequence[str] | None) -> int:
    words = sys.argv[1:] if argv is None else argv
    commands = _commands(words)
    parser = _parser(commands)
    if words and words[0] not in commands and not words[0].startswith("-"):
        parser.error(f"unknown command {words[0]!r}\n  -> {_command_hint(words[0], commands)}")
    args = parser.parse_args(words)
    if args.command in POSIX_COMMANDS:
        require_posix(f"`kcontroller {args.command}`", instead=POSIX_COMMANDS[args.command])
    args.owns_process = argv is None
    for note in variable_notes(os.environ):
        print_note(note)
    output = only_json(permanently=argv is None) if getattr(args, "json", False) else nullcontext()
    tolerance = tolerant_stdout() if args.command in CHECKING_COMMANDS else nullcontext()
    try:
        with _interrupt_on_termination(), output, tolerance, server_options.exported(args):
            status: int = commands[args.command].run(args)
            if "plugin" in args:
                _note_other_copies(args.plugin or ())
            return status
    except SystemExit as exited:  # a plugin's exit status must not be mistaken for a verdict
        raise UsageError(f"a plugin called sys.exit({exited.code!r})", hint="fix or remove the plugin") from None


def _note_other_copies(modules: Sequence[str]) -> None:
    for note in other_copy_notes(modules):
        print_note(note)


def _command_hint(word: str, commands: Iterable[str]) -> str:
    if word not in COMMANDS_OF_VERB:
        return nearest(word, commands)
    meant = " or ".join(f"`kcontroller {command} {word}`" for command in COMMANDS_OF_VERB[word])
    return f"did you mean {meant}?"


@contextmanager
def _interrupt_on_termination() -> Iterator[None]:
    """Makes SIGTERM and SIGHUP raise KeyboardInterrupt, so that the command cleans up as it does on Ctrl-C.

    Signals that already have a handler or are ignored (SIGHUP under nohup) are left alone.
    """
    unhandled = [number for number in TERMINATION_SIGNALS if signal.getsignal(number) == signal.SIG_DFL]
    numbers = unhandled if threading.current_thread() is threading.main_thread() else []
    for number in numbers:
        signal.signal(number, signal.default_int_handler)
    try:
        yield
    finally:
        for number in numbers:
            signal.signal(number, signal.SIG_DFL)


def _commands(argv: Sequence[str] = ()) -> dict[str, ModuleType]:
    """Imports the command that `argv` starts with, or else all of them."""
    packages = {name: package for package, names in GROUPS.values() for name in names.split()}
    wanted = [argv[0]] if argv and argv[0] in packages else sorted(packages)
    return {name: importlib.import_module(f"{__name__}.{packages[name]}.{name.replace('-', '_')}") for name in wanted}


def _parser(commands: dict[str, ModuleType]) -> argparse.ArgumentParser:
    # argparse cannot group subcommands, so the description lists them.
    overview = [
        "Fixtures, plugins and chaos campaigns for a ZooKeeper-based controller like Apache Kafka's.",
        "",
        COMMON_PATH,
    ]
    for title, (_, names) in GROUPS.items():
        overview += ["", f"{title}:"]
        overview += [f"  {name:<14}{commands[name].HELP}" for name in names.split() if name in commands]
    parser = Parser(
        prog="kcontroller",
        usage="kcontroller [-h] [--version] COMMAND ...",
        description="\n".join(overview),
        epilog=STATUSES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--version", action="version", version=f"pytest-kcontroller {__version__}")
    subparsers = parser.add_subparsers(
        dest="command", required=True, metavar="COMMAND", help=argparse.SUPPRESS, prog=parser.prog
    )
    for name, module in commands.items():
        module.add_arguments(subparsers.add_parser(name, description=module.HELP))
    return parser
