"""Common mistakes get a hint that leads to what the user meant."""

import json

import pytest

from kcontroller_chaos.search import RunSpec
from pytest_kcontroller import cli
from pytest_kcontroller.errors import UsageError, install_hint


@pytest.mark.parametrize(("word", "meant"), [("run", "kcontroller campaign run"), ("reprot", "report")])
def test_unknown_command(word, meant, capsys):
    with pytest.raises(SystemExit, match="2"):
        cli.main([word, "builtin:smoke"])
    assert f"did you mean `{meant}`?" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("kind", "hint"),
    [
        ("partition:zookeeper", 'write kind = "partition" and mode = "zookeeper"'),
        ("partition:zk", "set `mode` to one of: .*zookeeper"),
        ("kil", "did you mean `kill`"),
    ],
)
def test_unknown_kind_of_fault(kind, hint):
    spec = RunSpec(campaign=f'[campaign]\nname = "x"\nduration_s = 5\n[[faults]]\nkind = "{kind}"\nat_s = 1\n')
    with pytest.raises(UsageError, match=hint):
        spec.load_campaign()


@pytest.mark.parametrize(
    ("origin", "requirement"),
    [
        (
            {"url": "https://example.org/kc.git", "vcs_info": {"vcs": "git", "commit_id": "abc"}},
            "'pytest-kcontroller[docker] @ git+https://example.org/kc.git@abc'",
        ),
        ({"url": "https://example.org/kc.whl"}, "'pytest-kcontroller[docker] @ https://example.org/kc.whl'"),
        ({"url": "file:///checkout"}, '"PATH[docker]"'),
        ({}, '"PATH[docker]"'),
    ],
)
def test_an_extra_is_installed_from_the_source_of_the_package(origin, requirement, tmp_path, monkeypatch):
    metadata = tmp_path / "pytest_kcontroller-1.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text("Name: pytest-kcontroller\nVersion: 1\n")
    (metadata / "direct_url.json").write_text(json.dumps(origin))
    monkeypatch.syspath_prepend(tmp_path)
    assert install_hint("docker").startswith(f"pip install {requirement}")
