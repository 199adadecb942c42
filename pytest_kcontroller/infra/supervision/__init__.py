"""Child processes that never outlive their owner. Each has its own supervisor and is tagged with the owner's session
id.

processes    starts, signals and stops children, and finds leftover ones
supervisor   the process between owner and child; kills the child's group when the owner dies
forked       starts this package's Python programs as forks of fork_server, which has already imported them
directories  temporary directories that are removed when the owner dies
masked_logs  a run's logs, as masked copies of temporary files
tree         the ancestors and descendants of a process
signalling   stops and signals a set of processes that may fork meanwhile
deadline     a start-up timeout that allows for CPU starvation
"""
