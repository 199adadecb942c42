"""The supported Kafka messages in Kafka's JSON definition format, two files per API. wire/generate compiles them."""
