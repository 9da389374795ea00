"""Clusters that ``fenceline cluster up`` leaves running in the background, each under a supervisor process."""
