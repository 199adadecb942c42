"""What earlier releases accepted in campaigns and plugins, translated to the current form.

See docs/3-reference/compatibility.md.

Aliases for Python modules and names are in `pytest_kcontroller.compat`.
"""
