"""The campaigns that ship with the package. `builtin:smoke` names one wherever a campaign file is expected."""

from pathlib import Path

from pytest_kcontroller.errors import UsageError

PREFIX = "builtin:"


def builtin_campaigns() -> dict[str, Path]:
    """Returns the file of each built-in campaign by name, such as `builtin:mutants/KAFKA-9946`, subfolders last."""
    package = Path(__file__).parents[1]
    # A wheel has the folder inside the package. A checkout, and so an editable install, has it beside the package.
    folder = package / "campaigns" if (package / "campaigns").is_dir() else package.parent / "campaigns"
    files = sorted(folder.rglob("*.toml"), key=lambda file: (len(file.parts), file.stem))
    return {f"{PREFIX}{file.relative_to(folder).with_suffix('').as_posix()}": file for file in files}


def campaign_path(source: str | Path) -> Path:
    """Returns the file of a `builtin:NAME`, and any other path unchanged. Raises UsageError for an unknown name."""
    name = str(source)
    if not name.startswith(PREFIX):
        return Path(source)
    campaigns = builtin_campaigns()
    if name not in campaigns:
        names = ", ".join(known.removeprefix(PREFIX) for known in campaigns)
        raise UsageError("no such built-in campaign", where=name, hint=f"after {PREFIX}, write one of: {names}")
    return campaigns[name]
