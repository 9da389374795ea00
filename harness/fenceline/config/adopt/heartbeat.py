"""Adoption of a Heartbeat cluster. Heartbeat runs the input's ha.cf, haresources and authkeys; see ha.cf(5)."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.adopt.adoption import Adoption
from fenceline.config.adopt.cib_topology import CibTopology
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.network_layout import Layout
from fenceline.config.adopt.supplied import Edit, Supplied, disabled, renamed
from fenceline.config.describe.heartbeat import HeartbeatCluster, fence_devices, interfaces
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.ha_cf import parse_ha_cf
from fenceline.config.formats.names import is_address
from fenceline.config.source.line_files import LineFile
from fenceline.model.addressing import CLIENT_NAME, address, device, ping_address
from fenceline.model.topology import Topology
from fenceline.stacks.heartbeat.config import DEBUG_LOG, IPFAIL, LOG

_SCRIPTS = "/etc/ha.d/resource.d"
#: Heartbeat looks for the word "running" in the output of ``status``.
_UNIT_SCRIPT = """\
#!/bin/sh
for action; do :; done
[ "$action" = status ] || exec systemctl "$action" {unit}
systemctl is-active -q {unit} && echo running || {{ echo stopped; exit 3; }}
"""


def adopt_heartbeat(
    cluster: HeartbeatCluster, name: str, dispositions: Dispositions, forced_stubs: frozenset[str]
) -> Adoption:
    """Adopt ``cluster``. See ``make_project`` for the arguments."""
    config, cib, settings, tokens = cluster.config, cluster.config.require_cib, cluster.settings, cluster.tokens
    stubs = frozenset(each.id for each in cib.resources if forced_stubs & {each.id, each.type})
    described = CibTopology(cluster, name, dispositions, stubs)
    links = [network for network in described.raw["networks"].values() if network["role"] == "heartbeat"]
    for link, interface in zip(links, interfaces(settings), strict=False):
        if interface != described.layout.device and re.fullmatch(r"(?!lo$)[A-Za-z][\w.-]{0,14}", interface):
            link["device"] = interface
    topology, installation = described.install()
    for file in config.ha_cf:
        for machine in _machines_of(file, config.ha_cf, described.layout):
            installation.supply(_ha_cf(file, machine, described.layout, topology), machine)
    edits = [
        edit for resource in cib.resources for edit in _token_edits(resource, tokens[resource.id], described, topology)
    ]
    for file in config.haresources:
        supplied = Supplied(file.source, "/etc/ha.d/haresources", (*edits, *_renames(described.layout)), file.node)
        installation.supply(supplied)
    for file in config.authkeys:
        installation.supply(Supplied(file.source, "/etc/ha.d/authkeys", node=file.node, mode=0o600))
    for resource in cib.resources:
        _add_script(resource, tokens[resource.id].partition("::")[0], described, installation)
    return described.adoption(installation)


def _machines_of(file: LineFile, files: list[LineFile], layout: Layout) -> list[str]:
    """Return the machines that run ``file``: its own, and for the first file those that have none."""
    owners = [layout.machine(other.node or "") for other in files]
    own = owners[files.index(file)]
    return [
        machine for machine in layout.members.machines if machine == own or (machine not in owners and file is files[0])
    ]


def _renames(layout: Layout) -> list[Edit]:
    return [renamed(name, machine, "that is the machine's name") for name, machine in layout.names.items()]


def _ha_cf(file: LineFile, machine: str, layout: Layout, topology: Topology) -> Supplied:
    """Return ``file`` as ``machine`` runs it."""
    settings = parse_ha_cf(file.source)
    peer = next(other for other in topology.cluster_nodes if other != machine)
    networks = topology.networks_with("heartbeat")
    client = str(ping_address(topology, CLIENT_NAME))
    edits = [
        disabled("logfile|debugfile|logfacility|use_logd", "the observers read Fenceline's log"),
        disabled("serial|baud", "the machines have no serial lines"),
        disabled(r"respawn(?!.*/ipfail)|apiauth\s+dopd", "the guests do not have the program"),
        Edit(r"(respawn\s+\S+\s+)\S*/ipfail", rf"\g<1>{IPFAIL}", "that is its path in Debian"),
        Edit(r"^(\s*(ping|ping_group\s+\S+)\s+)[^#]+", rf"\g<1>{client}", "the nodes ping the client"),
        *_renames(layout),
    ]
    for line in settings.get("ping", ())[1:]:
        edits.insert(0, disabled("ping", "the nodes ping only the client", line.location.line))
    for interface, network in zip(interfaces(settings), networks, strict=False):
        why = "each link has a network of its own, so that it can be cut"
        own = {str(address(topology, node, network)) for node in topology.cluster_nodes}
        for line in settings.get("ucast", ()):
            words = line.text.split()
            if words[:1] == [interface] and words[-1] not in own and layout.machine(words[-1]) is None:
                edits.insert(0, renamed(words[-1], str(address(topology, peer, network)), why, line.location.line))
        edits.append(Edit(rf"(?<=\s){re.escape(interface)}(?=\s|$)", device(topology, machine, network), why))
    added = [f"logfile {LOG}", f"debugfile {DEBUG_LOG}", "logfacility none"]
    if "serial" in settings and not interfaces(settings):
        added.append(f"bcast {device(topology, machine, networks[0])}")
    devices = fence_devices(settings)
    edits[:0] = [
        disabled(r"stonith\w*", "a virtual BMC replaces the device", line.location.line) for _, line in devices
    ]
    if any(node == "*" or layout.machine(node) == machine for node, _ in devices):
        added.append(f"stonith_host {machine} external/ipmi {peer} @bmc {peer}@ @bmc-user@ @bmc-password@ lanplus")
    return Supplied(file.source, "/etc/ha.d/ha.cf", tuple(edits), added=tuple(added), mode=0o600)


def _token_edits(resource: Primitive, token: str, described: CibTopology, topology: Topology) -> Iterator[Edit]:
    """Yield the change of the entry ``token`` of haresources, if the test cluster needs one."""
    script, *arguments = token.split("::")
    changed, layout = described.volumes.parameters_of(resource, topology), described.layout
    new = token
    if resource.id in layout.vips:
        is_usable = resource.value("cidr_netmask", "24") == "24" and resource.value("nic") in ("", layout.device)
        new = token if is_usable and token.count("/") < 3 else f"IPaddr2::{layout.vips[resource.id]}/24"
    elif script == "drbddisk" and arguments:
        new = f"drbddisk::{changed.get('drbd_resource', arguments[0])}"
    elif changed:
        values = (changed.get(key, resource.value(key)) for key in ("device", "directory", "fstype", "options"))
        new = "::".join([script, *values]).rstrip(":")
    if new != token:
        yield Edit(rf"(?<!\S){re.escape(token)}(?!\S)", lambda _: new, "the test cluster has other networks and disks")


def _add_script(resource: Primitive, script: str, described: CibTopology, installation: Installation) -> None:
    """Add the resource script: the input's own, or one that starts the unit which runs ``resource``."""
    if resource.id in described.layout.vips and script != "IPaddr2":
        installation.run(f"ln -sfn IPaddr2 {_SCRIPTS}/IPaddr")
        installation.not_tested.append("the script IPaddr, which needs ifconfig: IPaddr2 replaces it")
    if not re.fullmatch(r"\w[\w.@-]*", script) or is_address(script):
        return
    agent = described.agent_of(resource)
    if agent.startswith("systemd:"):
        installation.add(f"{_SCRIPTS}/{script}", _UNIT_SCRIPT.format(unit=agent.removeprefix("systemd:")))
        described.dispositions.record(resource.location, "stood in", f"the script {script} is replaced by {agent}")
    elif agent.startswith("lsb:"):
        installation.run(f"ln -sfn /etc/init.d/{script} {_SCRIPTS}/{script}")
    if not agent.startswith("ocf:"):
        return
    for file in described.config.service_files:
        if file.basename == script and file.source.text.startswith("#!"):
            installation.supply(Supplied(file.source, f"{_SCRIPTS}/{script}", node=file.node))
