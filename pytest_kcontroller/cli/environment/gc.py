"""`kcontroller gc`: removes resources left by sessions that have exited, and never those of a running session."""

import argparse
import os
from dataclasses import replace

from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.json_output import print_json
from pytest_kcontroller.errors import ExitCode, UsageError
from pytest_kcontroller.utils.wording import pluralize
lazy from pytest_kcontroller.cli.environment.leftovers import LOCATION_VARIABLES, Found, Item, survey
lazy from pytest_kcontroller.infra.supervision.processes import SESSION

HELP = "list and remove resources left by sessions that have exited"

MAX_COMMAND_LENGTH = 70


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--dry-run", action="store_true", help="list the leftovers without removing them")
    parser.add_argument("--session", metavar="ID", help="limit to this session, using the id shown in the list")
    arguments.add_json(parser)
    arguments.add_epilog(
        parser,
        examples=["kcontroller gc --dry-run", "kcontroller gc"],
        statuses="0 all leftovers were removed (--dry-run: listed), 6 some could not be removed",
    )


def run(args: argparse.Namespace) -> int:
    if args.session is not None and not SESSION.fullmatch(args.session):
        hint = "use an id that `kcontroller gc --dry-run` lists, such as 4711-123456"
        raise UsageError(f"{args.session!r} is not a session id", where="--session", hint=hint)
    found = survey()
    if args.session is not None:
        found = [
            replace(listing, items=tuple(i for i in listing.items if i.session == args.session)) for listing in found
        ]
    failed = {}
    for item in (item for listing in found for item in listing.items if not item.kept):
        if not args.dry_run and (problem := item.remove()):
            failed[item] = problem
    if args.json:
        items = [_record(item, failed.get(item, ""), args.dry_run) for listing in found for item in listing.items]
        unchecked = {listing.kind: listing.problem for listing in found if listing.problem}
        print_json({"leftovers": items, "not_looked_at": unchecked})
    else:
        print("\n".join(_text(found, failed, args.dry_run)))
    configured = {kind for kind, names in LOCATION_VARIABLES.items() if not os.environ.keys().isdisjoint(names)}
    unreachable = any(listing.problem and listing.kind in configured for listing in found)
    return ExitCode.ENVIRONMENT if failed or unreachable else ExitCode.OK


def _record(item: Item, failed: str, dry_run: bool) -> dict[str, object]:
    removed = not (item.kept or failed or dry_run)
    fields = {"kind": item.kind, "name": item.name, "session": item.session, "detail": item.detail}
    return {**fields, "removed": removed, "why_not": item.kept or failed or ("--dry-run" if dry_run else "")}


def _text(found: list[Found], failed: dict[Item, str], dry_run: bool) -> list[str]:
    lines = []
    orphans = 0
    for item in (item for listing in found for item in listing.items):
        line = f"{item.kind} {item.name}  {_shortened(item.detail)}".rstrip()
        if item.kept:
            lines.append(f"kept     {line} ({item.kept})")
        elif item in failed:
            lines.append(f"FAILED   {line}: {failed[item]}")
        else:
            lines.append(f"{'found' if dry_run else 'removed':<8} {line} (session {item.session} has exited)")
        orphans += not item.kept
    lines += [f"not checked: {listing.kind}: {listing.problem}" for listing in found if listing.problem]
    count = pluralize(orphans, "leftover")
    if orphans and dry_run:
        count += "; kcontroller gc removes them"
    elif orphans:
        count += f", {orphans - len(failed)} removed"
    return [*lines, count]


def _shortened(command: str) -> str:
    return command if len(command) <= MAX_COMMAND_LENGTH else f"{command[: MAX_COMMAND_LENGTH - 3]}..."
