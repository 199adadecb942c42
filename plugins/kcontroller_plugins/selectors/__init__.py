"""The built-in leader selectors, one per module."""
