"""What Then steps expect, and how the judge decides it. Each predicate is a function of the log and a window."""

from fenceline.judge.expectations import clients, data, invariants, nodes, samples  # noqa: F401 - they register
