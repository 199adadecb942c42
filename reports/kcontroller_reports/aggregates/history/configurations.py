"""Decides which runs continue each other's history (docs/4-internals/trends.md, Configurations).

A *command* is a campaign file with certain flags. If an edit of the file changed a command's setup, all its
runs are one configuration. The configuration of any other run is its `setup_key`.
"""

from collections.abc import Iterator, Sequence
from pathlib import PurePath

from kcontroller_reports.aggregates.flags import Flags, passed_flags
from kcontroller_reports.aggregates.grouping import grouped
from kcontroller_reports.aggregates.history.groups import Group
from kcontroller_reports.formatting import without_options


def by_configuration(groups: Sequence[Group]) -> dict[str, list[Group]]:
    """Returns the runs by the name of their configuration."""
    edited: dict[str, list[Group]] = {}
    for campaign in grouped(groups, lambda group: (group.platform, group.campaign)).values():
        if _has_several_setups(campaign):
            files = _by_file(campaign)
            for file, runs in files.items():
                suffix = f" · file {file}" if len(files) > 1 else ""
                edited.update((name + suffix, its) for name, its in _edited_commands(runs))
    taken = {id(group) for its in edited.values() for group in its}
    unedited = grouped((group for group in groups if id(group) not in taken), lambda group: group.setup_key)
    # The passes of an edited file also count for a flag with the same value, which may have moved into the file.
    for its in edited.values():
        for (key, _), alike in grouped(its, lambda group: (group.setup_key, group.revision)).items():
            if key in unedited and all(group.cause_key is None for group in alike):
                unedited[key] += alike
    return unedited | edited


def _by_file(campaign: Sequence[Group]) -> dict[str, list[Group]]:
    """Files can share a campaign's name. A directory may differ by job, so it counts only if a revision has two texts."""
    revisions = grouped(campaign, lambda group: group.revision).values()
    if any(len({group.campaign_sha256 for group in its}) > 1 for its in revisions):
        return grouped(campaign, lambda group: str(PurePath(group.campaign_file or "")))
    first_names: dict[str, str] = {}  # a renamed file is recognised by its text
    by_text: dict[str | None, str] = {}
    for group in sorted(campaign, key=lambda group: (group.first_us, _file_name(group))):
        name = _file_name(group)
        first_names.setdefault(name, by_text.get(group.campaign_sha256, name))
        by_text[group.campaign_sha256] = first_names[name]
    return grouped(campaign, lambda group: first_names[_file_name(group)])


def _file_name(group: Group) -> str:
    return PurePath(group.campaign_file or "").name


def _edited_commands(campaign: Sequence[Group]) -> Iterator[tuple[str, list[Group]]]:
    for flags, command in _by_flags(campaign).items():
        passed = [f"flag {key}={choice}" for key, choice in flags]
        for variant, its in _by_variant(command).items():
            if _has_several_setups(its) and len({group.campaign_sha256 for group in its}) > 1:
                yield " · ".join((variant, f"campaign {its[0].campaign}", *passed)), its


def _by_flags(campaign: Sequence[Group]) -> dict[Flags, list[Group]]:
    """A run with unknown flags joins a command that had its file and setup, or else is left out."""
    by_flags = grouped(campaign, lambda group: passed_flags(group.invocation))
    commands = {flags: its for flags, its in by_flags.items() if flags is not None}
    unknown = grouped(by_flags.get(None, ()), lambda group: (group.campaign_sha256, group.setup_key))
    for flags in sorted(commands):
        for group in list(commands[flags]):
            commands[flags] += unknown.pop((group.campaign_sha256, group.setup_key), [])
    return commands


def _by_variant(command: Sequence[Group]) -> dict[str, list[Group]]:
    """Keeps apart the plugins among which `[vary]` chooses."""
    files = grouped(command, lambda group: group.campaign_sha256)
    varies = any(map(_has_several_setups, files.values()))
    return grouped(command, lambda group: without_options(group.setup_key) if varies else group.platform)


def _has_several_setups(groups: Sequence[Group]) -> bool:
    return len({group.setup_key for group in groups}) > 1
