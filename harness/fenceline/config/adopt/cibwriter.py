"""The CIB that Pacemaker runs: the one that was handed over, with what can't be the same here put in its place."""

from __future__ import annotations

import re
import shlex
from typing import Any

from fenceline.config.adopt.bmc import USER, speak
from fenceline.config.adopt.cibdocument import document
from fenceline.config.source.cib_view import Primitive, deep_copy
from fenceline.config.adopt.fate import Fates
from fenceline.config.source.fence_devices import ADDRESS_PARAMETERS, NON_ISOLATING_AGENTS, RESERVATION_AGENTS, IPMI_AGENTS, minimum_fencing_s, fence_targets, is_sbd
from fenceline.config.adopt.outlets import AGENT
from fenceline.config.adopt.project_paths import is_active, is_guest_path
from fenceline.config.adopt.shape import Shape
from fenceline.config.adopt.standins import AGENT as STANDIN
from fenceline.config.adopt.standins import PROGRAM, SERVER, TABLE, StandIn, fence_agent, fence_plugin, unit
from fenceline.config.formats.cib.builder import add_pairs
from fenceline.config.convert.fencedevices import TOYS
from fenceline.config.formats.xml_tree import Element
from fenceline.core.errors import FencelineError
from fenceline.core.masking import is_secret
from fenceline.model.load import parse_topology
from fenceline.model.topology import Filesystem, Topology
from fenceline.storage.mounting import mount_of

#: What may be so by a rule.
_RULED = ("rsc_location", "instance_attributes", "meta_attributes", "utilization")
_NAMED = {"uname", "node", "target", "value"}


