"""Drills: short scenarios that any Kafka application must survive (docs/3-reference/applications.md).

A campaign with `[drills]` describes only the application. Merged with one drill's file, it is an ordinary campaign.
drill_tables.py, beside this package, declares the tables `[drills]` and `[drill]`.

    files        finding and reading the drills of the package, of plugins and of a campaign
    merging      which drills apply to a campaign, and the campaign of each
    builtin/     the package's drills, in the order in which they start
"""
