"""Adoption of a Heartbeat cluster. Heartbeat runs the input's ha.cf, haresources and authkeys; see ha.cf(5).

An equivalent CIB of haresources supplies the disks, the applications and the services to observe.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from fenceline.config.adopt.adoption import CONFIG, Adoption
from fenceline.config.adopt.cib_topology import CibTopology
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.network_layout import Layout
from fenceline.config.adopt.supplied import Edit, Supplied, disabled, renamed
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.builder import CibBuilder, add_agent, add_element, add_pairs
from fenceline.config.formats.cib.fencing import TEST_ONLY_AGENTS
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.formats.ha_cf import MEDIA, TIMES, HaCfLine, parse_ha_cf
from fenceline.config.formats.names import identifier, is_address
from fenceline.config.source.equivalent_cib import haresources_parameters
from fenceline.config.source.failover_budget import Durations
from fenceline.config.source.line_files import LineFile
from fenceline.config.source.source_config import BlockFile, SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.model import booleans
from fenceline.model.addressing import CLIENT_NAME, address, device, ping_address
from fenceline.model.topology import Topology
from fenceline.model.units import format_duration
from fenceline.stacks.heartbeat.config import DEBUG_LOG, IPFAIL, LOG

_SCRIPTS = "/etc/ha.d/resource.d"
#: How long the test cluster takes to cycle the power of a machine, and at least to start a resource.
_POWER_CYCLE_S, _START_S = 0.5, 0.75
_MIN_KEEPALIVE_S = 0.05  # the limit of a topology
#: Heartbeat looks for the word "running" in the output of ``status``.
_UNIT_SCRIPT = """\
#!/bin/sh
for action; do :; done
[ "$action" = status ] || exec systemctl "$action" {unit}
systemctl is-active -q {unit} && echo running || {{ echo stopped; exit 3; }}
"""
_Settings = dict[str, list[HaCfLine]]


def adopt_heartbeat(
    config: SourceConfig, name: str, budget: str | None, dispositions: Dispositions, forced_stubs: frozenset[str]
) -> Adoption:
    """Adopt the cluster of ``config``, which has an ha.cf and a haresources file.

    Raises:
        FencelineError: If it does not have two nodes and a service, or a duration is invalid.
    """
    if len(config.members) != 2:
        raise FencelineError(
            f"{config.ha_cf[0].source.name}: haresources are for two nodes, and its `node` lines name "
            f"{', '.join(config.members) or 'none'}: list both nodes"
        )
    settings = parse_ha_cf(config.ha_cf[0].source)
    cib, tokens = _equivalent_cib(config, _fails_back(settings))
    with_cib = replace(config, cib=cib, corosync=BlockFile(config.ha_cf[0].source, _nodelist(config)))
    stubs = frozenset(each.id for each in cib.resources if forced_stubs & {each.id, each.type})
    described = _HeartbeatTopology(with_cib, name, budget, dispositions, stubs)
    links = [network for network in described.raw["networks"].values() if network["role"] == "heartbeat"]
    for link, interface in zip(links, _interfaces(settings), strict=False):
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


class _HeartbeatTopology(CibTopology):
    """Describes Heartbeat's own settings in the place of Pacemaker's."""

    def _durations(self) -> Durations:
        start_s = sum(map(self._start_s, self.cib.resources)) / len(self.cib.resources)
        return Durations(power_cycle_s=_POWER_CYCLE_S, script_start_s=max(_START_S, start_s))

    def _fencing(self) -> dict[str, Any]:
        return {"method": "ipmi" if _fence_devices(parse_ha_cf(self.config.ha_cf[0].source)) else "none"}

    def _stack(self) -> dict[str, Any]:
        settings = parse_ha_cf(self.config.ha_cf[0].source)
        self.fencing.raw = self._fencing()
        times_s = {key: settings[key][-1].seconds for key in TIMES if key in settings}
        # The defaults are those of Heartbeat's config.c.
        deadtime_s = times_s.setdefault("deadtime", 30.0)
        times_s = {"warntime": deadtime_s / 2, "initdead": deadtime_s if deadtime_s > 10 else 2 * deadtime_s} | times_s
        times_s["keepalive"] = max(times_s.get("keepalive", 1.0), _MIN_KEEPALIVE_S)
        self.raw["form_deadline"] = format_duration(120 + 2 * self.budget.total + times_s["initdead"])
        stack: dict[str, Any] = {"kind": "heartbeat", "config": CONFIG}
        stack |= {key: format_duration(seconds) for key, seconds in times_s.items()}
        ports = [line.text for line in settings.get("udpport", ())]
        ports += [word for line in settings.get("mcast", ()) for word in line.text.split()[2:3]]
        if ports and re.fullmatch(r"[1-9]\d{0,3}|[1-5]\d{4}", ports[-1]):
            stack["udpport"] = int(ports[-1])
        if {"ping", "ping_group"} & settings.keys():
            has_ipfail = any(line.text.endswith("/ipfail") for line in settings.get("respawn", ()))
            # ipfail exits at once if auto_failback is legacy.
            stack |= {"ping": [CLIENT_NAME], "ipfail": has_ipfail and not _is_legacy(settings)}
        return stack


def _is_legacy(settings: _Settings) -> bool:
    """Return whether ``auto_failback`` is ``legacy``. That is the default, unless the older ``nice_failback`` is on."""
    if "auto_failback" in settings:
        return settings["auto_failback"][-1].text.lower() == "legacy"
    return not any(booleans.HEARTBEAT.is_true(line.text) for line in settings.get("nice_failback", ())[-1:])


def _fails_back(settings: _Settings) -> bool:
    lines = settings.get("auto_failback", ())[-1:]
    return _is_legacy(settings) or any(booleans.HEARTBEAT.is_true(line.text) for line in lines)


def _fence_devices(settings: _Settings) -> list[tuple[str, HaCfLine]]:
    """Return (the node that uses it or "*", its line) for each STONITH device that switches a node off."""
    devices = [(line.text.split(), line) for line in settings.get("stonith_host", ())]
    devices += [(["*", *line.text.split()], line) for line in settings.get("stonith", ())]
    return [(words[0], line) for words, line in devices if words[1:] and words[1] not in TEST_ONLY_AGENTS]


def _interfaces(settings: _Settings) -> list[str]:
    """Return the interface of each link. ``bcast`` takes several."""
    lines = ((medium, line.text.split()) for medium in MEDIA for line in settings.get(medium, ()))
    return list(dict.fromkeys(word for medium, words in lines for word in (words if medium == "bcast" else words[:1])))


def _nodelist(config: SourceConfig) -> Directive:
    """Return the links as a corosync.conf would list them, with the addresses of the ``ucast`` lines."""
    settings = parse_ha_cf(config.ha_cf[0].source)
    # A node's own file names its peer. Otherwise the first address is taken for the first node's.
    files = sorted(config.ha_cf, key=lambda file: (file.node or "").split(".")[0] == config.members[0].split(".")[0])
    nodes = [Directive(("node",), 1, [Directive(("name", member), 1)]) for member in config.members]
    for number, interface in enumerate(_interfaces(settings) or [""]):
        lines = [(line, words) for file in files for line, words in file.all("ucast") if words[:1] == (interface,)]
        addresses = {words[-1]: line for line, words in lines}
        pairs = list(addresses.items()) if len(addresses) == 2 else [("", 1)] * 2
        for node, (text, line) in zip(nodes, pairs, strict=True):
            node.children.append(Directive((f"ring{number}_addr", text), line))
    return Directive((), 1, [Directive(("nodelist",), 1, nodes)])


def _equivalent_cib(config: SourceConfig, fails_back: bool) -> tuple[Cib, dict[str, str]]:
    """Return a CIB with a group for each line of haresources, and the entry of each resource by its id."""
    builder, file = CibBuilder(), config.haresources[0]
    tokens: dict[str, str] = {}
    for number, member in enumerate(config.members, 1):
        add_element(builder.section("nodes"), "node", 1, id=str(number), uname=member)
    add_pairs(builder.section("crm_config"), "cluster_property_set", [("stonith-enabled", "false")], 1)
    add_pairs(
        builder.section("rsc_defaults"), "meta_attributes", [("resource-stickiness", "0" if fails_back else "2")], 1
    )
    for index, (line, (node, *entries)) in enumerate(file.lines, 1):
        names = []
        for token in entries:
            script, pairs = haresources_parameters(token)
            agent = (
                f"ocf:heartbeat:{script}"
                if pairs
                else f"lsb:{identifier(script, 'script') if '/' in script else script}"
            )
            if script == "drbddisk":
                agent, pairs = "ocf:linbit:drbd", {"drbd_resource": token.partition("::")[2] or "r0"}
            # Heartbeat's wrapper gives the OCF agent of a volume group this instance name.
            name = f"LVM_{pairs['volgrpname']}" if script == "LVM" else identifier(script, "script")
            names.append(name if name not in tokens else f"{name}-{len(tokens)}")
            tokens[names[-1]], token_line = token, file.at_word(line, token).line
            primitive = add_agent(builder.section("resources"), "primitive", names[-1], agent, token_line)
            pairs["nic"] = pairs.get("nic", "").partition(":")[0]
            add_pairs(primitive, "instance_attributes", [pair for pair in pairs.items() if pair[1]], token_line)
        group = "service" if len(file.lines) == 1 else f"service-{index}"
        if builder.wrap(names, "group", group, line):
            builder.constraint("rsc_location", f"{group}-node", line, rsc=group, node=node, score="1")
    if not tokens:
        raise FencelineError(f"{file.source.name} names no resource")
    return Cib(file.source, builder.root), tokens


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
    for interface, network in zip(_interfaces(settings), networks, strict=False):
        why = "each link has a network of its own, so that it can be cut"
        own = {str(address(topology, node, network)) for node in topology.cluster_nodes}
        for line in settings.get("ucast", ()):
            words = line.text.split()
            if words[:1] == [interface] and words[-1] not in own and layout.machine(words[-1]) is None:
                edits.insert(0, renamed(words[-1], str(address(topology, peer, network)), why, line.location.line))
        edits.append(Edit(rf"(?<=\s){re.escape(interface)}(?=\s|$)", device(topology, machine, network), why))
    added = [f"logfile {LOG}", f"debugfile {DEBUG_LOG}", "logfacility none"]
    if "serial" in settings and not _interfaces(settings):
        added.append(f"bcast {device(topology, machine, networks[0])}")
    devices = _fence_devices(settings)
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
