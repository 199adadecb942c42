"""Evaluates the history of a run: its verdict, its timeline, and the explanation of a failure.

The verdict:
    verdict          the entry point: computes the verdict of a run
    parts            deciding each of the verdict's five parts
    outcome          combining verdicts, and their exit codes
    coverage         whether enough of the run's plan happened
    usage            whether any of several runs used the plugins, invariants and limits that the user named
    limits           checking figures against `[thresholds]`
    outage_limit     checking the longest outage, and notes on unmeasured outages
    known_failures   matching violations against `[[expected]]`
    attribution      violations that only repeat a known failure under another name
    fallback         excusing a user's invariants after the default strategy placed a topic
    host_trouble     what the host did to the run, and which violations that can explain
    documents        the types of verdicts.json and timeline.json

The explanation:
    explain          the text of a failure for the terminal
    windows          selecting the events around a failure
    timeline         building timeline.json; `application_timeline` adds the applications
    notes            notes on links, clock steps and faults
    stale_leaders    the note on replaced leaders that clients could still reach
    refusals         the requests that nodes rejected
    respawns         the exits after which a node was restarted automatically
    server_lines     the nodes that a fault on a ZooKeeper server reached
    plugin_calls     the calls and results of the chosen selectors and strategies
    rejections       the requests that the chosen strategy rejected
    cluster_states   the cluster's state when each fault was injected

The measurements:
    run_kinds        what is measured for a Kafka cluster, and what for a user's program
    figures          the list of a run's figures, and those of a Kafka cluster
    program_figures  the figures of a user's service
    measuring        calling a figure's `measure` function, which may fail
    recovery         faults, controller elections and recovery times
    recovery_waits   the time in which a recovery waited for a node that was down
    leader_changes   the partition leader elections that repair a failure
    placement        the number of leaders and replicas on each broker over time
    final_balance    the balance at the end of the run
    plan_duration    the duration of `execute_plan` actions
    work             the amount of completed work, for `kcontroller compare`
"""
