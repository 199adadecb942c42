"""Field types that several event kinds share, with their descriptions for docs/4-internals/history.md."""

from collections.abc import Mapping
from typing import Annotated, Any

from pytest_kcontroller.model.history.event import About

Node = Annotated[int, About("the id of a node, which is its broker id")]
Broker = Annotated[int, About("the id of a broker, which is its node id")]
Session = Annotated[str, About('a ZooKeeper session id in hexadecimal: `"0x1000123abcd0000"`')]
MaybeSession = Annotated[str | None, About("a ZooKeeper session id; null if there are several or none")]
Epoch = Annotated[int, About("the controller epoch")]
LeaderEpoch = Annotated[int, About("the leader epoch, which increases with each new leader")]
PartitionEpoch = Annotated[int, About("the version of the partition's state znode")]
BrokerEpoch = Annotated[int, About("the zxid that created the broker's registration; -1 if not given")]
Topic = Annotated[str, About("the name of a topic")]
Partition = Annotated[int, About("the number of a partition in its topic")]
Point = Annotated[str, About("the name of a hold point")]
PluginTimeout = Annotated[float, About("the time limit that the call exceeded, or 0 if it did not time out")]
PluginTraceback = Annotated[str, About("the plugin's frames; empty for an invalid result or a repeat within a batch")]
PluginInput = Annotated[str, About("the plugin's input as JSON text; empty for a repeat within a batch")]
Why = Annotated[str, About("the reason, as text")]
ErrorName = Annotated[str, About("the errno name, such as `ENOSPC` or `EIO`; empty if there is none")]
Error = Annotated[str, About("the error message")]
Columns = Annotated[
    Mapping[str, Mapping[str, list[Any]]],
    About("topic -> columns of equal length, with one index per partition"),
]
Counts = Annotated[Mapping[str, int], About("seam -> how often its replacement ran")]
Fault = Annotated[str, About("the id of a fault")]
Mode = Annotated[str | None, About("the mode of a fault; null if its kind has no modes")]
Op = Annotated[str, About("the id of an admin action")]

COLUMNS: Mapping[str, Any] = {
    "partition": Partition,
    "leader": Broker,
    "leader_epoch": LeaderEpoch,
    "isr": Annotated[list[int], About("the brokers that are in sync")],
    "partition_epoch": PartitionEpoch,
    "delete": Annotated[bool, About("whether to delete the replica as well as stop it")],
    "refused": Annotated[int, About("the Kafka error code; 0 on success")],
}
"""The per-partition fields of batches, by column name."""
