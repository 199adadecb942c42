"""Runs a schedule on a cluster.

The run:
    run                the entry point: assembles one seed's run, runs it into a run directory, and evaluates it
    choices            applying a run's selectors and strategy to those of its campaign
    named              the plugins, invariants and limits that the user named
    engine             running the schedule, and recording the history
    initial_topics     creating the campaign's topics
    health_checks      running the commands of `healthy_after_healing`
    rest               waiting for periodic work at the end, and recording whether the cluster recovered
    final_wait         waiting for the invariants that more time can decide
    overtime           the run's time limit
    provenance         the commit and CI job that run.json records
    unused             notes on campaign keys that have no effect
    short_timeouts     notes on a gate's timeouts that are shorter than Kafka's

When and where a fault starts:
    triggers           waiting for the triggers of `when` and `until`
    znode_triggers     the triggers that changes to znodes fire
    order              keeping the campaign's order when faults take longer than planned
    lateness           moving the rest of the schedule when a fault ends late
    admission          whether a fault may start now
    claims             the resources that active faults hold exclusively
    targets            resolving a target, such as `controller`, to nodes
    coordinators       the broker that `coordinator-of:` names
    logged_roles       the controller and the leaders while ZooKeeper is down

How a fault runs:
    fault_runner       injecting, observing and healing one fault, also for the `chaos` fixture
    wrappers           running a fault on several nodes, at a crash point, or without injecting it
    interruption       a fault on a node that is still recovering from an earlier fault

Client workloads:
    workload_runner    starting workloads, waiting until they are ready, stopping them, and their final reads
    workload_faults    killing, stopping and pausing the copies of a `command` workload
    application_faults unusual input, evicting consumers, and starting a further copy

The package `applications` waits for a user's Kafka applications.
"""
