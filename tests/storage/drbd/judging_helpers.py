"""What test_judging.py shares with other tests."""

from __future__ import annotations

from fenceline.model.load import load_topology, parse_topology

FIRST, SECOND = "node1", "node2"


def drbd(**changes):
    raw = load_topology("ledger-drbd").model_dump(mode="json", exclude_unset=True)
    raw["storage"]["drbd"][0] |= changes
    return parse_topology(raw, "a test")
