"""Runs Apache Kafka's releases. This module has the default one.

Releases:
    sources      parses `kafka_release`: a release, jars, an image or a command
    inspection   whether a source exists, its features and its checksum
    image        the id and the start script of an image
    releases     the extra jars that each release needs
    jars         finds a release's jars in a configured directory, or fetches them into the cache
    tools        a release's command-line tools
    smoke_test   checks that a release runs on this machine

Brokers:
    config       checks the settings of a cluster's brokers
    broker       one broker as a supervised process

KRaft:
    kraft        the files of a broker or a controller
    storage      formats their disks
    metadata_*   read the controller's log, its records, and the state that they give

SASL and TLS:
    credentials  the SASL mechanisms, the user's password and the certificates
    security     the settings of the brokers and the clients
"""

DIGEST_KEY = "kafka_digest"
"""The key in `versions` of run.json for the checksum of the jars, or the id of the image."""
JARS_VARIABLE = "KCONTROLLER_KAFKA_JARS"
RELEASE = "3.9.1"
"""The default release."""
RELEASE_VARIABLE = "KCONTROLLER_KAFKA_RELEASE"
"""Selects the Kafka release or source that a cluster's nodes run, unless its settings do."""
