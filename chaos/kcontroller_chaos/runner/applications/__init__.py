"""Waits for a user's Kafka applications during a run. analysis/clients/applications has the rules that it waits by.

waits      their crashes, and the order of the waits for them
watch      following their topics, sinks and requests
consumers  waiting for their progress
producers  waiting for their acknowledgements
restarts   when a fault may restart one
"""
