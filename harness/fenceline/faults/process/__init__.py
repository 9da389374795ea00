"""Faults of processes: killed or hung daemons, and failing resource agents."""
