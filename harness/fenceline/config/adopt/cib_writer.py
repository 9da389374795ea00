"""The CIB that Pacemaker runs: the source CIB, with substitutes for what the test cluster cannot provide.

Values such as ``@bmc NODE@`` are placeholders, which Fenceline fills in when it sets up the test cluster. A "member" is
a full cluster node. Each change is recorded for the user in ``Dispositions``, where "stood in" means substituted.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace

from fenceline.config.adopt.bmc_login import USER_PARAMETERS, use_virtual_bmc_login
from fenceline.config.adopt.cib_serializer import serialize_cib
from fenceline.config.adopt.cib_topology import CibTopology
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.project_paths import is_executed_on_host
from fenceline.config.adopt.software.recipe import Recipe
from fenceline.config.adopt.stubs import (
    Stub,
    fence_agent,
    fence_plugin,
)
from fenceline.config.convert.pacemaker.fence_levels import PDU_AGENT
from fenceline.config.describe.fencing import DISK_PARAMETERS
from fenceline.config.describe.resources import PING_AGENTS
from fenceline.config.describe.services import allowed_members
from fenceline.config.formats.cib.builder import add_pairs, remove_pairs
from fenceline.config.formats.cib.fencing import TEST_ONLY_AGENTS, fence_targets, is_sbd
from fenceline.config.formats.cib.values import score_or_zero
from fenceline.config.formats.cib.view import Primitive, deep_copy
from fenceline.config.formats.xml_tree import Element
from fenceline.config.source.fence_devices import (
    ADDRESS_PARAMETERS,
    IPMI_AGENTS,
    NON_ISOLATING_AGENTS,
    RESERVATION_AGENTS,
    minimum_fencing_s,
)
from fenceline.core.errors import FencelineError
from fenceline.core.masking import is_secret
from fenceline.model.addressing import CLIENT_NAME, ping_address
from fenceline.model.topology import Topology

#: Elements that may contain a rule.
_MAY_HAVE_RULES = ("rsc_location", "instance_attributes", "meta_attributes", "utilization")
_NODE_NAME_ATTRIBUTES = {"uname", "node", "target", "value"}
_IPADDR2 = "ocf:heartbeat:IPaddr2"


class CibWriter:
    """Adapts the source CIB to the test cluster.

    Attributes:
        text: The XML document.
    """

    def __init__(self, cib_topology: CibTopology, topology: Topology, installation: Installation) -> None:
        self._cib_topology, self._cib, self._dispositions = cib_topology, cib_topology.cib, cib_topology.dispositions
        self._topology, self._installation = topology, installation
        self._fence_stubs: dict[str, dict[str, str]] = {}
        self._fence_waits: dict[str, float] = {}
        #: The machine of each BMC, by its address and port in the input.
        self._bmc_owners: dict[tuple[str, str], str] = {}
        root = deep_copy(self._cib.as_written)
        self._add_intervals(root)
        self._adapt_devices(root)
        self._adapt_addresses(root)
        self._adapt_pings(root)
        self._adapt_filesystems(root)
        self._adapt_software(root)
        self._limit_clones(root)
        self._set_node_ids(root)
        self._rename_nodes(root)
        self._set_device_passwords(root)
        self._remove_remote_nodes(root)
        self._remove_bundles(root)
        self._remove_unconvertible(root)
        self._stub_unsupported_drbd(root)
        for pair, kind, explanation in self._cib.obsolete_properties:
            self._dispositions.record(self._cib.at(pair), kind, explanation)
        self._add_stubs(root)
        installation.mention(alert.get("path") for block in root.all("alerts") for alert in block.all("alert"))
        self.text = serialize_cib(root, self._cib, self._dispositions)

    def _remove_remote_nodes(self, root: Element) -> None:
        """Remove Pacemaker Remote nodes and guest nodes. The members run their resources instead."""
        for resource in self._cib.resources:
            if resource.is_remote:
                for parent in root.walk():
                    parent.children = [
                        child for child in parent.children if child.tag != "primitive" or child.get("id") != resource.id
                    ]
                self._dispositions.record(
                    resource.location,
                    "left out",
                    f"{resource.id}: Pacemaker Remote nodes are not supported: the members run its resources",
                )
            elif "remote-node" in resource.meta:
                for block in _find_primitive(root, resource.id).all("meta_attributes"):
                    block.children = [pair for pair in block.children if not pair.get("name").startswith("remote-")]
                self._dispositions.record(
                    resource.meta["remote-node"][1],
                    "left out",
                    f"{resource.id}: guest nodes are not supported: the members run its resources",
                )
            if resource.is_remote or "remote-node" in resource.meta:
                change = f"the node of {resource.id} is left out, and the members run its resources"
                self._dispositions.record_alteration(resource.location, change, "always")
        for block in root.all("nodes"):
            block.children = [node for node in block.children if node.get("type") != "remote"]

    def _remove_bundles(self, root: Element) -> None:
        """Remove bundles. The machines have no container engine, and the input has no images."""
        for block in root.all("resources"):
            for bundle in block.all("bundle"):
                for element in bundle.walk():
                    self._dispositions.record(
                        self._cib.at(element), "left out", f"bundle {bundle.get('id')}: containers are not supported"
                    )
            block.children = [bundle for bundle in block.children if bundle.tag != "bundle"]

    def _remove_unconvertible(self, root: Element) -> None:
        """Remove rules that Fenceline's crm and pcs parsers could not convert, and constraints on missing resources."""
        known = {
            element.get("id") for tag in ("resources", "tags") for block in root.all(tag) for element in block.walk()
        }

        def is_convertible(element: Element) -> bool:
            return not any(
                descendant.tag == "other_expression"
                or (descendant.tag == "rule" and not descendant.children and not descendant.get("id-ref"))
                for descendant in element.walk()
            )

        def prune(parent: Element) -> None:
            for element in [*parent.children]:
                referenced = [
                    element.get(attribute)
                    for attribute in ("rsc", "with-rsc", "first", "then")
                    if element.get(attribute)
                ] + [ref.get("id") for ref in element.walk() if ref.tag == "resource_ref"]
                missing = [name for name in referenced if name not in known] if parent.tag == "constraints" else []
                if missing or (element.tag in _MAY_HAVE_RULES and not is_convertible(element)):
                    parent.children.remove(element)
                    self._dispositions.record(
                        self._cib.at(element),
                        "left out",
                        f"{element.tag} {element.get('id')}: "
                        + (
                            f"{missing[0]} is not a resource"
                            if missing
                            else "the built-in parser does not support its rule"
                        ),
                    )
                    if not missing:
                        change = "the rule could not be read, and is left out. Give a CIB"
                        self._dispositions.record_alteration(self._cib.at(element), change, "always")
                else:
                    prune(element)

        prune(root)

    def _add_intervals(self, root: Element) -> None:
        """Give every operation an interval, as the schema requires."""
        for op in (
            op
            for primitive in self._cib.primitives
            for block in _find_primitive(root, primitive.id).all("operations")
            for op in block.all("op")
        ):
            op.attributes.setdefault("interval", "0s")

    # Substitutions

    def _adapt_devices(self, root: Element) -> None:
        for device in self._cib.devices:
            element = _find_primitive(root, device.id)
            if is_sbd(device):
                self._use_sbd_luns(element, device)
                self._dispositions.record(
                    device.location, "stood in", f"{device.id}: SBD, with iSCSI LUNs as its disks"
                )
                continue
            if device.type in TEST_ONLY_AGENTS:
                self._dispositions.record(
                    device.location,
                    "kept",
                    f"{device.id}: {device.type} runs unchanged; as in the real cluster, it does not isolate a node",
                )
                continue
            if device.type in NON_ISOLATING_AGENTS:
                self._keep_non_isolating(element, device)
                continue
            if self._cib_topology.reserved_disks and device.type in RESERVATION_AGENTS:
                self._use_fence_scsi(element, device)
                continue
            targets = fence_targets(device)
            machines = [self._cib_topology.layout.machine(host) for host in targets]
            if device.id in self._cib_topology.cluster.fencing.levels.pdu_of:
                self._use_virtual_pdu(element, device)
            elif device.type in IPMI_AGENTS and len(targets) == 1 and machines[0]:
                self._use_virtual_bmc(element, device, machines[0])
            else:
                self._add_fence_stub(
                    element,
                    device,
                    [(host, machine) for host, machine in zip(targets, machines, strict=True) if machine],
                )

    def _use_sbd_luns(self, element: Element, device: Primitive) -> None:
        """Name the LUNs themselves, since fence_sbd follows only one symbolic link."""
        disks = self._cib_topology.sbd_disks
        for pair in _parameter_pairs(element):
            if (name := pair.get("name")) in DISK_PARAMETERS:
                pair.attributes["value"] = disks.with_luns(pair.get("value"), device.location_of(name))

    def _keep_non_isolating(self, element: Element, device: Primitive) -> None:
        """Keep an agent that switches nothing: fence_kdump times out, and the ping heuristic succeeds."""
        if device.type == "fence_kdump":
            self._dispositions.record(
                device.location,
                "kept",
                f"{device.id}: no node sends a kernel dump, so it times out and the next level is tried",
            )
            return
        for pair in _parameter_pairs(element):
            if pair.get("name") == "ping_targets":
                pair.attributes["value"] = "127.0.0.1"
        self._dispositions.record(
            device.location,
            "stood in",
            f"{device.id}: its ping targets are replaced by 127.0.0.1, which always answers",
        )

    def _use_fence_scsi(self, element: Element, device: Primitive) -> None:
        """Use fence_scsi on the disks that the device names, or on all disks if none of those is known."""
        links, disks = self._cib_topology.volumes.links, self._cib_topology.reserved_disks
        named = [links.get(disk, disk) for disk in re.split(r"[,\s]+", device.value("devices"))]
        reserved = [disk for disk in named if disk in disks] or disks
        element.attributes["type"] = "fence_scsi"
        for block in element.all("instance_attributes"):
            block.children = [pair for pair in block.children if pair.get("name") not in ("devices", "key", "logfile")]
        add_pairs(element, "instance_attributes", [("devices", ",".join(reserved))], element.line)
        how = "runs unchanged" if device.type == "fence_scsi" else "becomes fence_scsi, because the disks have one path"
        self._dispositions.record(
            device.location,
            "stood in",
            f"{device.id}: {device.type} {how}: it revokes a lost node's access to {', '.join(reserved)}, but leaves "
            "its power and its addresses",
        )

    def _use_virtual_bmc(self, element: Element, device: Primitive, machine: str) -> None:
        keeps_address = machine in self._cib_topology.layout.bmcs
        machine = self._bmc_owner(device, machine)
        if (device.value("privlvl") or device.value("priv")).lower() in ("user", "callback"):
            change = f"{device.id} may not switch the power at its privilege level, which the virtual BMC ignores"
            self._dispositions.record_alteration(device.location, change, "fencing")
        if added := use_virtual_bmc_login(element, device.type.startswith("external/")):
            change = f"{device.id} has no {' or '.join(added)}, and gets the right one. Set it, to any value"
            self._dispositions.record_alteration(device.location, change, "fencing")
        for pair in _parameter_pairs(element):
            name = pair.get("name")
            if name == "hostname" and device.type.startswith("external/"):
                continue  # Here it is the node's name, not the BMC's address.
            if name in ADDRESS_PARAMETERS and not keeps_address:
                pair.attributes["value"] = f"@bmc {machine}@"
            elif name in USER_PARAMETERS:
                pair.attributes["value"] = "@bmc-user@"
            elif name in ("passwd_script", "password_script"):
                pair.attributes["name"] = name.removesuffix("_script")  # The script is not available.
            elif not is_secret(name):
                continue
            replaced = "login" if keeps_address else "address and login"
            why = f"{device.id}: {device.type} uses the virtual BMC of {machine}, with its {replaced}"
            self._dispositions.record(device.location_of(name), "stood in", why)

    def _bmc_owner(self, device: Primitive, target: str) -> str:
        """Return the machine that ``device`` switches. Two devices with one address reach one BMC, by mistake."""
        names = ("ipaddr",) if device.type.startswith("external/") else ADDRESS_PARAMETERS
        address = next(filter(None, map(device.value, names)), "")
        is_bridged = bool(device.value("target"))  # a chassis forwards the request to one of its blades
        if not address or is_bridged:
            return target
        return self._bmc_owners.setdefault((address, device.value("ipport")), target)

    def _use_virtual_pdu(self, element: Element, device: Primitive) -> None:
        """Point a PDU device at the same outlets of a virtual PDU, which supports only one agent."""
        pdu = self._cib_topology.cluster.fencing.levels.pdu_of[device.id]
        element.attributes["type"] = PDU_AGENT
        parameters = {"ip": f"@pdu {pdu}@", "community": "@bmc-password@"}
        for block in element.all("instance_attributes"):
            block.children = [
                pair
                for pair in block.children
                if pair.tag != "nvpair"
                or pair.get("name").startswith("pcmk_")
                or pair.get("name") in ("port", "plug", "power_wait", "delay")
            ]
        blocks = list(element.all("instance_attributes"))
        if not blocks:
            element.children.insert(0, Element("instance_attributes", {}, element.line))
            blocks = element.children[:1]
        blocks[0].children += [
            Element("nvpair", {"name": name, "value": value}, element.line) for name, value in parameters.items()
        ]
        kept = device.type == PDU_AGENT
        self._dispositions.record(
            device.location,
            "stood in",
            f"{device.id}: {'' if kept else f'{device.type} becomes {PDU_AGENT}: '}the same outlets on the virtual "
            f"PDU {pdu}; a node is off when all its outlets are off",
        )

    def _add_fence_stub(self, element: Element, device: Primitive, targets: list[tuple[str, str]]) -> None:
        plugs = self._fence_stubs.setdefault(device.type, {})
        mapped = dict(
            re.split(r"[:=]", pair, maxsplit=1)
            for pair in re.split(r"[;\s]+", device.value("pcmk_host_map"))
            if re.search(r"[:=]", pair)
        )
        fenced = targets or [(name, machine) for name, machine in self._cib_topology.layout.names.items()]
        for host, machine in fenced:
            plugs[machine] = machine
            plugs[host] = machine
            for plug in mapped.get(host, "").split(","):
                if plug:
                    plugs[plug] = machine
        # The stub waits after off and again after on. One second of each half is left for its own IPMI command.
        wait = minimum_fencing_s(self._cib_topology.config, device)[0] / 2 - 1.0
        self._fence_waits[device.type] = max(self._fence_waits.get(device.type, 0.0), wait)
        self._dispositions.record(
            device.location,
            "stood in",
            f"{device.id}: {device.type} is replaced by a stub of the same name that uses the virtual BMCs; id, host "
            f"list, delays, levels and operations are unchanged, and a reboot takes {2 * (wait + 1.0):g} s longer "
            "than the power cycle",
        )
        used = {name for name in device.parameters if name.startswith("pcmk_")}
        self._dispositions.record_ignored(device, used | {"port", "plug", "delay", "power_wait", "hostlist"})

    def _set_parameters(self, root: Element, resource: Primitive, values: Mapping[str, str], why: str = "") -> None:
        """Set parameters of ``resource``; an empty value removes one. With ``why``, record those that were changed."""
        element = _find_primitive(root, resource.id)
        changed = {name: value for name, value in values.items() if value != resource.value(name)}
        remove_pairs(element, "instance_attributes", changed)
        add_pairs(element, "instance_attributes", [item for item in changed.items() if item[1]], element.line)
        if why and (added := [f"{name}={changed[name]}" for name in changed if name not in resource.parameters]):
            self._dispositions.record(resource.location, "stood in", f"{resource.id}: gets {', '.join(added)}")
        if not why:
            return
        for name in sorted(changed.keys() & resource.parameters.keys()):
            self._dispositions.record(
                resource.location_of(name),
                "stood in" if changed[name] else "ignored",
                f"{resource.id}: {name} is {'replaced' if changed[name] else 'ignored'}, {why}",
            )

    def _adapt_addresses(self, root: Element) -> None:
        layout = self._cib_topology.layout
        for resource in self._cib.resources:
            if (interface := layout.unconnected.get(resource.id)) is not None:
                self._set_parameters(root, resource, {"nic": interface})
                self._installation.run(f"ip link add {interface} type dummy 2>/dev/null; ip link set {interface} up")
            if resource.id not in layout.vips:
                continue
            values = {"ip": str(layout.vips[resource.id]), "cidr_netmask": "24", "broadcast": ""}
            if resource.agent != _IPADDR2:
                _set_agent(_find_primitive(root, resource.id), _IPADDR2)
                self._dispositions.record(
                    resource.location,
                    "stood in",
                    f"{resource.id}: IPaddr2 replaces {resource.type}, and adds the address to the node's interface",
                )
                values = dict.fromkeys(resource.parameters, "") | values
            elif resource.value("nic") != layout.device:
                values["nic"] = ""  # The agent finds the interface by the address's network.
            self._set_parameters(root, resource, values, f"because the test cluster's clients are in {layout.service}")

    def _adapt_pings(self, root: Element) -> None:
        """Ping the client in place of each host."""
        for resource in (resource for resource in self._cib.resources if resource.type in PING_AGENTS):
            hosts = [str(ping_address(self._topology, CLIENT_NAME))] * len(resource.value("host_list").split())
            _set_agent(_find_primitive(root, resource.id), "ocf:pacemaker:ping")
            self._set_parameters(root, resource, {"host_list": " ".join(hosts)}, "because the nodes ping the client")

    def _adapt_software(self, root: Element) -> None:
        for resource in self._cib.resources:
            if (recipe := self._cib_topology.real.get(resource.id)) is not None:
                self._apply_recipe(root, resource, recipe)

    def _apply_recipe(self, root: Element, resource: Primitive, recipe: Recipe) -> None:
        agent = self._cib_topology.agent_of(resource)
        _set_agent(_find_primitive(root, resource.id), agent)
        self._dispositions.record(resource.location, "kept", f"{resource.id}: {agent} runs the real software")
        self._set_parameters(root, resource, recipe.parameters, "because it describes the real site's installation")

    def _limit_clones(self, root: Element) -> None:
        """Give a clone one instance for each node that may run it. The others would be reported as stopped."""
        for name, clone in self._cib.clones.items():
            primitives = self._cib.primitives_in.get(name)
            count = len(allowed_members(self._cib_topology.config, primitives[0])) if primitives else 0
            configured = self._cib.meta_of(clone).get("clone-max", (str(len(self._cib.nodes)), ""))[0]
            if 0 < count < score_or_zero(configured):
                element = next(other for other in root.walk() if (other.tag, other.get("id")) == (clone.tag, name))
                add_pairs(element, "meta_attributes", [("clone-max", str(count))], element.line)

    def _adapt_filesystems(self, root: Element) -> None:
        for resource in self._cib.resources:
            self._set_parameters(root, resource, self._cib_topology.volumes.parameters_of(resource, self._topology))

    def _set_node_ids(self, root: Element) -> None:
        """Give the members the node ids that Corosync uses."""
        for node in (node for block in root.all("nodes") for node in block.all("node")):
            number = self._cib_topology.layout.members.node_ids.get(
                self._cib_topology.layout.machine(node.get("uname")) or ""
            )
            if number is not None:
                node.attributes["id"] = str(number)

    def _rename_nodes(self, root: Element) -> None:
        names = {name: machine for name, machine in self._cib_topology.layout.names.items() if name != machine}
        if not names:
            return
        pattern = re.compile(
            r"(?<![\w.-])(" + "|".join(sorted(map(re.escape, names), key=len, reverse=True)) + r")(?![\w.-])"
        )
        for element in root.walk():
            for attribute, value in list(element.attributes.items()):
                if attribute in _NODE_NAME_ATTRIBUTES and pattern.search(value):
                    element.attributes[attribute] = pattern.sub(lambda match: names[match[1]], value)

    def _set_device_passwords(self, root: Element) -> None:
        """Give fence devices the test cluster's password. Other secrets stay masked (``fenceline.core.masking``)."""
        devices = [element for element in root.walk() if element.get("class") == "stonith"]
        # Their class may come from a template.
        devices += [_find_primitive(root, device.id) for device in self._cib.devices]
        shared = {element.get("id-ref") for device in devices for element in device.walk()} - {""}
        devices += [element for element in root.walk() if element.get("id") in shared]
        for pair in (element for device in devices for element in device.walk()):
            if pair.tag == "nvpair" and is_secret(pair.get("name")) and pair.get("value"):
                pair.attributes["value"] = "@bmc-password@"

    def _add_stubs(self, root: Element) -> None:
        for resource in self._cib.resources:
            if resource.kind != "ocf":
                _set_agent(_find_primitive(root, resource.id), self._cib_topology.agent_of(resource))
        for name, plugs in self._fence_stubs.items():
            if name.startswith("external/"):
                path, text = f"/usr/lib/stonith/plugins/{name}", fence_plugin(name, plugs, self._fence_waits[name])
            else:
                path, text = f"/usr/sbin/{name}", fence_agent(name, plugs, self._fence_waits[name])
            if is_executed_on_host(name):
                raise FencelineError(f"{self._cib.source.name}: a stub for {name} would be a file that pytest runs")
            self._installation.add(path, text)
            self._installation.not_tested.append(f"{name}, which is a stub")

    def _stub_unsupported_drbd(self, root: Element) -> None:
        """Use a promotable stub for each DRBD resource that cannot be built."""
        for resource in self._cib.resources:
            if resource.id in self._cib_topology.volumes.drbd.unsupported:
                element = _find_primitive(root, resource.id)
                element.attributes |= {"provider": "fenceline", "type": "standin"}
                element.children = [child for child in element.children if child.tag != "instance_attributes"]
                self._installation.add_stub(
                    replace(resource, provider="fenceline", type="standin"), Stub(resource.id, 0)
                )


def _set_agent(primitive: Element, agent: str) -> None:
    kind, *provider, name = agent.split(":")
    primitive.attributes.pop("provider", None)
    if "template" not in primitive.attributes:  # a template keeps its agent
        primitive.attributes |= {"class": kind, **({"provider": provider[0]} if provider else {}), "type": name}


def _parameter_pairs(primitive: Element) -> list[Element]:
    return [pair for block in primitive.all("instance_attributes") for pair in block.all("nvpair")]


def _find_primitive(root: Element, name: str) -> Element:
    return next(element for element in root.walk() if element.tag == "primitive" and element.get("id") == name)
