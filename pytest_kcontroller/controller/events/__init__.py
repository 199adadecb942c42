"""One module per event of Kafka's controller, named after the event.

`event` has the base classes. `watches` and `responses` map ZooKeeper watches and broker responses to events.

The controller skips znode content that it cannot use and continues with everything else. It reports each occurrence
once per term, as a `controller.event-failed` event in the history whose `error` starts with `znode PATH:`.

- A znode that cannot be decoded: skipped as a whole; reported again if it is rewritten and still unreadable.
- A registration without a PLAINTEXT listener, or a child of `/brokers/ids` that is not a broker id: the broker is not
  used.
- A new partition with no replicas, or with none online: no leader.
- A new partition that lists a broker twice: led as written.
- Changed or removed replicas of an existing partition in a topic znode: ignored until the next failover, as in Kafka.
- Partitions added to a topic that is being deleted: removed from the topic znode.
- A deletion marker for an unknown topic, or with `delete.topic.enable=false`: the marker is removed.
- An unknown partition or broker in a preferred election or a notification: ignored.
"""
