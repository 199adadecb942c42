"""Apache Kafka's brokers as nodes. cluster/kraft adds what differs in Kafka 4.

nodes            configures and starts the brokers
processes        one broker's process
routes, relay    lead the brokers' connections over their links
internal_topics  the topics of groups and transactions
client_relay     the relay between a user's clients and the brokers
security         checks the setting `security`; infra/kafka has the mechanisms and the credentials
controlled       brokers under built-in controllers
"""
