"""Commands that list and try out faults, invariants, mutants and plugins."""
