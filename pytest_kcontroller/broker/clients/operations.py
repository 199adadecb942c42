"""The operations that a client is authorized for (KIP-430). Nodes have no authorizer, so all are allowed.

Each value has one bit for each code of org.apache.kafka.common.acl.AclOperation. Source: AclEntry.supportedOperations.
"""

_READ, _WRITE, _CREATE, _DELETE, _ALTER, _DESCRIBE = (1 << code for code in range(3, 9))
_CLUSTER_ACTION, _DESCRIBE_CONFIGS, _ALTER_CONFIGS, _IDEMPOTENT_WRITE = (1 << code for code in range(9, 13))
_COMMON = _CREATE | _ALTER | _DESCRIBE | _DESCRIBE_CONFIGS | _ALTER_CONFIGS

TOPIC_OPERATIONS = _COMMON | _READ | _WRITE | _DELETE
CLUSTER_OPERATIONS = _COMMON | _CLUSTER_ACTION | _IDEMPOTENT_WRITE
NOT_REQUESTED = -(2**31)
