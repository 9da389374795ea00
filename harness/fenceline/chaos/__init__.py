"""Chaos testing: schedules of faults that are generated from a seed, run as episodes, and shrunk when they fail."""
