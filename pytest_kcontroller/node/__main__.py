"""`python -m pytest_kcontroller.node SETTINGS.json` runs one node in the foreground."""

import sys

from pytest_kcontroller.node.process import command
from pytest_kcontroller.runtime.process_exit import exit_despite_threads

if __name__ == "__main__":
    sys.exit(exit_despite_threads(command(sys.argv[1:])))
