"""Faults of fence devices: BMCs, power distribution units and watchdogs."""
