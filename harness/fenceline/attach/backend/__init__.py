"""The back end through which faults act on attached nodes. See ``fenceline.faults.cluster_handle``."""
