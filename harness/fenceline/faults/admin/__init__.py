"""Faults that an administrator causes: cluster commands, quorum settings, stopped software and upgrades."""
