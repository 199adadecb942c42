"""The built-in leader selectors and replica assignment strategies. They use only the public hooks.

Select them by name instead of importing them. They also serve as examples for plugin authors.

PYTEST_DONT_REWRITE
"""
