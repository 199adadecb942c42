"""Random layouts for `kcontroller rebalance`, and the layouts that its plans give."""

import json
from pathlib import Path
from random import Random  # noqa: TID251 - seeded, and outside any run

from pytest_kcontroller.cli import main
from tests.tools.schemas import validate

SCHEMA = json.loads((Path(__file__).parents[2] / "docs/cli.schema.json").read_text())


def random_layout(seed):
    """Returns {(topic, partition): replicas}, with one to five replicas, and {broker: rack}."""
    draw = Random(seed)
    brokers = draw.sample(range(1, 30), draw.randint(3, 8))
    layout = {}
    for topic in "abcd"[: draw.randint(1, 4)]:
        factor = draw.randint(1, min(5, len(brokers)))
        layout |= {(topic, number): draw.sample(brokers, factor) for number in range(draw.randint(1, 10))}
    return layout, {broker: draw.choice("xyz") for broker in brokers}


def without_racks(brokers):
    """Saves Kafka's list of these live brokers, which have no racks, and returns the option that reads it."""
    Path("live.txt").write_text("".join(f"host:9092 (id: {broker} rack: null) -> (\n)\n" for broker in brokers))
    return "--racks=live.txt"


def rebalance(capsys, layout, *options, racks=None):
    """Saves the layout in the current directory, and returns the JSON document of the command."""
    entries = [{"topic": topic, "partition": n, "replicas": replicas} for (topic, n), replicas in layout.items()]
    Path("layout.json").write_text(json.dumps({"partitions": entries}))
    if racks:
        options += ("--racks", ",".join(f"{broker}={rack}" for broker, rack in racks.items()))
    status = main(["rebalance", "layout.json", *options, "--json"])
    document = json.loads(capsys.readouterr().out)
    validate(document, SCHEMA)
    assert document["status"] == status
    return document


def planned(layout, document):
    return layout | {(one["topic"], one["partition"]): one["replicas"] for one in document["plan"]["partitions"]}
