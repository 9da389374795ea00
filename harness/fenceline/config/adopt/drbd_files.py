"""DRBD in an adopted cluster. It runs the input's files, translated where that is necessary."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator, Mapping
from typing import Any

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.drbd_translation import record_omissions, resource_text
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.supplied import Edit, Supplied, disabled, renamed
from fenceline.config.convert.members import Members
from fenceline.config.describe.drbd import DrbdResources, volume_numbers
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.drbd import endpoints, section_device_paths
from fenceline.config.formats.names import identifier
from fenceline.config.lint.drbd.resource_view import DrbdResource, drbd_resources
from fenceline.config.source.source_config import SourceConfig
from fenceline.storage.drbd.resources import FIRST_PORT, backing_disk

#: What the guests' DRBD 8.4 refuses, or the topology cannot describe.
_UNSUPPORTED = {"node-id", "connection", "connection-mesh", "quorum", "auto-promote", "floating", "stacked-on-top-of"}
#: The ports on which faults and observers recognise DRBD.
_PORTS = range(FIRST_PORT, FIRST_PORT + 12)
_EDITS = (
    Edit(r"\binclude\s+\S+;", "", "all files of the input are included"),
    Edit(r"(usage-count\s+)(yes|ask)", r"\1no", "the machines cannot reach LINBIT"),
    Edit(r"(meta-disk\s+)(?!internal)[^;]+", r"\1internal", "each node has one disk for a resource"),
    Edit(r"(-alg\s+\"?)(?!sha(1|256|512)\b)\w+", r"\1sha1", "the guest's kernel may lack the algorithm"),
    Edit(r"(fence-peer)\.9\.sh", r"\1.sh", "the guests have DRBD 8.4"),
    disabled("udev-always-use-vnr", "the guests have no udev rules"),
)


class DrbdFiles(DrbdResources):
    """The resources as the guests' DRBD 8.4 runs them.

    Attributes:
        unsupported: Ids of the primitives that have no resource in ``raw``. A stub replaces each of them.
        addresses: The replication address of each machine, if the input's files run.
    """

    def __init__(self, config: SourceConfig, members: Members, dispositions: Dispositions) -> None:
        super().__init__(config)
        self._members, self._dispositions = members, dispositions
        self._runs_files = bool(self._defined) and all(map(self._is_supported, drbd_resources(config)))
        # DRBD 9 promotes a device that is mounted. Without an agent to do that, a shared disk takes its place.
        if not (self.primitives or self._runs_files):
            self.raw, self._devices, self._origins = [], {}, {}
        self._runs_files &= len(self._origins) == len(self.raw)
        self.unsupported = frozenset(primitive.id for primitive in self.primitives) - self.names.keys()
        self._record_primitives()
        self._choose_ports()
        self.addresses = {
            machine: address
            for resource in self._defined[:1]
            for machine, (address, _) in self._endpoints(resource).items()
            if self._runs_files
        }

    def _record_primitives(self) -> None:
        known = set(self._origins)
        for primitive in self.primitives:
            name, location = primitive.value("drbd_resource", "r0"), primitive.location
            if primitive.id in self.unsupported:
                self._dispositions.record(
                    location,
                    "stood in",
                    f"{primitive.id}: only two-node DRBD is supported: replaced by a stub that is promoted and "
                    "demoted in the same way" + ("" if len(self._config.members) == 2 else "; the disk is a LUN"),
                )
                self._record_replacement(location)
            elif self.names[primitive.id] not in known:
                known.add(self.names[primitive.id])
                why = f"the input does not define the DRBD resource {name}: DRBD's defaults and protocol C are used"
                self._dispositions.record(location, "stood in", why)
                if any(drbd_resources(self._config)):
                    change = f"the input's DRBD files lack the resource {name}, so one is generated. Add its file"
                    self._dispositions.record_alteration(location, change, "always")

    def _choose_ports(self) -> None:
        free = list(_PORTS)
        for mirror in self.raw:
            if self._runs_files:
                own = {int(port) for _, port in endpoints(self._origins[mirror["name"]])}
                mirror["port"] = next((port for port in (*own, *free) if port in free), 0)
                free = [port for port in free if port != mirror["port"]]
            else:
                mirror.pop("port", None)

    def _record_replacement(self, location: str) -> None:
        change = "DRBD does not run, because the guests have DRBD 8.4 on two nodes. Test it with attach"
        self._dispositions.record_alteration(location, change, "member-loss", "storage-loss")

    def _is_supported(self, resource: DrbdResource) -> bool:
        blocks = [resource.block, *(block for _, block in resource.common)]
        is_drbd_9 = _UNSUPPORTED & {word for block in blocks for word in block.flat()} or resource.all(
            ("net",), "fencing"
        )
        has_both_nodes = len(list(resource.block.all("on"))) == len(self._endpoints(resource)) == 2
        return not is_drbd_9 and has_both_nodes and len(volume_numbers(resource.block)) < 2

    def _endpoints(self, resource: DrbdResource) -> dict[str, tuple[str, str]]:
        """Return {machine: (address, port)}. Hosts that are no members take the places of those that are missing."""
        hosts = list(resource.block.all("on"))
        named = [self._members.machine(host.value) for host in hosts]
        others = (machine for machine in self._members.machines if machine not in named)
        pairs = (
            (machine or next(others, ""), next(endpoints(host), None))
            for machine, host in zip(named, hosts, strict=True)
        )
        return {machine: endpoint for machine, endpoint in pairs if machine and endpoint}

    def install(self, installation: Installation, addresses: Mapping[str, str]) -> None:
        """Add the input's files, translated if necessary. ``addresses`` has each machine's storage address."""
        if not self._runs_files:
            self._install_translation(installation, addresses)
            return
        paths = []
        for file in self._config.drbd:
            own = (resource for resource in drbd_resources(self._config) if resource.file is file)
            edits = [edit for resource in own for edit in self._edits(resource, addresses)]
            source = next(each for each in self._config.files if each.source is file.source)
            paths.append(f"/etc/drbd.d/supplied/{identifier(source.basename, 'file')}")
            installation.supply(Supplied(file.source, paths[-1], (*_EDITS, *edits), source.node))
        # drbdadm requires the global and the common section first.
        ranks = {
            path: not any(file.root.all("global", "common"))
            for path, file in zip(paths, self._config.drbd, strict=True)
        }
        has_global = any(True for file in self._config.drbd for _ in file.root.all("global"))
        head = "" if has_global else "global { usage-count no; }\n"
        installation.add(
            "/etc/drbd.conf", head + "".join(f'include "{path}";\n' for path in sorted(ranks, key=ranks.__getitem__))
        )

    def _install_translation(self, installation: Installation, addresses: Mapping[str, str]) -> None:
        for file in self._config.drbd:
            if self.raw:
                why = "its options run in the syntax of DRBD 8.4, with one volume on two nodes"
                self._dispositions.record(file.source.name, "translated", why)
            else:
                self._dispositions.record(file.source.name, "left out", "a shared disk is used instead")
        if self._config.drbd and not self.raw and not self.unsupported:
            self._record_replacement(self._config.drbd[0].source.name)
        for position, mirror in enumerate(self.raw):
            sockets = {machine: f"{address}:{FIRST_PORT + position}" for machine, address in addresses.items()}
            for resource in drbd_resources(self._config):
                if (origin := self._origins.get(mirror["name"])) and resource.block.value == origin.value:
                    record_omissions(resource, list(self._config.members), self._dispositions)
                    self._add_translated(
                        installation, resource, mirror["name"], resource_text(resource, mirror, sockets)
                    )

    def _add_translated(self, installation: Installation, resource: DrbdResource, name: str, text: str) -> None:
        """Add ``text`` in the place of the generated file: for the node of ``resource``, and for those without one."""
        for edit in _EDITS:
            text = re.sub(edit.pattern, edit.replacement, text)
        node = next(file.node for file in self._config.files if file.source is resource.file.source)
        for machine in ("", self._members.machine(node or "") or ""):
            installation.add(f"/etc/drbd.d/{name}.res", text, 0o600, machine)
        installation.mention([text])

    def _edits(self, resource: DrbdResource, addresses: Mapping[str, str]) -> Iterator[Edit]:
        block = resource.block
        mirror = self._named(identifier(block.value, "resource"))
        assert mirror is not None
        yield renamed(block.value, mirror["name"], "the topology allows only such names", block.line)
        for host, (machine, (address, port)) in zip(block.all("on"), self._endpoints(resource).items(), strict=True):
            yield renamed(host.value, machine, "that is the machine's name", host.line)
            for line in host.all("address"):
                new = f"{addresses[machine]}:{mirror['port']}"
                yield Edit(
                    rf"(ipv6\s+)?\[?{re.escape(address)}\]?:{port}\b", new, "DRBD has its own network", line.line
                )
        for directive in block.descendants():
            if directive.name == "disk" and directive.body is None:
                why = "that is the machine's disk"
                yield Edit(r"(?<![\w-])disk\s+[^;{]+;", f"disk {backing_disk(mirror['name'])};", why, directive.line)
            if directive.name == "device" and f"/dev/drbd{mirror['minor']}" not in section_device_paths(
                Directive((), 0, [directive])
            ):
                yield Edit(r"\bdevice\s[^;]+", f"device minor {mirror['minor']}", "that minor is free", directive.line)

    def device(self, mirror: Mapping[str, Any]) -> str:
        """Return the path of the device of ``mirror``, an entry of ``raw``."""
        return f"/dev/drbd{mirror['minor']}"

    def is_undefined(self, device: str) -> bool:
        """Return whether the input's files define all resources, but not ``device``."""
        return len(self._origins) == len(self.raw) and not self.unsupported and device not in self._devices

    def network(self) -> ipaddress.IPv4Network | None:
        """Return the /24 network of ``addresses``, if it is private and leaves room for the storage hosts."""
        try:
            hosts = {ipaddress.IPv4Address(address) for address in self.addresses.values()}
        except ValueError:
            return None
        networks = {ipaddress.IPv4Network(f"{host}/24", strict=False) for host in hosts}
        is_usable = len(hosts) == 2 and all(
            host.is_private and host.packed[3] not in (0, 41, 42, 255) for host in hosts
        )
        return networks.pop() if is_usable and len(networks) == 1 else None
