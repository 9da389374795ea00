"""Clusters that ``fenceline up`` leaves running in the background, each under a supervisor process."""
