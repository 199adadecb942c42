"""The built-in mutants: known Kafka bugs that can be reintroduced, one per module.

A node loads this package only when its settings name a mutant.
"""

import importlib
import pkgutil

from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.seams import Mutant


@hookimpl
def kcontroller_mutants() -> list[Mutant]:
    """Returns the `MUTANT` of every module in this package, sorted by module name."""
    modules = sorted(module.name for module in pkgutil.iter_modules(__path__, f"{__name__}."))
    return [importlib.import_module(name).MUTANT for name in modules]
