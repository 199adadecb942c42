"""Plugin discovery, loading and selection by name.

Loading plugins:
    manager           the entry point: loads plugins, and looks up what they offer by name
    installed         the cached entry points of installed plugins
    importing         importing a module or conftest.py that a setting names
    child_processes   the variables with which a child process or a printed command imports the same plugins
    copies            making child processes use the parent's copy of a module that exists twice
    hook_calls        calling a hook so that each result and error can be traced to its plugin
    precedence        which plugin gets a name that two provide
    options           validating and storing the options of a selector or strategy
    versions          the version of each plugin, which a run stores

Reporting their problems:
    failures          describing an exception from a plugin's import, hooks or constructor
    declarations      rejecting a selector or strategy with a misspelt or invalid attribute
    misspellings      telling a misspelt attribute from a helper, also in faults, invariants and workloads
    attribute_reads   whether a plugin's own code reads an attribute
    survey            inspecting each plugin in isolation, so that a broken one hides no other

Calling assignment strategies (selectors are called in `controller.decide`):
    assigning         placing new partitions, with the built-in strategy as the fallback
    rebalancing       placing the partitions of an existing cluster, without a fallback
    default_strategy  the placement of a cluster that chooses no strategy
    requests          copying and encoding a strategy's input
    placement_judge   checking each result against the contract's rules and the strategy's own
"""
