"""Who owned a znode, who claimed to lead, and what kept a node from leading. The `[[invariants]]` kinds read these."""
