"""The broker half of a node. It stores no records, so a live follower counts as caught up.

broker        assembles the parts below
metadata      the metadata cache
replicas      the hosted replicas and the validation of controller requests, without I/O
state         the metadata cache, the replicas and the broker epoch
handlers/     one module per controller request
clients/      one module per client request
isr           sends AlterPartition to add live followers back to the ISR
shutdown      requests a controlled shutdown
log_dir       log directories and their failure
registration  /brokers/ids, /cluster/id and meta.properties
"""
