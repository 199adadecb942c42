"""Follows the failures and figures of a report through the earlier runs of its store (docs/4-internals/trends.md).

`query` reads the `facts` of each run into `groups`. `origins` divides those into lineages, and `lineage` follows each
failure through the `revisions` of one. `values` has the results.
"""
