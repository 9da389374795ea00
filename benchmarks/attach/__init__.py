"""Benchmarks of ``fenceline attach``. The "real" cluster is one that ``fenceline up`` has started."""
