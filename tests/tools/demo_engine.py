"""Stops `make demo BACKEND=docker` on an unsuitable engine, before it removes the last runs and fails on each seed."""

import sys

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.locality import require_local_engine

if __name__ == "__main__":
    try:
        require_local_engine()
    except EnvironmentFailure as error:
        sys.exit(f"{error}\nBACKEND=docker needs a local engine that runs as root on Linux. `make demo` needs none.")
