"""Computes the plans of `kcontroller rebalance`, and applies a plugin's own rule to them. It is internal.

`strategy_plan` and `selector_plan` each return a `proposal`, and `figures` compares it with today's layout.
"""
