"""What timed invariants share: when work could be done, and whether it was done in time.

`faults` translates what was injected into `impairments`, and `backlogs` finds when work had to queue.
`tenures` and `partitions` replay ZooKeeper's log. `health` combines them, `lag` compares a broker's view with
ZooKeeper's, and `deadlines` builds a verdict. `timing` has the switch and the bound.
`violations` lets an invariant report all its violations, and declare from which other failures they can follow.

A witness has the times at which the work became due (`due_us`), the healthy stretch began (`healthy_us`) and the
deadline passed (`t_us`).

- `controller-in-time`. Due when `/controller` does not exist. Done when a node creates it. Needs any connected,
  registered node.
- `controller-in-time`. Due when a node creates `/controller`. Done when its failover is finished. Needs a healthy
  controller.
- `deposed-resign-in-time`. Due when the controller loses `/controller`. Done when it resigns. Needs that node to be
  connected.
- `registered-in-time`. Due when a node's id is not registered. Done when the node registers. Needs that node to be
  connected.
- `leaders-in-time`. Due when a partition has no registered leader, but a replica that may lead. Done when it has a
  registered leader. Needs a healthy controller.
- `dead-leave-isr-in-time`. Due when an unregistered broker leads, or shares an ISR. Done when it does neither. Needs a
  healthy controller.
- `metadata-in-time`. Due when a broker's controller, live brokers or partition state differ from ZooKeeper's. Done when
  they are equal. Needs a reachable broker.
- `roles-in-time`. Due when a replica's leader or leader epoch differ from ZooKeeper's. Done when they are equal. Needs
  a reachable broker.

A restarted broker knows nothing, so its whole state is due. These are not due:

- A broker in controlled shutdown and a stub broker need not lead or take a role. Nor need a broker with a failed log
  directory, except for the replicas that it already had in another directory.
- As in Kafka, an election is due only after a lost leader, a new partition, a broker's registration or a failover. A
  reassignment that adds a live replica to an offline partition starts none.
- As in Kafka, a broker need not follow a leader that is not registered. It rejects a topic whose id was replaced
  (KAFKA-14190), and a recreated topic of which a reassignment left it a replica.
- A chosen `offline` selector may decline an unclean election. If it declines a clean one, `offline-selector-elects`
  reports that instead.
- With any chosen selector, the controller may wait for log ends. Its deadlines are suspended while a registered broker
  cannot respond, and for 1 s afterwards.
- Nothing is due for a topic that is marked for deletion, or after another client has changed its replicas or partition
  states.
- A node need not notice that another client has changed or deleted its registration.
- Nothing at all is due after another client has written `/controller_epoch`, or deleted a parent znode such as
  `/brokers/ids`.
"""
