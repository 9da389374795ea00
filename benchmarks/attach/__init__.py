"""Benchmarks of ``fenceline attach``. The "real" cluster is one that ``fenceline cluster up`` has started."""
