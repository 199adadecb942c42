"""The cluster of the `sim` backend, built on `pytest_kcontroller.sim`."""
