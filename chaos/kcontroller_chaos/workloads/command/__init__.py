"""The `command` workload: a user's Kafka application, or any program as a client of a user's service.

keys, expect         validate its table in a campaign
workload, copies     start and restart its copies, with the values of the `placeholders`
client               one process and its output
readiness            checks its `ready`
steps, record_steps  parse the operations that it may print; `pairing` records them
final_read           runs its `final_command`
"""
