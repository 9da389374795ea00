"""The DRBD resources of an adopted cluster. DRBD runs the input's files; the topology only describes them."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator, Mapping
from typing import Any, get_args

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.drbd_translation import record_omissions, resource_text
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.supplied import Edit, Supplied, disabled, renamed
from fenceline.config.convert.members import Members
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.drbd import device_paths, endpoints, section_device_paths
from fenceline.config.formats.names import identifier
from fenceline.config.lint.drbd.resource_view import DrbdResource, drbd_resources
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans
from fenceline.model.units import format_duration
from fenceline.storage.drbd.model import Drbd
from fenceline.storage.drbd.resources import FIRST_PORT, backing_disk

#: {option: (seconds per unit, the largest value in seconds)}
_TIME_OPTIONS = {"timeout": (0.1, 60.0), "connect-int": (1.0, 120.0), "ping-int": (1.0, 120.0)}
_CHOICES = ("protocol", "fencing", "after-sb-0pri", "after-sb-1pri", "after-sb-2pri")
_SECTIONS = ("", "net", "disk")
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


class DrbdResources:
    """Builds the topology's ``storage.drbd``.

    Attributes:
        raw: The section, as YAML will have it.
        names: The topology's resource name for each DRBD primitive, by id.
        unsupported: Ids of the primitives whose resource is stacked, or of all if the cluster is not two nodes.
            A stub replaces each of them.
        addresses: The replication address of each machine, if the input's files run.
    """

    def __init__(self, config: SourceConfig, members: Members, dispositions: Dispositions) -> None:
        self._config, self._members, self._dispositions = config, members, dispositions
        self.raw: list[dict[str, Any]] = []
        self._devices: dict[str, str] = {}
        #: The name in the input of each resource in ``raw`` that the input defines.
        self._origins: dict[str, str] = {}
        defined = {resource.block.value: resource for resource in drbd_resources(config)}
        is_pair = len(config.members) == 2
        self._defined = [resource for resource in defined.values() if is_pair and not resource.is_stacked]
        self._runs_files = bool(self._defined) and all(map(self._is_supported, drbd_resources(config)))
        self.names: dict[str, str] = {}
        primitives = [primitive for primitive in config.require_cib.resources if primitive.agent == "ocf:linbit:drbd"]
        # DRBD 9 promotes a device that is mounted. Without an agent to do that, a shared disk takes its place.
        if primitives or self._runs_files:
            for resource in self._defined:
                self._describe(resource)
        for primitive in primitives:
            name = primitive.value("drbd_resource", "r0")
            if not is_pair or (name in defined and defined[name].is_stacked):
                dispositions.record(
                    primitive.location,
                    "stood in",
                    f"{primitive.id}: only two-node DRBD is supported: replaced by a stub that is promoted and "
                    "demoted in the same way" + ("" if is_pair else "; the disk is a LUN"),
                )
                self._record_replacement(primitive.location)
                continue
            self.names[primitive.id] = self._devices.get(f"/dev/drbd/by-res/{name}/0") or identifier(name, "resource")
            if (mirror := self._named(self.names[primitive.id])) is None:
                self.raw.append(mirror := {"name": self.names[primitive.id], "minor": self._free_minor()})
                meta = config.require_cib.meta_of(primitive.clone) if primitive.clone else {}
                if (meta.get("promoted-max") or meta.get("master-max") or "1")[0] == "2":
                    mirror["dual_primary"] = True
                why = f"the input does not define the DRBD resource {name}: DRBD's defaults and protocol C are used"
                dispositions.record(primitive.location, "stood in", why)
                if defined:
                    change = f"the input's DRBD files lack the resource {name}, so one is generated. Add its file"
                    dispositions.record_alteration(primitive.location, change, "always")
                self._runs_files = False
            # A run waits this long for the promotion score of a replica that has caught up.
            if monitor_s := max((op.interval for op in primitive.ops("monitor")), default=0):
                mirror["monitor"] = format_duration(monitor_s)
        self.unsupported = frozenset(primitive.id for primitive in primitives) - self.names.keys()
        self.addresses = {
            machine: address
            for resource in self._defined[:1]
            for machine, (address, _) in self._endpoints(resource).items()
            if self._runs_files
        }

    def _record_replacement(self, location: str) -> None:
        change = "DRBD does not run, because the guests have DRBD 8.4 on two nodes. Test it with attach"
        self._dispositions.record_alteration(location, change, "member-loss", "storage-loss")

    def _is_supported(self, resource: DrbdResource) -> bool:
        blocks = [resource.block, *(block for _, block in resource.common)]
        is_drbd_9 = _UNSUPPORTED & {word for block in blocks for word in block.flat()} or resource.all(
            ("net",), "fencing"
        )
        has_both_nodes = len(list(resource.block.all("on"))) == len(self._endpoints(resource)) == 2
        return not is_drbd_9 and has_both_nodes and len(_volumes(resource.block)) < 2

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

    def _describe(self, resource: DrbdResource) -> None:
        """Add a resource for each volume of ``resource``."""
        block, volumes = resource.block, _volumes(resource.block)
        for number in volumes or ["0"]:
            name = identifier(block.value if len(volumes) < 2 else f"{block.value}-{number}", "resource")
            sections = [block, *block.all("on")]
            sections += [inner for section in sections for inner in section.all("volume") if inner.value == number]
            paths = [path for section in sections for path in section_device_paths(section)]
            paths += device_paths(block) if len(volumes) < 2 else [f"/dev/drbd/by-res/{block.value}/{number}"]
            self._devices |= dict.fromkeys(paths, name)
            minors = (int(match[1]) for path in paths if (match := re.fullmatch(r"/dev/drbd(\d{1,5})", path)))
            minor = next((each for each in minors if each not in self._minors), self._free_minor())
            mirror = {"name": name, "minor": minor, **dict(_settings(resource))}
            ports = {int(port) for _, port in endpoints(block)}
            if self._runs_files:
                taken = [other["port"] for other in self.raw]
                mirror["port"] = next(
                    port for port in (*ports, *_PORTS, 0) if port not in taken and port in (*_PORTS, 0)
                )
            if self._named(name) is None:
                self.raw.append(mirror)
                self._origins[name] = block.value

    @property
    def _minors(self) -> list[int]:
        return [mirror["minor"] for mirror in self.raw]

    def _free_minor(self) -> int:
        return min(set(range(len(self.raw) + 1)) - set(self._minors))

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
            mirror.pop("port", None)
            sockets = {machine: f"{address}:{FIRST_PORT + position}" for machine, address in addresses.items()}
            for resource in drbd_resources(self._config):
                if resource.block.value == self._origins.get(mirror["name"]):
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
        for directive in _descendants(block):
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

    def resource_under(self, user: Primitive, device: str) -> dict[str, Any] | None:
        """Return the DRBD resource of ``device``: by its name, by a colocation of its ``user``, or the only one."""
        named = re.match(r"/dev/drbd/by-res/([^/]+)", device)
        name = self._devices.get(device) or (identifier(named[1], "r") if named else None)
        mirror = self._named(name) if name else self.colocated_with(user)
        return mirror or (self.raw[0] if len(self.raw) == 1 else None)

    def colocated_with(self, resource: Primitive) -> dict[str, Any] | None:
        """Return the DRBD resource that precedes ``resource`` in its group, or the only one that it depends on."""
        cib = self._config.require_cib
        siblings = cib.primitives_in[resource.top_level_id]
        if earlier := [each.id for each in siblings[: siblings.index(resource)] if each.id in self.names]:
            return self._named(self.names[earlier[-1]])
        names = {
            self.names[primitive.id]
            for constraint in cib.constraints("rsc_colocation", "rsc_order")
            for dependent, other in cib.dependencies(constraint)
            if dependent == resource.top_level_id
            for primitive in cib.primitives_in.get(other, ())
            if primitive.id in self.names
        }
        return self._named(names.pop()) if len(names) == 1 else None

    def _named(self, name: str) -> dict[str, Any] | None:
        return next((mirror for mirror in self.raw if mirror["name"] == name), None)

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


def _descendants(block: Directive) -> Iterator[Directive]:
    for child in block.body or ():
        yield child
        yield from _descendants(child)


def _volumes(block: Directive) -> list[str]:
    return list(dict.fromkeys(each.value for each in _descendants(block) if each.name == "volume"))


def _settings(resource: DrbdResource) -> Iterator[tuple[str, Any]]:
    """Yield the topology's fields for the options of ``resource`` that tell the judge what to expect."""
    for option in _CHOICES:
        field, value = option.replace("-", "_"), resource.value(_SECTIONS, option)
        if value in get_args(Drbd.model_fields[field].annotation):
            yield field, value
    for option, (unit_s, limit_s) in _TIME_OPTIONS.items():
        if re.fullmatch(r"[1-9]\d{0,5}", value := resource.value(_SECTIONS, option)):
            yield option.replace("-", "_"), format_duration(min(round(int(value) * unit_s, 1), limit_s))
    if directives := resource.all(_SECTIONS, "allow-two-primaries"):
        yield "dual_primary", booleans.DRBD.is_true(directives[-1][1].value)
