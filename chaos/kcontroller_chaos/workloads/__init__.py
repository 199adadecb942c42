"""Workloads: clients that use the cluster while the faults run (docs/2-other-uses/kafka-records.md).

The built-in workloads register through the same hook as plugins. Public: `Workload`, `Process`, `Invocation`,
`parameter`.
"""

from kcontroller_chaos.faults import parameter
from kcontroller_chaos.workloads.admin import AdminClient
from kcontroller_chaos.workloads.command.workload import Command
from kcontroller_chaos.workloads.consume import Consume
from kcontroller_chaos.workloads.probe.workload import Probe
from kcontroller_chaos.workloads.process import Invocation, Process
from kcontroller_chaos.workloads.produce import Produce
from kcontroller_chaos.workloads.workload import Workload
from pytest_kcontroller.hookspecs import hookimpl

__all__ = ["Invocation", "Process", "Workload", "parameter"]


@hookimpl
def kcontroller_workloads() -> list[type[Workload]]:
    return [Produce, Consume, Probe, Command, AdminClient]
