"""`plan.batch` of run.json. A report computes it again to find the flags of stored runs, so it must not change."""

import hashlib
import json
from collections.abc import Mapping, Sequence
from typing import Any

_ALWAYS = ("backend", "mutant", "noop_fault", "selectors", "assignment", "plugins", "zookeeper_image", "kafka_release")
BATCH_OPTIONS = (*_ALWAYS, "controllers")


def batch_id(campaigns: Sequence[Mapping[str, str]], options: Sequence[Mapping[str, Any]], shards: int) -> str:
    """`options` has the BATCH_OPTIONS of each campaign."""
    values = [[passed.get(name) for name in _ALWAYS] for passed in options]
    values += [[passed["controllers"]] for passed in options if passed["controllers"] is not None]
    return hashlib.sha256(json.dumps([campaigns, values, shards], sort_keys=True).encode()).hexdigest()[:16]
