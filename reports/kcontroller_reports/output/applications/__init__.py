"""Shows a user's Kafka application on the page. evaluation/application_timeline.py writes the data.

lanes     its copies and its lag in a timeline
evidence  the cause, the messages and the logs in a failure's card
names     its command line in place of its workload's id
"""
