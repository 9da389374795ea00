"""``fenceline adopt``: a project that runs an existing cluster's configuration unchanged, with an acceptance suite."""
