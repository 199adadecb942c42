"""Analyses the operations of clients, once, for all invariants and figures on them.

`records` is the core, and imports neither `applications` nor `programs`. `analysis` runs the checks of a campaign's
records and applications in one pass.
"""
