"""The `command` workload: any program as a client, which prints its operations as JSON lines."""
