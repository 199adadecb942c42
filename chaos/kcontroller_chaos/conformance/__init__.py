"""Checks a controller against Apache Kafka's: both get the same scenario, and must write and send the same.

recordings   scenarios and their results, as files; `data` has those of Kafka 3.9.1
validation   checks the structure of such a file
generator    draws new scenarios
scene        the steps, on two nodes and several stub brokers
simulated    a scene's cluster in simulation
real         a scene's cluster as processes
player       plays a scenario and logs each step's results
audit        checks a step's requests and deletions against ZooKeeper
fields       which fields of the requests are compared
differences  compares one step of two logs
situation    what a log says about the cluster before a step
causes       recognises the situations in which controllers may differ
deliberate   the table of deliberate differences
comparison   compares two logs, allowing for those
checking     the verdict for one scenario
describe     a verdict as text
"""
