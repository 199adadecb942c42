"""Records and reads the runs of tests/data/recorded_runs, whose README describes them.

python -m tests.tools.recorded_runs CAMPAIGN.toml [OPTION...]   # runs it, with the options of `campaign run`
python -m tests.tools.recorded_runs CAMPAIGN.toml --run DIR     # takes a finished run of it

Both write CAMPAIGN.tar.xz.
"""

import argparse
import io
import json
import re
import socket
import subprocess
import sys
import tarfile
import tempfile
import tomllib
from pathlib import Path

import pytest_kcontroller

ROOT = Path(__file__).parents[2]
DATA = ROOT / "tests" / "data" / "recorded_runs"
_EVALUATED_FILES = ("run.json", "*.jsonl", "history/*")
_DROPPED_KEYS = ("ancestors", "branch", "commit_url", "edited", "job_url", "pipeline")


def read_expected():
    """Returns the tables of all expected.toml files by `GROUP/NAME`."""
    expected = {}
    for file in sorted(DATA.glob("*/expected.toml")):
        for name, table in tomllib.loads(file.read_text()).items():
            expected[f"{file.parent.name}/{name}"] = table
    return expected


def unpack(name, directory):
    """Extracts the run `GROUP/NAME`, so that `directory` is its run directory."""
    with tarfile.open(DATA / f"{name}.tar.xz") as archive:
        archive.extractall(directory)
    return directory


def pack(run, campaign):
    """Stores the files of `run` that evaluation reads in an archive beside the file `campaign`."""
    texts = {}
    for pattern in _EVALUATED_FILES:
        for file in sorted(run.glob(pattern)):
            texts[file.relative_to(run).as_posix()] = file.read_text()
    texts["run.json"] = _strip_run_json(texts["run.json"])

    with tarfile.open(campaign.with_suffix(".tar.xz"), "w:xz") as archive:
        for name, text in texts.items():
            content = _hide_machine(text, run, campaign).encode()
            member = tarfile.TarInfo(name)
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))


def record(campaign, options):
    """Runs the file `campaign` in its folder, and packs the run, whatever its verdict."""
    with tempfile.TemporaryDirectory() as out:
        command = [Path(sys.executable).with_name("kcontroller"), "campaign", "run", campaign.name, "--out", out]
        subprocess.run([*command, *options], cwd=campaign.parent, check=False)
        runs = [file.parent for file in Path(out).glob("*/*/run.json")]
        if len(runs) != 1:
            sys.exit(f"{campaign} must make one run, but made {len(runs)}")
        pack(runs[0], campaign)


def _strip_run_json(text):
    document = json.loads(text)
    document["verdict"] = "unknown"
    for key in _DROPPED_KEYS:
        document.pop(key, None)
    return json.dumps(document, indent=1) + "\n"


def _hide_machine(text, run, campaign):
    """Replaces this machine's directories, the inner ones first, and its host name."""
    replacements = {
        str(run): "/run",
        str(campaign.parent): "/project",
        sys.prefix: "/venv",
        str(ROOT): "/source",
        str(Path(pytest_kcontroller.__file__).parents[1]): "/source",
        str(Path.home()): "/home/user",
    }
    for directory in sorted(replacements, key=len, reverse=True):
        text = re.sub(rf"{re.escape(directory)}\b", replacements[directory], text)
    host = re.escape(socket.gethostname())
    return re.sub(rf"(?<![+/])\b{host}\b(?![+/=])", "localhost", text)  # a short name also occurs in Base64


def main():
    parser = argparse.ArgumentParser(usage=__doc__, allow_abbrev=False)
    parser.add_argument("campaign", type=Path)
    parser.add_argument("--run", type=Path)
    arguments, options = parser.parse_known_args()
    if not arguments.run:
        record(arguments.campaign.resolve(), options)
    elif (arguments.run / "verdicts.json").exists():
        pack(arguments.run.resolve(), arguments.campaign.resolve())
    else:
        sys.exit(f"{arguments.run} is not a finished run: it has no verdicts.json")


if __name__ == "__main__":
    main()
