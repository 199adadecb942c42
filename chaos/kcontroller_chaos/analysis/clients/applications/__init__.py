"""Checks what a user's Kafka application did with its messages.

The messages of a topic, in a test or a campaign:
    tracked            the checks: losses, duplicates, order and final values
    messages           groups records into messages; `matching` finds the records of clients' reports
    losses, removals   why a log lacks a record
    arrivals           gives each `expectation` of a campaign to those checks

The progress of a campaign's consumers. The run waits by the same rules that give the verdict:
    consumers          passes events, records and steps to each consumer, live or from a history
    progress           one consumer's clock: its patience, its stalls and its recoveries
    channels           which of its input records have been handled
    consumer_verdicts  lost, stalled or still working, and the words for that
    consumer_figures   the time to recover, the lag and the rebalances
    mishandled         the single messages, for a report
    older_runs         the same facts for the runs of earlier releases
    unchecked          the runs in which too little of the applications was checked
"""
