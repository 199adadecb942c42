"""Parts of minimal campaign files."""

from __future__ import annotations

from pathlib import Path

from kcontroller_chaos.campaign.file import parse_campaign

SIM = "--kc-backend=sim"
HEAD = '[campaign]\nname = "x"\nduration_s = 2\n[cluster]\nnodes = 1\n[[topics]]\nname = "t"\n'
HOLDS = HEAD + '[[faults]]\nkind = "pause"\nat_s = 0.5\nduration_s = 0.1\n'
VIOLATES = HOLDS + '[[invariants]]\nkind = "exists_after_healing"\npath = "/missing"\n'
EXPECTED = '[[expected]]\ninvariant = "{}"\nreason = "ISSUE-1"\nuntil = 2099-01-01\n'

SERVICE = '[system]\ncommand = "{python} -m service {zk}"\n'


def campaign_of(duration_s, tables):
    text = f'[campaign]\nname = "paced"\nduration_s = {duration_s}\n{tables}'
    return parse_campaign(text.encode(), Path("paced.toml"))
