"""The runner keeps this package's version bounds against a constraints file."""

import pytest

from pytest_kcontroller.cli.container.bounds import check_own_bounds
from pytest_kcontroller.cli.container.layer import PIN
from pytest_kcontroller.errors import UsageError

OWN = ["pytest>=8", "kazoo<2.12,>=2.11", "google-crc32c>=1.7", "pyspark<5,>=4.0"]
CONFLICTING = [
    "pytest==7.4.4",
    "pytest < 8",
    "pytest~=7.4",
    "pytest==7.*",
    "pytest===7.4.4",
    "pytest==7.4.4; python_version >= '3'",
    "kazoo>=2.12",
    "kazoo!=2.11.0",
    "Google_CRC32C==1.5",
    "pyspark==3.5.1",
]
OTHERS = [
    "pytest",
    "pytest<=8",
    "pytest<9",
    "pytest==8.*",
    "pytest!=8.*",
    "pytest==9.0.0rc1",
    "pytest>8.1,<8.2",
    "pytest!=8.0.0,<8.1",
    "pyspark!=4.0.0",
    "pytest==${VERSION}",
    "pytest===ours",
    "pytest @ https://example.invalid/pytest.whl",
    "pytest-cov==1",
    "pytest==7.4.4; python_version < '3.8'",
    "pytest==7.4.4; sys_platform == 'darwin'",
]


@pytest.mark.parametrize("pin", CONFLICTING)
def test_a_conflicting_constraint_is_refused(pin):
    with pytest.raises(UsageError) as raised:
        check_own_bounds(OWN, ["pytest", f"{PIN}{pin} --hash=sha256:00"], ["a", PIN + pin])
    assert f"cannot apply the constraint `{pin}`, because pytest-kcontroller needs" in raised.value.what


@pytest.mark.parametrize("pin", OTHERS)
def test_other_constraints_apply_without_a_note(pin, capsys):
    check_own_bounds(OWN, [PIN + pin])
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize("lines", [["pytest==7.4.4"], [f"{PIN}pyspark==3.5.1", "pyspark"]])
def test_a_version_that_the_project_itself_needs_stays_with_a_note(lines, capsys):
    check_own_bounds(OWN, lines)
    assert f"keeping your requirement `{lines[0].removeprefix(PIN)}`" in capsys.readouterr().err
