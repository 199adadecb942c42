"""One module per event of Kafka's controller, named after the event. docs/controller.md lists their triggers.

`event` has the base classes. `watches` and `responses` map ZooKeeper watches and broker responses to events.
"""
