"""The key `all` in a campaign file, in the run's options, and in a variant of `compare`."""

from dataclasses import replace

import pytest

from kcontroller_chaos.runner.run import cluster_settings
from kcontroller_chaos.search import RunSpec
from kcontroller_chaos.search.compared_variants import variant_spec
from kcontroller_chaos.search.spec import implied_reasons_of
from pytest_kcontroller.errors import UsageError

CAMPAIGN = '[campaign]\nname = "c"\nduration_s = 1\n[cluster]\n'
LOADED = dict.fromkeys(("offline", "controlled_shutdown", "reassigned"), "least-loaded")


def spec_with(directory, in_file, flags):
    file = directory / "c.toml"
    file.write_text(CAMPAIGN + "".join(f'selectors.{key} = "{name}"\n' for key, name in in_file.items()))
    return replace(RunSpec.from_file(file, backend="sim"), selectors=flags)


def chosen(spec):
    selectors = cluster_settings(spec.load_campaign(), spec).selectors
    return {reason: name for reason, name in selectors.items() if name != reason.replace("_", "-")}


@pytest.mark.parametrize(
    ("lower", "upper", "expected"),
    [
        ({"all": "least-loaded"}, {}, LOADED),
        ({}, {"all": "offline@0.8.0"}, {"offline": "offline@0.8.0"}),
        ({"offline": "noop", "all": "least-loaded"}, {}, LOADED | {"offline": "noop"}),
        ({}, {"offline": "noop", "all": "least-loaded"}, LOADED | {"offline": "noop"}),
        ({"all": "least-loaded"}, {"offline": "noop"}, LOADED | {"offline": "noop"}),
        ({"offline": "noop", "preferred": "noop"}, {"all": "least-loaded"}, LOADED | {"preferred": "noop"}),
        ({"all": "noop"}, {"all": "least-loaded"}, LOADED),
        ({"all": "noop"}, {"all": "offline"}, {}),
    ],
)
def test_flags_override_the_file_as_a_variant_overrides_both(tmp_path, lower, upper, expected):
    assert chosen(spec_with(tmp_path, lower, upper)) == expected
    variant = {f"selectors.{key}": name for key, name in upper.items()}
    for spec in (spec_with(tmp_path, lower, {}), spec_with(tmp_path, {}, lower)):
        assert chosen(variant_spec(spec, spec.load_campaign(), variant, "variant A")) == expected


@pytest.mark.parametrize("choice", ["least-loadd", {"name": "least-loaded", "color": 1}, {"color": 1}])
def test_an_error_names_the_key_as_it_was_given(tmp_path, choice):
    with pytest.raises(UsageError, match=r"^--selector\.all: "):
        spec_with(tmp_path, {}, {"all": choice}).check()


def test_a_reason_named_in_the_file_outranks_all_in_a_vary_option():
    text = CAMPAIGN + 'selectors.offline = "noop"\n[vary.policy.load]\ncluster.selectors.all = "least-loaded"\n'
    spec = RunSpec(campaign=text, backend="sim")
    assert chosen(spec) == LOADED | {"offline": "noop"}
    assert implied_reasons_of(spec) == {"preferred", "reassigned", "controlled_shutdown"}
