"""Gives the runs of a `Team` to the report, and checks the report's statements against the truth.

python -m tests.tools.team_reports FIRST_SEED COUNT [CLONE_DEPTH]
"""

import json
import sys
from collections import Counter, defaultdict
from datetime import UTC, datetime
from functools import cache

from kcontroller_chaos.search.batch_plan import batch_plans
from kcontroller_chaos.search.spec import RunSpec
from kcontroller_reports.aggregates.history.groups import Group
from kcontroller_reports.aggregates.history.origins import history_by_site
from kcontroller_reports.aggregates.history.revisions import Revisions
from tests.tools.team_nights import FORMATTED, SITES, Team

INVARIANTS = sorted({site[0] for site in SITES})


def _selectors(weight):
    return {} if weight is None else {"offline": {"name": "cost", "weight": weight}}


@cache
def _plan(job, seeds):
    spec = RunSpec(campaign="", file=job.campaign, backend="sim", selectors=_selectors(job.weight))
    (plan,) = batch_plans([(spec, seeds)], 1, 1, max_seconds=None, fail_fast=False)
    return plan | {"started": None}


def _started(run):
    return datetime(2026, 3, run.night + 1, 2, 0, run.seed, tzinfo=UTC)


def _started_us(run):
    return int(_started(run).timestamp()) * 10**6


def _day(run):
    return _started(run).date().isoformat()


def _identity(run):
    return run.commit.name, run.job, run.seed


def _cloned(commit, depth):
    return {commit}.union(*(_cloned(parent, depth - 1) for parent in commit.parents if depth > 1))


def _ancestors(commit, depth=None):
    known = _cloned(commit, depth) if depth else commit.line
    return " ".join(sorted((other.name for other in known - {commit}), reverse=True))


def _info(run):
    file = str([run.commit.tree.get((run.job.campaign, key)) for key in ("weight", "fault", "schedule")])
    choices = _selectors(run.commit.weight(run.job))
    return {
        "backend": "sim",
        "commit": run.commit.name,
        "branch": run.branch,
        "pipeline": str(run.night),
        "started": _started(run).isoformat(),
        "campaign": {"sha256": file},
        "schedule": {"sha256": str(run.commit.schedule(run.job))},
        "selectors": {reason: json.dumps(choice) for reason, choice in choices.items()},
        "plan": _plan(run.job, run.planned),
    }


def _function(bug, run):
    function = bug.site[3]
    return f"{function}_v2" if function and run.commit.tree.get("renamed") else function


def _code(bug, run):
    return _spelling(bug, run.commit.tree.get("style", 0), run.commit.tree.get("reworded"))


def _spelling(bug, style, reworded):
    line = bug.site[4]
    if line and style:
        line = FORMATTED[line][style - 1]
    return line.replace("broker", "node").replace("leader", "chosen") if reworded else line


def _message(bug, run):
    """An assertion has its author's message. That of another exception differs by seed."""
    _, _, exception, _, line = bug.site
    if exception == "AssertionError":
        return line.split("'")[1]
    return str(run.seed) if exception else ""


def _site(bug, run):
    return "|".join(("cost", *bug.site[1:3], _function(bug, run))) if any(bug.site[1:]) else ""


def _is_about(entry, bug):
    """An entry without a site or line is about every bug that it could be."""
    invariant, rule, exception, _, _ = bug.site
    lines = (_spelling(bug, style, reworded) for style in range(4) for reworded in (False, True))
    has_site = not entry.site or entry.site.startswith(f"cost|{rule}|{exception}|")
    return entry.cause_key == invariant and has_site and (not entry.line or entry.line in lines)


def _witness(bug, run):
    """The line moves every night."""
    rule, exception = bug.site[1:3]
    witness = {"plugin": "cost"} if _site(bug, run) else {}
    if rule:
        witness["rule"] = rule
    if exception:
        frame = f'  File "cost.py", line {run.night}, in {_function(bug, run)}\n    {_code(bug, run)}'
        raised = f"{exception}: {_message(bug, run)}"
        witness["failed_call"] = {"traceback": f"Traceback (most recent call last):\n{frame}\n{raised}"}
    return json.dumps(witness)


def row_of(run):
    """Returns the run as Spark reads it."""
    invariants = [{"name": name, "verdict": "held"} for name in INVARIANTS if name not in run.shown]
    invariants += [
        {"name": name, "verdict": "violated", "witness": _witness(bug, run)} for name, bug in run.shown.items()
    ]
    return {
        "campaign": run.job.campaign,
        "seed": run.seed,
        "has_result": True,
        "info": _info(run) | {"ancestors": _ancestors(run.commit)},
        "result": {"overall": "violated" if run.shown else "held", "invariants": invariants},
    }


