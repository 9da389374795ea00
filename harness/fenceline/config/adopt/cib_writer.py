"""The CIB that Pacemaker runs: the source CIB, with substitutes for what the test cluster cannot provide.

Values such as ``@bmc NODE@`` are placeholders, which Fenceline fills in when it sets up the test cluster. A "member" is
a full cluster node. Each change is recorded for the user in ``Dispositions``, where "stood in" means substituted.
"""

from __future__ import annotations

import re
import shlex
from typing import Any

from fenceline.config.adopt.bmc_login import USER_PARAMETERS, use_virtual_bmc_login
from fenceline.config.adopt.cib_serializer import serialize_cib
from fenceline.config.adopt.cib_topology import CibTopology
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.project_paths import is_executed_on_host, is_guest_path
from fenceline.config.adopt.stubs import AGENT as STUB_AGENT
from fenceline.config.adopt.stubs import (
    SERVER_PATH,
    SERVER_SCRIPT,
    TABLE_PATH,
    Stub,
    fence_agent,
    fence_plugin,
    systemd_unit,
)
from fenceline.config.convert.pacemaker.fence_levels import PDU_AGENT
from fenceline.config.formats.cib.builder import add_pairs
from fenceline.config.formats.cib.fencing import TEST_ONLY_AGENTS, fence_targets, is_sbd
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
from fenceline.model.load import parse_topology
from fenceline.model.topology import Filesystem, Topology
from fenceline.storage.mounting import mount_of

#: Elements that may contain a rule.
_MAY_HAVE_RULES = ("rsc_location", "instance_attributes", "meta_attributes", "utilization")
_NODE_NAME_ATTRIBUTES = {"uname", "node", "target", "value"}


