"""The keys `value` and `key` of `produce`, in simulated runs."""

import json
from pathlib import Path
from typing import Any

import pytest

from kcontroller_chaos.search import InProcessExecutor, RunSpec
from pytest_kcontroller.cluster.records import Producer

CAMPAIGN = """
[campaign]
name = "contents"
duration_s = 3

[[topics]]
name = "orders"
partitions = 2

[[workload]]
kind = "produce"
value = '{"id": {n}, "again": {n}, "note": "{other}"}'
key = "order-{n}"
clients = 2
batch = 3

[[workload]]
kind = "produce"
value = "LONG {n}"
key = "constant"

[[workload]]
kind = "produce"
key = "only-{n}"

[[workload]]
kind = "produce"

[[faults]]
kind = "kill"
target = "leader-of:orders-0"
at_s = 1
duration_s = 1
""".replace("LONG", "x" * 2000)


def test_records_have_unique_numbers_and_pass_the_record_invariants(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    keys: dict[str, str | None] = {}
    send = Producer.send

    async def spy(self: Producer, partition: Any, values: Any, sent_keys: Any = None, **options: Any) -> Any:
        for index, value in enumerate(values):
            keys[value.decode()] = sent_keys and sent_keys[index].decode()
        return await send(self, partition, values, sent_keys, **options)

    monkeypatch.setattr(Producer, "send", spy)
    (file := tmp_path / "contents.toml").write_text(CAMPAIGN)

    (summary,) = InProcessExecutor().run([RunSpec.from_file(file, seed=1, backend="sim", out=tmp_path)])

    assert summary.verdict == "held"
    lines = next(tmp_path.rglob("operations.jsonl")).read_text().splitlines()
    invokes = [step for step in map(json.loads, lines) if (step["f"], step["type"]) == ("produce", "invoke")]
    numbers = [step["n"] for step in invokes if step["workload"] != "produce-3"]
    assert len(set(numbers)) == len(numbers)
    assert {len(str(number)) for number in numbers} == {9}

    as_json, long, only_key, default = ([s for s in invokes if s["workload"] == f"produce-{n}"][-1] for n in range(4))
    assert json.loads(as_json["value"]) == {"id": as_json["n"], "again": as_json["n"], "note": "{other}"}
    assert keys[as_json["value"]] == f"order-{as_json['n']}"
    assert "2010 bytes" in long["value"]
    assert keys[f"{'x' * 2000} {long['n']}"] == "constant"
    assert keys[only_key["value"]] == f"only-{only_key['n']}"
    assert "n" not in default
    assert keys[default["value"]] is None
