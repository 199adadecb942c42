"""Generates descriptions of users' projects that have a plugin, which reads one data file."""

from dataclasses import asdict, dataclass
from random import Random  # noqa: TID251 - seeded, and outside any run

COUNT = 30
SEED = 1
LAYOUTS = {
    "flat": ("kct_shop", "kct_shop", ""),
    "src": ("kct_shop", "src/kct_shop", '"" = "src"'),
    "renamed": ("kct_shop", "lib", 'kct_shop = "lib"'),
    "namespace": ("kct_acme.shop", "src/kct_acme/shop", '"" = "src"'),
}
"""The package's name, its directory, and setuptools' `package-dir`."""
SOMETIMES = (False, False, False, False, True)
DIMENSIONS = {
    "layout": tuple(LAYOUTS),
    "install": ("absent", "editable", "installed"),
    "plugin": ("tests/conftest.py", "conftest.py", "top-level module", "module in package", "entry point"),
    "tests_are_package": (False, True),
    "working_directory": (".", ".", "tests"),
    "home": ("elsewhere", "elsewhere", "above project", "above project", "project"),
    "place": ("beside plugin", "package", "config", "config", "root", "outside", "home"),
    "storage": ("plain", "plain", "plain", "link into project", "link out of project", "..data link"),
    "only_group_reads": SOMETIMES,
    "named": ("nothing", "file", "file", "file", "directory", "directory", "package"),
    "declared": ("ini key", "ini key", "option", "ini key and option"),
    "reach": ("relative path", "__file__", "resolve()", "Path.home()"),
    "reading": ("at import", "at election", "with default"),
    "edit": ("none", "in place", "rename"),
    "log": ("none", "none", "none", "none", "beside plugin", "named directory"),
    "named_module": SOMETIMES,
    "linked_subpackage": SOMETIMES,
    "many_links": SOMETIMES,
}
"""The values of each field of Project. A repeated value is more likely."""


@dataclass(frozen=True)
class Project:
    layout: str
    install: str
    plugin: str
    tests_are_package: bool
    working_directory: str
    home: str
    place: str
    """Where the data file is."""
    storage: str
    """Whether the data file is a link. Kubernetes mounts a ConfigMap with links through `..data`."""
    only_group_reads: bool
    """Whether the user can read the data file only through a supplementary group."""
    named: str
    """What the node requirements name: the data file, its directory, or its directory with an `__init__.py`."""
    declared: str
    """Where the node requirements are. With both, the option names only a variable."""
    reach: str
    """How the plugin finds the data file."""
    reading: str
    """When a missing data file raises an error. With a default, it never does."""
    edit: str
    """How the test changes the data file while the cluster runs."""
    log: str
    named_module: bool
    """Whether the plugin imports a module whose .py file the node requirements name."""
    linked_subpackage: bool
    many_links: bool
    """Whether the data file's directory also has many links into a cache."""

    @property
    def plugin_is_in_package(self):
        return self.plugin in ("module in package", "entry point")

    @property
    def imports_installed_copy(self):
        """False if the root is on the import path and has the package, which then shadows the installed copy."""
        root_is_on_path = self.tests_are_package or self.plugin in ("conftest.py", "top-level module")
        return self.install == "installed" and not (self.layout == "flat" and root_is_on_path)

    @property
    def data_is_in_package(self):
        return self.place == "package" or (self.place == "beside plugin" and self.plugin_is_in_package)

    @property
    def only_reads_project(self):
        """Whether the plugin writes nothing, and reads nothing outside the project."""
        reads_outside = self.place in ("outside", "home") or self.storage == "link out of project"
        return self.log == "none" and not reads_outside


def is_possible(project):
    """Returns whether a user could have written this project, and run it on the backend `process`."""
    is_installed = project.imports_installed_copy
    data_is_installed = is_installed and project.data_is_in_package
    plugin_is_installed = is_installed and project.plugin_is_in_package
    can_be_package = project.data_is_in_package or project.place in ("config", "outside")
    is_beside_tests = project.place == "beside plugin" and project.plugin == "tests/conftest.py"
    has_init = project.data_is_in_package or (is_beside_tests and project.tests_are_package)
    contradictions = [
        project.install == "absent" and project.layout == "renamed",
        project.install == "absent" and project.plugin == "entry point",
        (project.place == "home") != (project.reach == "Path.home()"),
        project.named == "package" and not can_be_package,
        project.named == "directory" and has_init,
        project.only_group_reads and project.edit != "none",
        data_is_installed and (project.storage != "plain" or project.many_links),
        data_is_installed and project.reach == "relative path",
        plugin_is_installed and not data_is_installed and project.reach in ("__file__", "resolve()"),
    ]
    return not any(contradictions)


def draw(generator, fixed):
    """Returns a possible project that has the `fixed` values."""
    while True:
        values = {dimension: generator.choice(choices) for dimension, choices in DIMENSIONS.items()}
        project = Project(**values | fixed)
        if is_possible(project):
            return project


def missing_values(projects):
    """Returns each (dimension, value) that none of the projects has."""
    present = {pair for project in projects for pair in asdict(project).items()}
    pairs = [(dimension, value) for dimension, values in DIMENSIONS.items() for value in values]
    return [pair for pair in pairs if pair not in present]


def generate():
    """Returns the projects by name. Each has a value that the earlier ones lack, until no value is left."""
    generator = Random(SEED)
    projects = {}
    for number in range(1, COUNT + 1):
        missing = missing_values(projects.values())
        projects[f"project-{number:02}"] = draw(generator, dict(missing[:1]))
    return projects
