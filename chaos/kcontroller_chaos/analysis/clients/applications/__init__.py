"""Checks what a user's Kafka application did with its messages.

In a test, `tracked` checks a topic's `messages`. `matching` finds their records in the logs, and `losses` explains those
that are gone. In a campaign, `arrivals` gives each `expectation` to the same checker, and `consumers` checks what a
`command` processed. After a kill, `restarts` decides whether a consumer was still catching up.
"""
