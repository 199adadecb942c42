"""The result of comparing two variants. `search.compare` runs them.

`result` holds the data, `statistics` computes it, `storage` writes and reads comparison.json, and `wording` describes
it for the terminal and the report. Only `statistics` needs SciPy.
"""