def _setup_key(commit, job):
    return f"sim · selectors offline={json.dumps(_selectors(commit.weight(job))['offline'])}"


def group_of(run, *, given):
    """Returns the run as Spark aggregates it."""
    info = _info(run)
    key = _setup_key(run.commit, run.job)
    return Group(
        base_setup=key,
        setup_key=key,
        setup=f"{key} · commit {run.commit.name}",
        platform="sim",
        campaign=run.job.campaign,
        commit=run.commit.name,
        day=info["started"][:10],
        verdict="violated" if run.shown else "held",
        cause_key=min(run.shown, default=None),
        violated=list(run.shown),
        sites=[_site(bug, run) for bug in run.shown.values()],
        lines=[_code(bug, run) for bug in run.shown.values()],
        messages=[(run.seed, run.commit.schedule(run.job), [_message(bug, run) for bug in run.shown.values()])],
        identities=[hash(_identity(run))],
        trials=[(run.seed, run.commit.schedule(run.job), _started_us(run))],
        held=[name for name in INVARIANTS if name not in run.shown],
        seeds=[run.seed],
        runs=1,
        first_us=_started_us(run),
        given=given,
        campaign_sha256=info["campaign"]["sha256"],
        branch=run.branch,
        pipeline=info["pipeline"],
        invocation=json.dumps({"backend": "sim", "selectors": info["selectors"], **info["plan"]}),
    )


def history_of(runs, night, build=history_by_site, depth=None):
    """Returns the history in the report on one night, with `runs` in the store."""
    groups = [group_of(run, given=run.night == night) for run in runs]
    ancestors = [(commit.name, _ancestors(commit, depth)) for commit in {run.commit for run in runs}]
    return build(groups, Revisions(groups, ancestors))


