"""The shipped example of a declared service, without its machines."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from unittest import mock

from fenceline.core.places import shipped
from fenceline.model import load
from fenceline.model.installation.provision_cache import ProvisionResult, RunningUnit
from fenceline.model.topology import Topology

EXAMPLE = shipped("docs") / "examples" / "etcd"
_RESULT = ProvisionResult.model_construct(
    description={},
    problem="neither Pacemaker, keepalived nor Patroni runs on the members",
    units={"etcd": RunningUnit(process="etcd", ports=[2379, 2380]), "ssh": RunningUnit(process="sshd", ports=[22])},
)


def etcd_topology(folder: Path = EXAMPLE / "topologies", **changes: Any) -> Topology:
    """Return the topology ``store`` in ``folder`` with ``changes``, as if it had been provisioned."""
    with mock.patch.object(load, "read_result", return_value=_RESULT):
        return load.load_with_overrides("store", [folder], changes, "the test")
