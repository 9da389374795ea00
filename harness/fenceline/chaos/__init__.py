"""Chaos testing with random faults.

A schedule lists faults with their times, and is generated from a seed and a profile (weights of faults). An episode is
one run of a schedule, and a campaign runs many episodes. A failing schedule can be shrunk to a minimal one.
"""
