"""Administrative operations that write znodes, as Kafka's ZooKeeper-based tools do."""
