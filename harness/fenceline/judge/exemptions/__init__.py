"""Reasons why an invariant is not required of the cluster, or why a violation is in doubt."""
