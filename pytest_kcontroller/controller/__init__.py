"""A Python implementation of Kafka 3.9's controller in ZooKeeper mode. docs/3-reference/controller.md walks through it.

controller      one node's controller: its session, its term and its event loop
candidacy       creating and deleting /controller
failover        the start of a term
term            the state that exists only while this node is the active controller
events/         one module per Kafka controller event
requests/       admin client requests, translated into events
failures        how an exception affects the event, the term and the node
context         the controller's cached cluster state
transitions     the transition tables of the two state machines
machines/       the partition and replica state machines
decide/         leader, ISR and reassignment decisions, without I/O
reassignment    the phases of a partition reassignment
topic_deletion  the phases of a topic deletion
loading         reading and watching brokers and topics
fences          the controller epoch check for each kind of write
batch           building the requests to brokers
channels        one queue and one connection per broker
probe           tracing events and transitions for the coverage of a hunt
responses       recording broker responses in the history

The package logs under its own name; node.process sends that to the node's log.
"""

import logging

logging.getLogger(__name__).addHandler(logging.NullHandler())  # in a simulation, failures are in the history
