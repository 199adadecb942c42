"""Parts of minimal campaign files."""

import tomllib
from pathlib import Path

from kcontroller_chaos.campaign.defaults import as_new_file
from kcontroller_chaos.campaign.file import parse_campaign
from kcontroller_chaos.campaign.origin import copy_name
from kcontroller_chaos.campaign.toml_format import document_lines
from kcontroller_chaos.search.spec import RunSpec

SIM = "--kc-backend=sim"
HEAD = '[campaign]\nname = "x"\nduration_s = 2\n[cluster]\nnodes = 1\n[[topics]]\nname = "t"\n'
HOLDS = HEAD + '[[faults]]\nkind = "pause"\nat_s = 0.5\nduration_s = 0.1\n'
VIOLATES = HOLDS + '[[invariants]]\nkind = "exists_after_healing"\npath = "/missing"\n'
EXPECTED = '[[expected]]\ninvariant = "{}"\nreason = "ISSUE-1"\nuntil = 2099-01-01\n'

SERVICE = '[system]\ncommand = "{python} -m service {zk}"\n'
SHRUNK_COMMENT = "# old seed 1, minimised by `kcontroller shrink`. It violates epochs-grow.\n"


def shrunk_text(text):
    """Returns the campaign with what `shrink` added to it until 1.3.0."""
    document = tomllib.loads(text)
    document.setdefault("thresholds", {}).setdefault("faults_applied", 1)
    for number, fault in enumerate(document.get("faults", ()), start=1):
        fault.setdefault("id", f"f{number}")
    return SHRUNK_COMMENT + "".join(f"{line}\n" for line in document_lines(document))


def campaign_of(duration_s, tables):
    text = f'[campaign]\nname = "paced"\nduration_s = {duration_s}\n{tables}'
    return parse_campaign(text.encode(), Path("paced.toml"))


def copy_in_report(text, recorded=None):
    """Returns the spec of a report's copy of a stored campaign. `recorded` are the defaults of its run."""
    content = as_new_file(text.encode(), Path("campaign.toml"), recorded or {})
    return RunSpec(campaign=content.decode(), file=copy_name(content))
