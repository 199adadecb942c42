"""The controller's decisions about leaders, ISRs and reassignments, as functions without I/O."""
