"""The contract that every live fault must pass: it is confirmed, and it leaves the cluster as it was."""