class Audit:
    """The false statements in the report on one night, and the `counts` of its statements."""

    def __init__(self, team, night, history, *, shallow=False):
        self._shallow = shallow
        self._team = team
        self._history = history
        self._tonight = [run for run in team.runs if run.night == night]
        self._tip = self._tonight[0].commit
        self._stored = [run for run in team.runs if run.night <= night]
        self._line = [run for run in self._stored if run.commit in self._tip.line]
        self.counts = Counter()
        self.false = [f"{bug.site}: {text}" for bug in team.bugs for text in self._check(bug)]
        self.false += self._check_library(team.library_bug)

    def _check(self, bug):
        def is_about(entry):
            return _is_about(entry, bug)

        failed = [run for run in self._line if bug in run.shown.values()]
        for run in self._tonight:
            if run in failed and min(run.shown) == bug.site[0]:
                origins = [origin for origin in self._history.origins if is_about(origin)]
                if not any(
                    (origin.site, origin.line) == (_site(bug, run), _code(bug, run)) and not origin.has_ended
                    for origin in origins
                ):
                    yield "fails tonight, but is no failure of its own"
        unfixed = [entry.origin for entry in self._history.open if is_about(entry.origin)]
        if len({_code(bug, run) for run in failed}) > 1 and unfixed:
            yield from self._check_formatted(bug, unfixed)
        for origin in unfixed if failed else ():
            yield from self._check_range(bug, origin)
        waiting = [run for run in failed if not self._has_held(run, bug)]
        # A shallow clone does not show which runs of another branch belong to this history.
        sees_all = not self._shallow or len({run.branch for run in self._line}) == 1
        if sees_all and failed and unfixed and not waiting:
            yield "is open, although each failing seed has held"
        if (
            sees_all
            and not unfixed
            and any(self._still_fails(run, bug) and min(run.shown) == bug.site[0] for run in waiting)
        ):
            yield "is not open, although the runs still show it"
        for gone in filter(is_about, self._history.gone if failed else ()):
            if gone.state == "fixed":
                yield from self._check_fix(bug, gone, failed)

    def _check_formatted(self, bug, unfixed):
        """A traceback has only a part of a wrapped statement, so the evidence is a run that failed in every style."""
        failed = [run for run in self._stored if bug in run.shown.values()]
        wordings = {(run.commit.tree["reworded"], run.commit.tree["renamed"]) for run in failed}
        trials = defaultdict(set)
        for run in failed:
            trials[_code(bug, run)].add((run.job.campaign, run.seed, run.commit.schedule(run.job)))
        if len(wordings) == 1 and set.intersection(*trials.values()):
            self.counts["formatted failures"] += 1
            if len(unfixed) > len({origin.configuration for origin in unfixed}):
                yield "is two failures after formatting"

    def _check_library(self, bug):
        """Only identical runs before and after the upgrade can show that no commit is to blame."""
        held = {_identity(run) for run in self._line if bug.site[0] not in run.shown}
        failed = [run for run in self._line if bug in run.shown.values()]
        for origin in (entry.origin for entry in self._history.open if _is_about(entry.origin, bug)):
            yield from self._check_days(bug, origin)
            first = [run for run in failed if run.commit.name == origin.first_bad.commit]
            jobs_with_proof = {run.job for run in first if _identity(run) in held}
            if origin.outside_git:
                self.counts["upgrades noticed"] += 1
                if origin.broke_in:
                    yield "an upgrade has a range"
            elif first and jobs_with_proof == {run.job for run in first}:
                yield "an upgrade is not noticed"
            elif origin.broke_in and origin.last_held.conclusive:
                self.counts["upgrades without identical runs, blamed on a range"] += 1

    def _check_days(self, bug, origin):
        failed = {_day(run) for run in self._team.runs if bug in run.shown.values()}
        if not {origin.first_bad.day, origin.failed_day} <= failed:
            yield f"did not fail on {origin.first_bad.day} or {origin.failed_day}"
        if good := origin.last_held:
            runs = (run for run in self._team.runs if run.commit.name == good.commit)
            if good.day not in {_day(run) for run in runs if bug.site[0] not in run.shown}:
                yield f"did not hold on {good.day}"

    def _has_held(self, failed, bug):
        later = (run for run in self._line if failed.commit in run.commit.line and bug.site[0] not in run.shown)
        return any((run.job, run.seed) == (failed.job, failed.seed) for run in later)

    def _still_fails(self, run, bug):
        """Whether every commit since the run has the bug."""
        return all(commit.has(bug, run.job) for commit in self._tip.line if run.commit in commit.line)

    def _check_range(self, bug, origin):
        self.counts["open failures"] += 1
        yield from self._check_days(bug, origin)
        if origin.outside_git:
            yield "did not come from outside git"
        if commits := origin.broke_in:
            self.counts["ranges"] += 1
            self.counts["certain ranges"] += origin.last_held.conclusive
            if origin.last_held.conclusive and not self._changes(bug, commits, to=True):
                yield f"did not break in {commits}"

    def _check_fix(self, bug, gone, failed):
        self.counts["fixes"] += 1
        if not self._changes(bug, gone.fixed_in, to=False):
            yield f"was not fixed in {gone.fixed_in}"
        if gone.broke_in and not self._changes(bug, gone.broke_in, to=True):
            yield f"did not break in {gone.broke_in}"
        if self._team.commits[gone.gone.commit] not in self._tip.line:
            yield "was fixed on another branch"
        jobs = {run.job for run in failed}
        witnesses = (
            run for run in self._line if run.commit.reaches(bug, run.job, run.seed) and bug.site[0] not in run.shown
        )
        if not any(self._team.commits[gone.last_bad.commit] in run.commit.line for run in witnesses):
            yield "is called fixed without a run that could have shown it"
        if jobs <= {run.job for run in failed if run.commit is self._tip}:
            yield "is called fixed, but fails tonight"

    def _changes(self, bug, commits, *, to):
        return self._team.changes(bug, self._team.jobs, commits.start, commits.end, to=to)


def audit_teams(seeds, build=history_by_site, depth=None):
    """Returns the false statements in the report of each night, and the counts of all statements."""
    false = []
    counts = Counter()
    for seed in seeds:
        team = Team(seed)
        for night in sorted({run.night for run in team.runs}):
            stored = [run for run in team.runs if run.night <= night]
            audit = Audit(team, night, history_of(stored, night, build, depth), shallow=bool(depth))
            false += [f"seed {seed}, night {night}, {text}" for text in audit.false]
            counts += audit.counts + Counter(reports=1)
    return false, counts


if __name__ == "__main__":
    first, count, *depths = map(int, sys.argv[1:])
    statements, totals = audit_teams(range(first, first + count), history_by_site, *depths)
    print(*statements, f"{len(statements)} false statements", dict(totals), sep="\n")
