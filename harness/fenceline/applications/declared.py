"""Support for applications that are declared in YAML instead of Python.

This module provides their files, the parameters of their resource agents, and the one-time preparation of their disks.
Files and boot commands go into the seed, the data with which a machine is set up.
"""

from __future__ import annotations

import shlex

from fenceline.applications.resource_agent import prepare_agent
from fenceline.guest.seed import SeedDisk
from fenceline.model.declared_daemons import AgentResource, fill_markers
from fenceline.model.project_files import ProjectFiles
from fenceline.model.topology import Topology

PREPARE_AGENT = "ocf:fenceline:prepare"
_AGENT_FILE = "/usr/lib/ocf/resource.d/fenceline/prepare"


def placeholder_values(topology: Topology, name: str, resource: AgentResource) -> dict[str, str]:
    """Return the values of the placeholders in the texts of ``resource``.

    Topology validation rejects a placeholder that has no value.
    """
    service, values = topology.services[name], {"service": name, "nodes": ",".join(topology.cluster_nodes)}
    if resource.port is not None:
        values["port"] = str(resource.client_port or resource.port)
    if disk := resource.local_disk or service.filesystem or service.local_disk:
        values["mountpoint"] = disk.mountpoint
    if service.vip is not None:
        values["address"] = str(service.vip.address)
    return values


def seed_declared(seed: SeedDisk, topology: Topology, name: str) -> None:
    """Add the files and boot commands of the declared applications of the service ``name`` to ``seed``."""
    for resource in topology.services[name].group:
        if not isinstance(resource, AgentResource):
            continue
        placeholders = placeholder_values(topology, name, resource)
        for path, content in resource.files.items():
            if isinstance(content, str):
                seed.add(path, fill_markers(content, placeholders), 0o755 if content.startswith("#!") else 0o644)
            else:
                _seed_project_files(seed, path, content, placeholders)
        seed.setup += [fill_markers(line, placeholders) for line in resource.setup]
        if resource.prepare is not None:
            seed.add(_AGENT_FILE, prepare_agent(), 0o755)


def _seed_project_files(seed: SeedDisk, path: str, files: ProjectFiles, placeholders: dict[str, str]) -> None:
    for entry in files.entries_at(path):
        if entry.content is None:
            seed.setup.append(f"mkdir -p -m {entry.mode:o} {shlex.quote(entry.name)}")
        else:
            seed.add(entry.name, _with_placeholders(entry.content, placeholders), entry.mode)


def _with_placeholders(content: bytes, placeholders: dict[str, str]) -> bytes:
    """Replace the placeholders in a text. A binary file stays as it is: a change of its length would break it."""
    try:
        return content if b"\0" in content else fill_markers(content.decode(), placeholders).encode()
    except UnicodeDecodeError:
        return content


def parameters(topology: Topology, name: str, resource: AgentResource) -> dict[str, str]:
    """Return the parameters of the agent of ``resource``."""
    placeholders = placeholder_values(topology, name, resource)
    return {key: fill_markers(text, placeholders) for key, text in resource.parameters.items()}


def prepare_parameters(topology: Topology, name: str, resource: AgentResource) -> dict[str, str]:
    """Return the parameters of the agent that prepares the disk of ``resource``."""
    assert resource.prepare is not None
    placeholders = placeholder_values(topology, name, resource)
    return {
        "creates": fill_markers(resource.prepare.creates, placeholders),
        "run": fill_markers(resource.prepare.run, placeholders),
        "state": f"/run/fenceline-prepared-{shlex.quote(name)}",
    }
