"""What earlier releases accepted in campaigns and plugins, translated to the current form (docs/compatibility.md).

Aliases for Python modules and names are in `pytest_kcontroller.compat`.
"""
