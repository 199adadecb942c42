"""The network of a real cluster: a proxy for every link, and relays that observe ZooKeeper sessions."""
