"""Stops `make demo BACKEND=docker` on an unsuitable engine, before it removes the last runs and fails on each seed."""

import sys

from pytest_kcontroller.errors import EnvironmentFailure
from pytest_kcontroller.infra.docker.locality import find_locality, require_local_engine

if __name__ == "__main__":
    try:
        require_local_engine()
        if not find_locality().shares_files:
            sys.exit("SELinux denies containers the mounts that BACKEND=docker needs. `make demo` needs no engine.")
    except EnvironmentFailure as error:
        sys.exit(f"{error}\nBACKEND=docker needs a local engine that runs as root on Linux. `make demo` needs none.")
