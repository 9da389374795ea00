"""What faults take from a cluster, and which services it should run without that. These are predictions."""