class CibWriter:
    """Adapts the source CIB to the test cluster.

    Attributes:
        text: The XML document.
        files: (text, mode) of the files that the members need, by path.
        setup: Shell commands that each member runs at boot.
    """

    def __init__(self, cib_topology: CibTopology, dispositions: Dispositions) -> None:
        self._cib_topology, self._cib, self._dispositions = cib_topology, cib_topology.cib, dispositions
        self.files: dict[str, tuple[str, int]] = {}
        self.setup: list[str] = []
        self._fence_stubs: dict[str, dict[str, str]] = {}
        self._fence_waits: dict[str, float] = {}
        root = deep_copy(self._cib.as_written)
        self._add_intervals(root)
        self._adapt_devices(root)
        self._adapt_addresses(root)
        self._adapt_filesystems(root)
        self._set_node_ids(root)
        self._rename_nodes(root)
        self._set_device_passwords(root)
        self._remove_remote_nodes(root)
        self._remove_bundles(root)
        self._remove_unconvertible(root)
        self._stub_unsupported_drbd(root)
        for pair, kind, explanation in self._cib.obsolete_properties:
            self._dispositions.record(self._cib.at(pair), kind, explanation)
        self._add_stubs()
        self.text = serialize_cib(root, self._cib, dispositions)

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
                self._dispositions.record(device.location, "kept", f"{device.id}: SBD, with iSCSI LUNs as its disks")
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
            if self._cib_topology.fencing.reserved_disks and device.type in RESERVATION_AGENTS:
                self._use_fence_scsi(element, device)
                continue
            targets = fence_targets(device)
            machines = [self._cib_topology.layout.machine(host) for host in targets]
            if device.id in self._cib_topology.levels.pdu_of:
                self._use_virtual_pdu(element, device)
            elif device.type in IPMI_AGENTS and len(targets) == 1 and machines[0]:
                self._use_virtual_bmc(element, device, machines[0])
            else:
                self._add_fence_stub(
                    element,
                    device,
                    [(host, machine) for host, machine in zip(targets, machines, strict=True) if machine],
                )

    def _keep_non_isolating(self, element: Element, device: Primitive) -> None:
        """Keep an agent that switches nothing: fence_kdump times out, and the ping heuristic succeeds."""
        if device.type == "fence_kdump":
            self._dispositions.record(
                device.location,
                "kept",
                f"{device.id}: no node sends a kernel dump, so it times out and the next level is tried",
            )
            return
        for pair in (pair for block in element.all("instance_attributes") for pair in block.all("nvpair")):
            if pair.get("name") == "ping_targets":
                pair.attributes["value"] = "127.0.0.1"
        self._dispositions.record(
            device.location,
            "stood in",
            f"{device.id}: its ping targets are replaced by 127.0.0.1, which always answers",
        )

    def _use_fence_scsi(self, element: Element, device: Primitive) -> None:
        """Use fence_scsi on the disks that the device names, or on all disks if none of those is known."""
        links, disks = self._cib_topology.volumes.links, self._cib_topology.fencing.reserved_disks
        named = [links.get(disk, disk) for disk in re.split(r"[,\s]+", device.value("devices"))]
        reserved = [disk for disk in named if disk in disks] or disks
        element.attributes["type"] = "fence_scsi"
        for block in element.all("instance_attributes"):
            block.children = [pair for pair in block.children if pair.get("name") not in ("devices", "key", "logfile")]
        add_pairs(element, "instance_attributes", [("devices", ",".join(reserved))], element.line)
        how = "runs unchanged" if device.type == "fence_scsi" else "becomes fence_scsi, because the disks have one path"
        self._dispositions.record(
            device.location,
            "kept",
            f"{device.id}: {device.type} {how}: it revokes a lost node's access to {', '.join(reserved)}, but leaves "
            "its power and its addresses",
        )

    def _use_virtual_bmc(self, element: Element, device: Primitive, machine: str) -> None:
        keeps_address = machine in self._cib_topology.layout.bmcs
        use_virtual_bmc_login(element, device.type.startswith("external/"))
        for pair in (pair for block in element.all("instance_attributes") for pair in block.all("nvpair")):
            if pair.get("name") == "hostname" and device.type.startswith("external/"):
                continue  # Here it is the node's name, not the BMC's address.
            if pair.get("name") in ADDRESS_PARAMETERS:
                if not keeps_address:
                    pair.attributes["value"] = f"@bmc {machine}@"
            elif pair.get("name") in USER_PARAMETERS:
                pair.attributes["value"] = "@bmc-user@"
            elif pair.get("name") in ("passwd_script", "password_script"):
                pair.attributes["name"] = pair.get("name").removesuffix("_script")  # The script is not available.
        replaced = "user and password" if keeps_address else "address, user and password"
        self._dispositions.record(
            device.location,
            "kept",
            f"{device.id}: {device.type} uses the virtual BMC of {machine}, with the test cluster's {replaced}",
        )

    def _use_virtual_pdu(self, element: Element, device: Primitive) -> None:
        """Point a PDU device at the same outlets of a virtual PDU, which supports only one agent."""
        pdu = self._cib_topology.levels.pdu_of[device.id]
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
            "kept" if kept else "stood in",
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

    def _adapt_addresses(self, root: Element) -> None:
        layout = self._cib_topology.layout
        for resource in self._cib.resources:
            element = _find_primitive(root, resource.id)
            for pair in (pair for block in element.all("instance_attributes") for pair in block.all("nvpair")):
                if pair.get("name") == "ip" and resource.id in layout.moved:
                    pair.attributes["value"] = str(layout.moved[resource.id])
            if resource.id in layout.interfaces:
                interface = layout.interfaces[resource.id]
                if interface:
                    if "nic" not in resource.parameters or resource.value("nic") != interface:
                        self._remove_parameter(element, "nic")
                        for block in list(element.all("instance_attributes"))[:1]:
                            block.children.append(Element("nvpair", {"name": "nic", "value": interface}, element.line))
                    self.setup.append(f"ip link add {interface} type dummy 2>/dev/null; ip link set {interface} up")
                else:
                    self._remove_parameter(element, "nic")
                    if "nic" in resource.parameters:
                        self._dispositions.record(
                            resource.parameters["nic"][1],
                            "stood in",
                            f"{resource.id}: the interface {resource.value('nic')} does not exist here: the agent "
                            "finds the interface by the address's network",
                        )

    def _adapt_filesystems(self, root: Element) -> None:
        cib_topology = self._cib_topology
        topology = None
        for name, overrides in cib_topology.volumes.parameters.items():
            element = _find_primitive(root, name)
            for pair in (pair for block in element.all("instance_attributes") for pair in block.all("nvpair")):
                value = overrides.get(pair.get("name"))
                if value is not None and value.startswith("@"):
                    # "@device PATH@", "@group PATH@" or "@volume PATH@": the device that the test cluster mounts at
                    # PATH, or its LVM volume group or logical volume.
                    field, path = value.strip("@").split(" ")
                    topology = topology or parse_topology(cib_topology.raw, "adopted")
                    device = _mounted_device(topology, cib_topology.volumes.mounts[path])
                    value = {"device": device, "group": device.split("/")[-2], "volume": device.split("/")[-1]}[field]
                if value is not None:
                    pair.attributes["value"] = value
        for path, target in cib_topology.volumes.links.items():
            if path != target and path.startswith("/"):
                self.setup.append(
                    f"mkdir -p {shlex.quote(path.rpartition('/')[0] or '/')}; ln -sfn {target} {shlex.quote(path)}"
                )
        for resource in cib_topology.cib.resources:
            if resource.type == "Filesystem" and is_guest_path(resource.value("directory")):
                self.setup.append(f"mkdir -p {resource.value('directory')}")

    def _set_node_ids(self, root: Element) -> None:
        """Give the members the node ids that Corosync uses."""
        for node in (node for block in root.all("nodes") for node in block.all("node")):
            number = self._cib_topology.layout.node_ids.get(self._cib_topology.layout.machine(node.get("uname")) or "")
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

    @staticmethod
    def _remove_parameter(element: Element, name: str) -> None:
        for block in element.all("instance_attributes"):
            block.children = [pair for pair in block.children if pair.get("name") != name]

    def _add_stubs(self) -> None:
        stubs = self._cib_topology.stubs
        for resource in self._cib.primitives:
            if is_executed_on_host(resource.type) or is_executed_on_host(resource.provider):
                raise FencelineError(
                    f"{resource.location}: a stub for {resource.agent} would be a file that pytest runs on the "
                    "host: rename the agent"
                )
        if stubs:
            self.files[SERVER_PATH] = (SERVER_SCRIPT, 0o755)
            self.files[TABLE_PATH] = ("\n".join(stub.line for stub in stubs.values()) + "\n", 0o644)
        for resource in self._cib.resources:
            if resource.id in stubs:
                self._add_resource_stub(resource, stubs[resource.id])
        for name, plugs in self._fence_stubs.items():
            if name.startswith("external/"):
                self.files[f"/usr/lib/stonith/plugins/{name}"] = (
                    fence_plugin(name, plugs, self._fence_waits[name]),
                    0o755,
                )
            else:
                self.files[f"/usr/sbin/{name}"] = (fence_agent(name, plugs, self._fence_waits[name]), 0o755)

    def _stub_unsupported_drbd(self, root: Element) -> None:
        """Use a promotable stub for each DRBD resource that cannot be built."""
        for name in self._cib_topology.volumes.drbd.unsupported:
            element = _find_primitive(root, name)
            element.attributes |= {"provider": "fenceline", "type": "standin"}
            element.children = [child for child in element.children if child.tag != "instance_attributes"]
            self.files["/usr/lib/ocf/resource.d/fenceline/standin"] = (STUB_AGENT, 0o755)

    def _add_resource_stub(self, resource: Primitive, stub: Stub) -> None:
        if resource.kind in ("systemd", "lsb", "service"):
            self.files[f"/etc/systemd/system/{resource.type}.service"] = (systemd_unit(stub), 0o644)
            if resource.kind != "systemd":
                self._dispositions.record(resource.location, "stood in", f"{resource.id}: runs as a systemd unit")
        else:
            self.files[f"/usr/lib/ocf/resource.d/{resource.provider or 'heartbeat'}/{resource.type}"] = (
                STUB_AGENT,
                0o755,
            )


def _find_primitive(root: Element, name: str) -> Element:
    return next(element for element in root.walk() if element.tag == "primitive" and element.get("id") == name)


def _mounted_device(topology: Topology, part: dict[str, Any]) -> str:
    """Return the device that ``topology`` mounts for the file system ``part``."""
    return mount_of(topology, Filesystem.model_validate(part)).device
