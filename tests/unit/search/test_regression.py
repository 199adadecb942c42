"""The source of a regression test holds the run exactly, whatever text the user chose."""

from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from kcontroller_chaos.campaign.schedule import build_schedule
from kcontroller_chaos.search import InProcessExecutor, RunSpec, Shrink, StoredRun, StoredSchedule, regression
from kcontroller_chaos.search.spec import schedule_of

CAMPAIGN = '[campaign]\nname = "x"\nduration_s = 1\n[[faults]]\nkind = "kill"\nat_s = 0.5\n'


@given(st.text(st.sampled_from("\"'\\{}\n\r\x00\x1b\u2028éa")))
@example('"""; raise SystemExit; """')
def test_user_text_stays_text(text: str) -> None:
    comment = "".join(each for each in text if each >= " ")
    spec = RunSpec(
        campaign=f"{CAMPAIGN}# {comment}\n",
        backend="sim",
        schedule=StoredSchedule(3, ({"id": text, "parameters": {text: [text, float("inf"), None]}},)),
        mutant=f"m{text}",
        plugins=(text,),
        selectors={"offline": {"name": text}},
    )
    source = regression.source_of(spec, text)
    assert replace(regression.spec_in(source), thresholds=None) == spec
    assert regression.file_name(text).removesuffix(".py").isidentifier()


@pytest.mark.slow
def test_generated_schedule_is_kept_exactly_without_its_generator() -> None:
    spec = RunSpec.from_file("builtin:explore", backend="sim", seed=5)
    actions = build_schedule(spec.load_campaign(), 5).actions
    spec = replace(spec, schedule=StoredSchedule(5, tuple(action.entry for action in actions)))
    short, full = map(regression.spec_in, regression.sources(spec, "a-rule"))
    assert "[generator]" not in short.campaign and "[vary" not in short.campaign and full.campaign == spec.campaign
    assert short.load_campaign().cluster == spec.load_campaign().cluster
    assert len(actions) > 1 and schedule_of(short, short.load_campaign()).actions == actions


def test_no_test_is_offered_unless_it_violates_the_invariant() -> None:
    verdicts = {"overall": "violated", "invariants": [{"name": "leader-in-isr", "verdict": "violated"}]}
    spec = RunSpec(campaign=CAMPAIGN, backend="sim", schedule=StoredSchedule(1, ()))
    shrink = Shrink(StoredRun(Path("run"), spec, verdicts, ()))
    shrink.schedule = spec.schedule
    shrink.export_test(InProcessExecutor())
    assert shrink.test is None and "it did not violate leader-in-isr" in shrink.test_error
