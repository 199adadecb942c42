"""The chaos engine: turns a campaign file and a seed into a verdict.

docs/compatibility.md lists the public modules, and docs/plugins.md shows how to write faults and invariants.

PYTEST_DONT_REWRITE
"""
