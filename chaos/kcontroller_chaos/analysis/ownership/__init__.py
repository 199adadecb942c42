"""Who owned a znode, who claimed to lead, and what kept a node from leading. The `[[invariants]]` kinds read these.

Start with `timelines`, whose docstring has an example.

The evidence:
    znodes             the lifetimes of znodes, and their roles in the lock recipes
    sessions           the ZooKeeper sessions of each node
    owners             the owners of each znode or lock, from ZooKeeper's transaction log
    leadership_claims  the periods in which a program reports that it leads

The leaders:
    timelines          one timeline per lock, which joins its owners with the claims
    terms              when each leader stopped leading, and which node led next
    epochs             owners that claim a lower epoch than an earlier owner
    losses             what a leader did while it was without ZooKeeper or without its znode

The failovers:
    departures         why a term ended, and when the failover began
    failovers          the duration of each failover
    vacancies          the periods without a leader, and for how long another node could have taken over
    places             the znodes outside a lock that may decide which node leads next
    interruptions      how much of a failover is excused by a fault on a possible successor
"""
