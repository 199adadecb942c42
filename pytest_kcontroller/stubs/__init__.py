"""Stub brokers: they look like brokers to any controller that speaks Kafka's protocol, but only record and respond.

- `requests`: received requests of Kafka 0.10.2 to 3.9, split by partition
- `responses`: success responses, and the rules with which a test overrides them
- `broker`: one stub broker's registration, listener and requests to the controller
"""
