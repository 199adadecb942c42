"""The ZooKeeper client interface (session), batched and fenced access on top of it (store), and Kafka's znode formats."""
