"""What a run records about its cluster, so that a report can tell it from others."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from fenceline.model.fingerprint import fingerprint
from fenceline.model.load import TopologyError, find_topology, load_topology
from fenceline.model.topology import Topology

#: In ``varied_by``: the scenario itself changes its topology.
OVERRIDES = "the scenario's overrides"


def cluster_fingerprint(name: str, folders: Sequence[Path], loaded: Topology | None) -> dict[str, str]:
    """Return the fingerprint of the topology ``name``. ``loaded`` is that topology, unless it has overrides.

    It is empty if the file is valid only with the overrides.
    """
    try:
        return fingerprint(loaded or load_topology(name, folders), find_topology(name, folders))
    except (OSError, TopologyError):
        return {}
