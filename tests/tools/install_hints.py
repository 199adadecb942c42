"""Finds commands that install the project by name."""

import re

BY_NAME = re.compile(
    r"""(pip3? install|pipx \w+|uv add|poetry add)( +[-.][^ ]*)* +\\?["']?pytest[-_]kcontroller(?![-\w/])"""
    r"(?!\S* @ )"  # NAME @ URL does not look the name up
)
