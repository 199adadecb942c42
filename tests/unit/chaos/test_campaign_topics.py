"""Topic names that the cluster would reject are rejected when the file is loaded."""

from pathlib import Path

import pytest

from kcontroller_chaos.campaign.file import load_campaign
from pytest_kcontroller.errors import UsageError

HEAD = '[campaign]\nname = "x"\nduration_s = 20\n'
A = '[[topics]]\nname = "a.b"\n'
LATER = '[[workload]]\nkind = "admin"\naction = "create_topic"\nat_s = 1\ntopic = "{}"\n'


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (
            '[[topics]]\nname = "a/b"\n',
            "campaign.toml:5: `topics.name`: 'a/b' is not a valid topic name\n  -> 1 to 249 characters from",
        ),
        ('[[topics]]\nname = ""\n', "'' is not a valid topic name"),
        (A + A, "campaign.toml:7: `topics.name`: duplicate topic 'a.b'\n  -> rename one of them"),
        (A + LATER.format("a_b"), "'a_b' collides with 'a.b': Kafka's metric names"),
        (LATER.format("ü"), "`workload.topic`: 'ü' is not a valid topic name"),
    ],
)
def test_invalid_topic_name_reports_file_and_line(tmp_path: Path, text: str, message: str) -> None:
    file = tmp_path / "campaign.toml"
    file.write_text(HEAD + text, encoding="utf-8")
    with pytest.raises(UsageError) as raised:
        load_campaign(file)
    assert message in str(raised.value)


def test_workload_may_create_an_existing_topic(tmp_path: Path) -> None:
    (tmp_path / "campaign.toml").write_text(HEAD + A + LATER.format("a.b"))
    assert [one.admin_action.topic for one in load_campaign(tmp_path / "campaign.toml").workload] == ["a.b"]
