"""Frozen values and small helpers that every layer shares. Only text_files, file_kinds and paths do I/O."""

# The public submodules. `import *` loads them.
__all__ = [
    "assignment",
    "cluster",
    "election",
    "history",
    "internal_errors",
    "kafka_config",
    "kafka_names",
    "new_partitions",
    "selection",
    "suggestions",
    "text",
    "text_files",
    "topic_config",
    "topic_names",
    "topology",
    "toxics",
    "turns",
    "values",
]
