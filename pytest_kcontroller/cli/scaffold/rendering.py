"""Fills in the files in templates/. Callers pass only validated names, so no value needs quoting."""

from pathlib import Path
from string import Template

TEMPLATES = Path(__file__).with_name("templates")


def render(template: str, /, **values: str) -> str:
    return Template((TEMPLATES / f"{template}.tmpl").read_text(encoding="utf-8")).substitute(values)
