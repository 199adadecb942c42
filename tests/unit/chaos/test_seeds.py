"""A range of seeds costs nothing until its seeds are read."""

import tracemalloc

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kcontroller_chaos.campaign.seeds import ascending, parse_seeds
from kcontroller_chaos.search import RunSpec, compare
from pytest_kcontroller.cli import main
from pytest_kcontroller.errors import UsageError

CAMPAIGN = '[campaign]\nname = "x"\nduration_s = 1\nseeds = "1..1000000"\n[[faults]]\nkind = "pause"\nat_s = 0.3\n'


class Started(Exception):
    """Carries the first seeds that an executor was given."""


class FirstSeeds:
    def run(self, specs, *, timeout_s=None):
        raise Started([spec.seed for spec, _ in zip(specs, range(2), strict=False)])
        yield


def peak_bytes(work):
    tracemalloc.start()
    try:
        work()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.mark.slow
@given(st.lists(st.tuples(st.integers(0, 3000), st.integers(0, 1200)), min_size=1, max_size=5))
def test_overlapping_ranges_keep_their_order_without_repeats(parts):
    seeds = parse_seeds(",".join(f"{first}..{first + more}" for first, more in parts))
    listed = list(dict.fromkeys(seed for first, more in parts for seed in range(first, first + more + 1)))
    assert (list(seeds), list(seeds[1::7]), list(ascending(seeds))) == (listed, listed[1::7], sorted(listed))


@pytest.mark.parametrize("seeds", [range(0), range(-1, 3), range(2**63, 2**63 + 2)])
def test_an_invalid_range_is_rejected(seeds):
    with pytest.raises(ValueError, match=r"non-empty|not a valid seed"):
        parse_seeds(seeds)


@pytest.mark.slow
@pytest.mark.parametrize("options", [[], ["--seeds", "5..900000,1..9", "--shard", "2/3"]])
def test_campaign_run_prepares_only_the_runs_that_start(tmp_path, monkeypatch, capsys, options):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "x.toml").write_text(CAMPAIGN)
    command = ["campaign", "run", "x.toml", "--backend", "sim", "--max-seconds", "0.001"]
    assert main([*command, "--seeds", "1"]) == 0  # imports the modules
    assert peak_bytes(lambda: main([*command, *options])) < 25_000_000  # the buffer for the file takes 16 MiB
    assert f"stopped after 1 of {300000 if options else 1000000} runs" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("seeds", [range(10**15, 0, -1), parse_seeds("500..999999,1..499")])
def test_compare_starts_without_expanding_its_seeds(seeds):
    spec = RunSpec(campaign=CAMPAIGN, backend="sim")
    with pytest.raises(Started, match=r"\[1, 2\]"):
        compare(spec, {}, {"selectors.offline": "least-loaded"}, seeds, executor=FirstSeeds())


@pytest.mark.parametrize("seeds", [range(-1, 10**15), [1, "2"]])
def test_compare_rejects_an_invalid_seed_before_it_starts(seeds):
    with pytest.raises(UsageError, match="not a valid seed"):
        compare(RunSpec(campaign=CAMPAIGN, backend="sim"), {}, {}, seeds, executor=FirstSeeds())
