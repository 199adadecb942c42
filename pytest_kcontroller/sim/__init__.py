"""The simulated network, disks and ZooKeeper that nodes use in virtual time. See ARCHITECTURE.md."""
