"""The interface to a cluster's networks, and its implementation with bridges in a host namespace."""
