"""`kcontroller plugins new NAME`: writes a distribution with one leader selector or assignment strategy."""

import argparse
import re
import shutil
from pathlib import Path

from kcontroller_chaos import backends
from pytest_kcontroller import __version__
from pytest_kcontroller.cli import arguments
from pytest_kcontroller.cli.output.new_files import creating
from pytest_kcontroller.cli.scaffold.campaign import FOR_ELECTIONS, FOR_PLACEMENTS, MAX_NAME
from pytest_kcontroller.cli.scaffold.rendering import render
from pytest_kcontroller.errors import ExitCode, UsageError
from pytest_kcontroller.runtime.platforms import file_name
lazy from pytest_kcontroller.plugin.manager import load_plugins

HELP = "write a new plugin with an entry point, a contract test, a campaign and a CI file"

KINDS = {
    "selector": {
        "noun": "leader selector",
        "contract": "LeaderSelectorContract",
        "setting": 'selectors = {{ all = "{name}" }}',
        "variants": "--a selectors.all=offline --b selectors.all={name}",
        **FOR_ELECTIONS,
    },
    "strategy": {
        "noun": "assignment strategy",
        "contract": "AssignmentStrategyContract",
        "setting": 'assignment = "{name}"',
        "variants": "--a assignment=rack-aware --b assignment={name}",
        **FOR_PLACEMENTS,
    },
}
"""Each kind's values for the templates. `setting` chooses the plugin in `[cluster]`."""

NEXT_STEPS = """\
Next:
  cd {name}
  pip install -e .
  pytest
  kcontroller campaign run campaign.toml --backend {backend}
  kcontroller plugins check {name} --scenarios"""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME", help="name of the plugin and of its new directory, such as sticky")
    parser.add_argument("--kind", choices=KINDS, default="selector", help="kind of plugin (default: %(default)s)")
    arguments.add_epilog(
        parser,
        examples=["kcontroller plugins new sticky", "kcontroller plugins new by-capacity --kind strategy"],
        statuses="0 the directory was written, 2 invalid or built-in name, or the directory exists or cannot be written",
    )


def run(args: argparse.Namespace) -> int:
    _check_name(args.name, args.kind)
    directory = Path(args.name)
    files = _files(args.name, args.kind)
    with creating(directory, "choose another name, or run the command in another directory"):
        directory.mkdir()
        try:
            for file, text in files.items():
                (directory / file).parent.mkdir(parents=True, exist_ok=True)
                (directory / file).write_text(text, encoding="utf-8", newline="\n")
        except BaseException:
            shutil.rmtree(directory, ignore_errors=True)
            raise
    print(
        "Wrote:",
        *(f"  {directory / file}" for file in files),
        NEXT_STEPS.format(backend=backends.simulated().name, name=args.name),
        sep="\n",
    )
    return ExitCode.OK


def _check_name(name: str, kind: str) -> None:
    if len(name) > MAX_NAME or not re.fullmatch(r"[a-z][a-z0-9]*(-[a-z0-9]+)*", name):
        hint = f"join lowercase words with single hyphens, as in rack-sticky2; use at most {MAX_NAME} characters"
        raise UsageError(f"{name!r} is not a valid plugin name", hint=hint)
    if file_name(name) != name:
        raise UsageError(f"Windows reserves the directory name {name!r}", hint=f"choose another, such as my-{name}")
    builtin = load_plugins(installed=False)
    offers = builtin.selectors if kind == "selector" else builtin.assignments
    if name in offers.names:
        raise UsageError(f"{name!r} is a built-in {offers.kind}", hint=f"choose another name, such as my-{name}")


def _files(name: str, kind: str) -> dict[str, str]:
    """Returns the text of each file by relative path."""
    # The suffix keeps a name such as `random` or `class` from shadowing a module or being a keyword.
    words = [*name.split("-"), kind]
    module = "_".join(words)
    values = KINDS[kind] | {
        "name": name,
        "kind": kind,
        "module": module,
        "cls": "".join(word.capitalize() for word in words),
        "plugins": KINDS[kind]["setting"].format(name=name),
        "variants": KINDS[kind]["variants"].format(name=name),
        "version": __version__,
    }
    templates = {
        f"{module}.py": f"{kind}.py",
        "test_contract.py": "test_contract.py",
        "campaign.toml": "campaign.toml",
        "pyproject.toml": "pyproject.toml",
        "README.md": "README.md",
        ".github/workflows/ci.yml": "ci.yml",
        ".gitignore": "gitignore",
    }
    return {file: render(template, **values) for file, template in templates.items()}
