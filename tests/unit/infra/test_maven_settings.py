"""Which of Maven's settings forbid a direct download from Maven Central."""

import pytest

from pytest_kcontroller.infra.jvm import maven_settings
from pytest_kcontroller.infra.jvm.environment import OPTION_VARIABLES
from pytest_kcontroller.infra.jvm.maven_settings import central_restriction

MIRROR = "<mirrors><mirror><mirrorOf>{}</mirrorOf></mirror></mirrors>"


@pytest.fixture
def maven(tmp_path, monkeypatch):
    for name in ("MAVEN_ARGS", "MAVEN_OPTS", "MAVEN_HOME", "M2_HOME", *OPTION_VARIABLES):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(maven_settings, "_homes", lambda: [tmp_path])
    link = tmp_path / "mvn"
    link.symlink_to("maven/bin/mvn")
    return link


@pytest.mark.parametrize("directory", [".m2", "maven/conf"])
@pytest.mark.parametrize(
    ("content", "restricted"),
    [
        (MIRROR.format("*"), True),
        (MIRROR.format("snapshots, central"), True),
        (MIRROR.format("external:*"), True),
        (MIRROR.format("${env.MIRRORED}"), True),
        (MIRROR.format("external:http:*"), False),
        (MIRROR.format("*,!central"), False),
        (f"<!-- {MIRROR.format('*')} -->", False),
        ("<repositories><repository><id>central</id></repository></repositories>", True),
        ("<proxies><proxy/></proxies>", True),
        ("<proxies><proxy><active>false</active></proxy></proxies>", False),
        ("<offline>true</offline>", True),
        ("<unclosed>", True),
    ],
)
def test_user_and_global_settings(maven, tmp_path, directory, content, restricted):
    file = tmp_path / directory / "settings.xml"
    file.parent.mkdir(parents=True)
    file.write_text(f'<settings xmlns="urn:settings">{content}</settings>')
    assert (str(file) in str(central_restriction(maven))) == restricted


@pytest.mark.parametrize(("options", "restricted"), [("-B -s ci.xml", True), ("-o", True), ("-server -B", False)])
def test_options_that_choose_other_settings(maven, monkeypatch, options, restricted):
    monkeypatch.setenv("MAVEN_ARGS", options)
    assert (central_restriction(maven) is not None) == restricted