class CibWriter:
    """``text`` is the document, ``files`` {path on a member: (text, mode)} what goes with it, ``setup`` shell lines."""

    def __init__(self, shape: Shape, fates: Fates) -> None:
        self._shape, self._cib, self._fates = shape, shape.cib, fates
        self.files: dict[str, tuple[str, int]] = {}
        self.setup: list[str] = []
        self._agents: dict[str, dict[str, str]] = {}
        self._waits: dict[str, float] = {}
        root = deep_copy(self._cib.as_written)
        self._operations(root)
        self._devices(root)
        self._addresses(root)
        self._filesystems(root)
        self._ids(root)
        self._rename(root)
        self._device_passwords(root)
        self._remotes(root)
        self._bundles(root)
        self._unsaid(root)
        self._no_mirrors(root)
        for pair, kind, what in self._cib.obsolete_properties:
            self._fates.say(self._cib.at(pair), kind, what)
        self._stand_ins()
        self.text = document(root, self._cib, fates)

    def _remotes(self, root: Element) -> None:
        """Nodes that only run pacemaker_remote are not there: members run what they ran."""
        for one in self._cib.resources:
            if one.is_remote:
                for outer in root.walk():
                    outer.children = [inner for inner in outer.children if inner.tag != "primitive"
                                      or inner.get("id") != one.id]
                self._fates.say(one.location, "left out", f"{one.id}: a node that only runs pacemaker_remote is not here: "
                                                       "what it may run, members run")
            elif "remote-node" in one.meta:
                for block in _find(root, one.id).all("meta_attributes"):
                    block.children = [pair for pair in block.children if not pair.get("name").startswith("remote-")]
                self._fates.say(one.meta["remote-node"][1], "left out", f"{one.id}: nobody is in it who could run "
                                "resources: members run them")
        for block in root.all("nodes"):
            block.children = [one for one in block.children if one.get("type") != "remote"]

    def _bundles(self, root: Element) -> None:
        """No machine has a container engine, and nobody handed over the images."""
        for block in root.all("resources"):
            for one in block.all("bundle"):
                for inner in one.walk():
                    self._fates.say(self._cib.at(inner), "left out", f"the bundle {one.get('id')}: there are no "
                                                                     "containers here, and its image is not")
            block.children = [one for one in block.children if one.tag != "bundle"]

    def _unsaid(self, root: Element) -> None:
        """What our reader of crm text or pcs commands could not put into XML, or what is about that: not there."""
        known = {one.get("id") for tag in ("resources", "tags") for block in root.all(tag) for one in block.walk()}

        def is_said(one: Element) -> bool:
            return not any(inner.tag == "other_expression" or (inner.tag == "rule" and not inner.children
                                                               and not inner.get("id-ref")) for inner in one.walk())

        def leave(parent: Element) -> None:
            for one in [*parent.children]:
                told = [one.get(word) for word in ("rsc", "with-rsc", "first", "then") if one.get(word)] + [
                    ref.get("id") for ref in one.walk() if ref.tag == "resource_ref"]
                strange = [name for name in told if name not in known] if parent.tag == "constraints" else []
                if strange or (one.tag in _RULED and not is_said(one)):
                    parent.children.remove(one)
                    self._fates.say(self._cib.at(one), "left out", f"{one.tag} {one.get('id')}: " + (
                        f"{strange[0]} is no resource" if strange else "its rule is beyond our reader"))
                else:
                    leave(one)
        leave(root)

    def _operations(self, root: Element) -> None:
        """Every operation has an interval, as the schema wants it."""
        for op in (op for one in self._cib.primitives for each in _find(root, one.id).all("operations")
                   for op in each.all("op")):
            op.attributes.setdefault("interval", "0s")

    # what is put in the place of what

    def _devices(self, root: Element) -> None:
        for device in self._cib.devices:
            element = _find(root, device.id)
            if is_sbd(device):
                self._fates.say(device.location, "kept", f"{device.id}: SBD, its disks are LUNs")
                continue
            if device.type in TOYS:
                self._fates.say(device.location, "kept", f"{device.id}: {device.type} itself: it makes no node safe here "
                                                      "either")
                continue
            if device.type in NON_ISOLATING_AGENTS:
                self._ask_only(element, device)
                continue
            if self._shape.fencing.by_keys and device.type in RESERVATION_AGENTS:
                self._reserve(element, device)
                continue
            told = fence_targets(device)
            machines = [self._shape.layout.machine(host) for host in told]
            if device.id in self._shape.outlets.units:
                self._plug(element, device)
            elif device.type in IPMI_AGENTS and len(told) == 1 and machines[0]:
                self._reach(element, device, machines[0])
            else:
                self._stand_in_device(element, device, [(host, machine) for host, machine in
                                                        zip(told, machines, strict=True) if machine])

    def _ask_only(self, element: Element, device: Primitive) -> None:
        """Agents that switch nothing are themselves: a kernel dump that never comes, hosts that answer a ping."""
        if device.type == "fence_kdump":
            self._fates.say(device.location, "kept", f"{device.id}: no node here sends a kernel dump: it fails when its "
                                                  "time is over, and the next level is tried")
            return
        for pair in (pair for block in element.all("instance_attributes") for pair in block.all("nvpair")):
            if pair.get("name") == "ping_targets":
                pair.attributes["value"] = "127.0.0.1"
        self._fates.say(device.location, "stood in", f"{device.id}: the hosts that it pings are not here: they answer")

    def _reserve(self, element: Element, device: Primitive) -> None:
        """Reservations of the disks that it names, where we know them; else of all."""
        links, disks = self._shape.volumes.links, self._shape.fencing.by_keys
        told = [links.get(disk, disk) for disk in re.split(r"[,\s]+", device.value("devices"))]
        mine = [disk for disk in told if disk in disks] or disks
        element.attributes["type"] = "fence_scsi"
        for block in element.all("instance_attributes"):
            block.children = [one for one in block.children if one.get("name") not in ("devices", "key", "logfile")]
        add_pairs(element, "instance_attributes", [("devices", ",".join(mine))], element.line)
        how = "itself" if device.type == "fence_scsi" else "fence_scsi here, as the disks have one path"
        self._fates.say(device.location, "kept", f"{device.id}: {device.type} is {how}: it takes {', '.join(mine)} from a "
                                              "lost node, and leaves it its power and its addresses")

    def _reach(self, element: Element, device: Primitive, machine: str) -> None:
        is_there = machine in self._shape.layout.bmcs
        speak(element, device.type.startswith("external/"))
        for pair in (pair for block in element.all("instance_attributes") for pair in block.all("nvpair")):
            if pair.get("name") == "hostname" and device.type.startswith("external/"):
                continue  # the node's name, by which the cluster asks
            if pair.get("name") in ADDRESS_PARAMETERS:
                if not is_there:
                    pair.attributes["value"] = f"@bmc {machine}@"
            elif pair.get("name") in USER:
                pair.attributes["value"] = "@bmc-user@"
            elif pair.get("name") in ("passwd_script", "password_script"):
                pair.attributes["name"] = pair.get("name").removesuffix("_script")  # nothing of it is handed over
        told = (f"{machine} at its address; its" if is_there else f"{machine}; its address,") + " user and password"
        self._fates.say(device.location, "kept", f"{device.id}: {device.type} reaches the virtual BMC of {told} are the "
                                              "fabric's own")

    def _plug(self, element: Element, device: Primitive) -> None:
        """A unit's device: the same outlets of a unit of ours, asked by the one agent that it knows."""
        unit = self._shape.outlets.units[device.id]
        element.attributes["type"] = AGENT
        own = {"ip": f"@pdu {unit}@", "community": "@bmc-password@"}
        for block in element.all("instance_attributes"):
            block.children = [one for one in block.children if one.tag != "nvpair"
                              or one.get("name").startswith("pcmk_")
                              or one.get("name") in ("port", "plug", "power_wait", "delay")]
        blocks = list(element.all("instance_attributes"))
        if not blocks:
            element.children.insert(0, Element("instance_attributes", {}, element.line))
            blocks = element.children[:1]
        blocks[0].children += [Element("nvpair", {"name": name, "value": value}, element.line)
                               for name, value in own.items()]
        kept = device.type == AGENT
        self._fates.say(device.location, "kept" if kept else "stood in",
                        f"{device.id}: {'' if kept else f'{device.type} is {AGENT} here: '}the same outlets of "
                        f"the unit {unit} of ours; a node is off when all of its outlets are")

    def _stand_in_device(self, element: Element, device: Primitive, told: list[tuple[str, str]]) -> None:
        plugs = self._agents.setdefault(device.type, {})
        mapped = dict(re.split(r"[:=]", pair, maxsplit=1) for pair in re.split(r"[;\s]+", device.value("pcmk_host_map"))
                      if re.search(r"[:=]", pair))
        every = told or [(name, machine) for name, machine in self._shape.layout.names.items()]
        for host, machine in every:
            plugs[machine] = machine
            plugs[host] = machine
            for plug in mapped.get(host, "").split(","):
                if plug:
                    plugs[plug] = machine
        wait = minimum_fencing_s(self._shape.original, device)[0] / 2 - 1.0
        self._waits[device.type] = max(self._waits.get(device.type, 0.0), wait)
        self._fates.say(device.location, "stood in", f"{device.id}: {device.type} is an agent of ours under that name, "
                        "which reaches the virtual BMCs; id, host list, delays, levels and operations are the same, a "
                        f"reboot takes {2 * (wait + 1.0):g} s more than the switching")

    def _addresses(self, root: Element) -> None:
        layout = self._shape.layout
        for one in self._cib.resources:
            element = _find(root, one.id)
            for pair in (pair for block in element.all("instance_attributes") for pair in block.all("nvpair")):
                if pair.get("name") == "ip" and one.id in layout.moved:
                    pair.attributes["value"] = str(layout.moved[one.id])
            if one.id in layout.cards:
                card = layout.cards[one.id]
                if card:
                    if "nic" not in one.parameters or one.value("nic") != card:
                        self._without(element, "nic")
                        for block in list(element.all("instance_attributes"))[:1]:
                            block.children.append(Element("nvpair", {"name": "nic", "value": card}, element.line))
                    self.setup.append(f"ip link add {card} type dummy 2>/dev/null; ip link set {card} up")
                else:
                    self._without(element, "nic")
                    if "nic" in one.parameters:
                        self._fates.say(one.parameters["nic"][1], "stood in", f"{one.id}: the card {one.value('nic')} "
                                        "is another one here: it is found by the address's network")

    def _filesystems(self, root: Element) -> None:
        shape = self._shape
        topology = None
        for name, told in shape.volumes.parameters.items():
            element = _find(root, name)
            for pair in (pair for block in element.all("instance_attributes") for pair in block.all("nvpair")):
                value = told.get(pair.get("name"))
                if value is not None and value.startswith("@"):
                    word, path = value.strip("@").split(" ")
                    topology = topology or parse_topology(shape.raw, "adopted")
                    device = _device(topology, shape.volumes.mounts[path])
                    value = {"device": device, "group": device.split("/")[-2], "volume": device.split("/")[-1]}[word]
                if value is not None:
                    pair.attributes["value"] = value
        for path, target in shape.volumes.links.items():
            if path != target and path.startswith("/"):
                self.setup.append(f"mkdir -p {shlex.quote(path.rpartition('/')[0] or '/')}; "
                                  f"ln -sfn {target} {shlex.quote(path)}")
        for one in shape.cib.resources:
            if one.type == "Filesystem" and is_guest_path(one.value("directory")):
                self.setup.append(f"mkdir -p {one.value('directory')}")

    def _ids(self, root: Element) -> None:
        """Members have the numbers that Corosync has for them."""
        for one in (one for block in root.all("nodes") for one in block.all("node")):
            number = self._shape.layout.node_ids.get(self._shape.layout.machine(one.get("uname")) or "")
            if number is not None:
                one.attributes["id"] = str(number)

    def _rename(self, root: Element) -> None:
        names = {name: own for name, own in self._shape.layout.names.items() if name != own}
        if not names:
            return
        pattern = re.compile(r"(?<![\w.-])(" + "|".join(sorted(map(re.escape, names), key=len, reverse=True))
                             + r")(?![\w.-])")
        for one in root.walk():
            for word, value in list(one.attributes.items()):
                if word in _NAMED and pattern.search(value):
                    one.attributes[word] = pattern.sub(lambda match: names[match[1]], value)

    def _device_passwords(self, root: Element) -> None:
        """Fencing devices get the fabric's password. Other secrets keep their substitutes, as in service files."""
        devices = [one for one in root.walk() if one.get("class") == "stonith"]
        devices += [_find(root, device.id) for device in self._cib.devices]  # their class may be a template's
        shared = {one.get("id-ref") for device in devices for one in device.walk()} - {""}
        devices += [one for one in root.walk() if one.get("id") in shared]
        for pair in (one for device in devices for one in device.walk()):
            if pair.tag == "nvpair" and is_secret(pair.get("name")) and pair.get("value"):
                pair.attributes["value"] = "@bmc-password@"

    @staticmethod
    def _without(element: Element, name: str) -> None:
        for block in element.all("instance_attributes"):
            block.children = [one for one in block.children if one.get("name") != name]

    def _stand_ins(self) -> None:
        made = self._shape.standins
        for one in self._cib.primitives:
            if is_active(one.type) or is_active(one.provider):
                raise FencelineError(f"{one.location}: a stub for {one.agent} would be a file that pytest runs on the "
                                     "host: rename the agent")
        if made:
            self.files[PROGRAM] = (SERVER, 0o755)
            self.files[TABLE] = ("\n".join(one.line for one in made.values()) + "\n", 0o644)
        for one in self._cib.resources:
            if one.id in made:
                self._stand_in(one, made[one.id])
        for name, plugs in self._agents.items():
            if name.startswith("external/"):
                self.files[f"/usr/lib/stonith/plugins/{name}"] = (fence_plugin(name, plugs, self._waits[name]), 0o755)
            else:
                self.files[f"/usr/sbin/{name}"] = (fence_agent(name, plugs, self._waits[name]), 0o755)

    def _no_mirrors(self, root: Element) -> None:
        """Replicas that can't be had are promoted and demoted all the same."""
        for name in self._shape.volumes.mirrors.none:
            element = _find(root, name)
            element.attributes |= {"provider": "fenceline", "type": "standin"}
            element.children = [one for one in element.children if one.tag != "instance_attributes"]
            self.files["/usr/lib/ocf/resource.d/fenceline/standin"] = (STANDIN, 0o755)

    def _stand_in(self, one: Primitive, made: StandIn) -> None:
        if one.kind in ("systemd", "lsb", "service"):
            self.files[f"/etc/systemd/system/{one.type}.service"] = (unit(made), 0o644)
            if one.kind != "systemd":
                self._fates.say(one.location, "stood in", f"{one.id}: as a unit")
        else:
            self.files[f"/usr/lib/ocf/resource.d/{one.provider or 'heartbeat'}/{one.type}"] = (STANDIN, 0o755)


def _find(root: Element, name: str) -> Element:
    return next(one for one in root.walk() if one.tag == "primitive" and one.get("id") == name)


def _device(topology: Topology, part: dict[str, Any]) -> str:
    """What ``topology`` mounts as ``part``."""
    return mount_of(topology, Filesystem.model_validate(part)).device
