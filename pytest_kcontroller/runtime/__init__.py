"""The runtime abstraction. A node is `async def main(runtime)`, so the same code runs for real and in simulation.

ports         the interfaces of a runtime: clock, rng, ZooKeeper, transport, disk, holds, recorder
real          the real runtime: asyncio, kazoo, sockets, files
system_clock  the machine's clocks, which a test's patches do not reach
scheduler     the simulated runtime: one event loop per process, on a shared virtual clock
nursery       task groups with a deterministic order
holds         named points at which a test can suspend a task
plugin_guard  timeouts and exception containment for plugin code
own_rule      the rule that a selector or strategy states for its own results
process_tree  worker processes that never outlive their parent
tracebacks    the frames of plugin code, as text
debugger      whether a debugger has stopped a thread
atomic_files  writes that readers see whole or not at all
"""
