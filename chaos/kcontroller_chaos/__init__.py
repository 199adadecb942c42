"""The chaos engine: turns a campaign file and a seed into a verdict.

docs/3-reference/compatibility.md lists the public modules, and docs/2-other-uses/extending.md shows how to write faults
and invariants.

PYTEST_DONT_REWRITE
"""
