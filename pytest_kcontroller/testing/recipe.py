"""Passes a plugin to a new interpreter, which may be unable to import a test module by its name."""

import importlib.machinery
import importlib.util
import pickle
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import accumulate
from typing import Any

from pytest_kcontroller.errors import UsageError
from pytest_kcontroller.plugin.manager import Choice, load_plugins, split_choice


@dataclass(frozen=True, slots=True)
class Recipe:
    """A pickled function that creates the plugin object, and the locations of its module and that module's packages."""

    pickled: bytes
    modules: Mapping[str, tuple[str | None, tuple[str, ...]]]
    """Each module's file, and the directories of its submodules. A namespace package has no file."""
    pickled_options: bytes = pickle.dumps({})

    @property
    def options(self) -> Mapping[str, Any]:
        """The plugin's options. In a worker, read them after `load`, which makes their classes importable."""
        options: Mapping[str, Any] = pickle.loads(self.pickled_options)
        return options

    @classmethod
    def of(cls, plugin: object, options: Mapping[str, Any]) -> Recipe:
        """Returns the recipe for a class with its options, or for an instance. Raises UsageError."""
        kind = plugin if isinstance(plugin, type) else type(plugin)
        if options and kind is not plugin:
            raise UsageError(f"options need the class {kind.__name__}, not an instance", hint="name the class")
        try:
            create = partial(kind, **options) if kind is plugin else partial(pickle.loads, pickle.dumps(plugin))
            pickled = pickle.dumps(create)
        except (pickle.PicklingError, AttributeError, TypeError) as error:
            raise UsageError(
                f"{kind.__qualname__} cannot be passed to another process: {error}",
                hint="define the class at the top level of a module, and give it picklable options",
            ) from error
        names = accumulate(kind.__module__.split("."), lambda package, name: f"{package}.{name}")
        return cls(pickled, {name: _location(name) for name in names}, pickle.dumps(dict(options)))

    @classmethod
    def registered(cls, modules: Sequence[str], selector: bool, choice: Choice) -> Recipe:
        """Returns the recipe for a selector or strategy that one of the plugin modules registers."""
        create = partial(create_registered, modules, selector, choice)
        return cls(pickle.dumps(create), {}, pickle.dumps(split_choice(choice)[1]))

    def load(self) -> Callable[[], Any]:
        """Imports the plugin in the worker process, and returns the function that creates an instance."""
        sys.meta_path.append(self)
        create: Callable[[], Any] = pickle.loads(self.pickled)
        return create

    def find_spec(self, name: str, path: object = None, target: object = None) -> importlib.machinery.ModuleSpec | None:
        """Finds a module that is not on `sys.path`, as with pytest's `--import-mode=importlib`."""
        if name not in self.modules:
            return None
        file, directories = self.modules[name]
        if file is not None:
            return importlib.util.spec_from_file_location(name, file)
        spec = importlib.machinery.ModuleSpec(name, None, is_package=True)
        spec.submodule_search_locations = list(directories)
        return spec


def _location(name: str) -> tuple[str | None, tuple[str, ...]]:
    module = sys.modules.get(name)
    return getattr(module, "__file__", None), tuple(getattr(module, "__path__", ()))


def create_registered(modules: Sequence[str], selector: bool, choice: Choice) -> object:
    """Creates the selector or strategy that a plugin registers under a name, as a node does."""
    plugins = load_plugins(modules)
    return plugins.selectors.make(choice) if selector else plugins.assignments.make(choice)
