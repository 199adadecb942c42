"""The invariants on a user's Kafka application. analysis/clients/applications derives their facts.

applications_stay_up       it does not crash
consumers_process_records  it handles each record of `consumes`
expected_messages_arrive   its outputs are those of `expect`
producers_recover          its sends succeed again after the faults
"""
