"""Apache Kafka's brokers as nodes. `nodes` has those with ZooKeeper, and `kraft` those of Kafka 4."""
