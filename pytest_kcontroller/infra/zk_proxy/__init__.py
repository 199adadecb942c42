"""The implementation of `zk_proxy`: a proxy in front of each ZooKeeper server, for programs in any language.

Traffic flows from the program through a toxiproxy proxy (which has the faults) and a relay (where traffic.py tracks
sessions) to ZooKeeper. Faults are verified with probes on both sides of the proxy (verification.py) and with
ZooKeeper's four-letter words.

- Cut: probes fail on an old and a new proxied connection, but succeed directly.
- Delay, bandwidth: timing of probes, and of a temporary znode outside the chroot.
- Reset: the proxy's other side, and ZooKeeper's connection list.
- Heal: a probe returns without delay.
- Expiry: ZooKeeper's `dump` no longer lists the session.

Probes request a nonexistent session, so they leave no state. With an ensemble, probes go to all servers except those
that the test paused. If another server stops responding, the first check waits for its timeout. Later checks give that
server only 0.2 s more than the others.
"""
