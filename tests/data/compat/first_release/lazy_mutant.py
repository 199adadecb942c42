"""A bug of our own: nobody hears that a replica has left the ISR."""

from pytest_kcontroller.hookspecs import hookimpl
from pytest_kcontroller.runtime.seams import Mutant


def nobody(replicas, broker, state):
    return []


@hookimpl
def kcontroller_mutants():
    replaced = (("controller.told-of-removal", nobody),)
    return [Mutant("TELL-NOBODY", "No replica hears of a new leader epoch.", "our own", replaced)]
