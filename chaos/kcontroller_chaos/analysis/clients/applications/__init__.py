"""Checks what a user's Kafka application did with its messages.

The messages of a topic, in a test or a campaign:
    tracked              the checks: losses, duplicates, order and final values
    topic, logs          their input; `stored_logs` keeps the logs in a run
    messages             groups records into messages; `matching` and `reported_identities` place clients' reports
    losses, removals     why a log lacks a record
    alternatives         messages that may arrive in another topic
    sinks                the record on which a consumer ends for each key
    ownership            the records of earlier tests on a shared cluster
    arrivals             gives each `expectation` of a campaign to those checks

The progress of a campaign's consumers. The run waits by the same rules that give the verdict:
    consumers            passes events, records and steps to each consumer, live or from a history
    progress             one consumer's clock: its patience, its stalls and its recoveries
    channels             which of its input records have been handled; `skips` dates a gap
    consumer_verdicts    lost, stalled or still working, and the words for that
    exited_consumers     one that exited by itself during a fault
    consumer_figures     the time to recover, the lag and the rebalances
    mishandled           the single messages, for a report
    older_runs           the same facts for the runs of earlier releases

Its producers:
    activity             the work that one has shown
    recovery             whether it works again after a healing
    writes_at_faults     the partitions that it was writing when a fault hit their leader

`unchecked` finds the runs in which too little of the applications was checked.
"""
