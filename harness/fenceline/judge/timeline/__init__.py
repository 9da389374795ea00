"""Facts and intervals built from the event log: power, ownership, quorum, faults, requests and outages."""
