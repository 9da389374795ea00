"""Connects to a cluster that already exists, observes it and injects faults, with only SSH and fence agents."""
