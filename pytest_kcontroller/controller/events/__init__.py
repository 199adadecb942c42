"""One module per event of Kafka's controller, named after the event.

`event` has the base classes. `watches` and `responses` map ZooKeeper watches and broker responses to events.

An event skips znode content that it cannot use, and continues with everything else (docs/4-internals/protocols.md).
"""
