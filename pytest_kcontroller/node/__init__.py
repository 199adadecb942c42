"""A built-in node: a broker and a controller candidate in one process, as in Kafka.

settings        the node's start-up settings
properties      reads them from Kafka's server.properties
main            `Node`, which assembles the broker and the controller
process         runs a node as a process: `python -m pytest_kcontroller.node SETTINGS.json`
control         the control socket for test harnesses
requests        hold points for incoming requests
first_fetches   records where the user's clients begin to read
produce_faults  injected errors and dropped responses for Produce
"""
