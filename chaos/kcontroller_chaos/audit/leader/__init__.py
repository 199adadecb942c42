"""A model of every partition leader, and the rules that `auditors/leaders.py` checks against it.

The auditor sees a leader from outside: its requests, responses and disk writes. It does not see when the leader decides
on an ISR change or reads a config. So the model of a led partition (`Led`) keeps what the leader may do apart from what
the leader must do:

                        may                          must
    high watermark      be as high as `ceiling`      be at least `floor`
    add a follower      if it is in `may_join`       within a time limit, once the request is `owed`
    remove a follower   after `lagging_since`        within a time limit after `lagging_since`
    respond             once the result is true      within a time limit after `Wait.ready_us`

Each rule first checks what it sees against the model, and then updates the model.

Example: broker 1 leads with the ISR [1, 2]. Its log, its high watermark and follower 2 are at offset 10.

                                    end  floor  ceiling
    a Produce with acks=all adds 5   15     10       10  An acknowledgement now would be a violation. Follower 2 lacks
                                                         records from now on (`behind_us`).
    follower 3 fetches at 10         15     10       10  It has reached the high watermark, so its addition is `owed`.
    follower 2 fetches at 15         15     10       15  The leader may already wait for follower 3, or not yet. So both
                                                         10 and 15 are valid, and the acknowledgement is allowed.
    the leader requests [1, 2, 3]    15     10       15  The change is `pending`, and no longer `owed`.
    follower 3 fetches at 15         15     15       15  The acknowledgement is due.

The rules' methods are named after the stages of a request (`audit/exchanges.py`). A leader that serves a request has
`handled` and then `answered` it. A leader that makes a request has `sent` it and then `received` the response. A request
is `abandoned` if its client disconnects first.

partition  one led partition: its ISR, its followers' positions and the bounds of its high watermark
brokers    the running brokers with their led partitions, from the history and the disks
report     records findings, with the conditions under which a fault excuses them
responses  the rules that all APIs share: errors about the role, the high watermark and waiting
admission  which batches a leader must reject
produce    Produce, and the batches that a leader appends
fetch      Fetch
offsets    ListOffsets and OffsetForLeaderEpoch
isr        AlterPartition and BeginQuorumEpoch
"""
