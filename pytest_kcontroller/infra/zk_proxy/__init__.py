"""The implementation of `zk_proxy`: a proxy in front of each ZooKeeper server, for programs in any language.

Traffic flows from the program through a toxiproxy proxy (which has the faults) and a relay (where traffic.py tracks
sessions) to ZooKeeper. Faults are verified with probes on both sides of the proxy (verification.py) and with
ZooKeeper's four-letter words.
"""
