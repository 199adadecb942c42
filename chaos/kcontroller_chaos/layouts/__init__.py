"""Reads a real cluster's replicas and plans from the output of Kafka's tools. Start with `layout`."""
