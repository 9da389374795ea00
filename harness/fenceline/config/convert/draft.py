"""A topology in the making, the same for every importer: what becomes of a node, an address, a file system, a daemon.

What a topology can't say, or says with something of its own in the place of the original (a ping node, httpd), is a
note with its place: an import that is silent would be taken for the whole truth.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Collection
from textwrap import shorten
from typing import TYPE_CHECKING, Any

from fenceline.config.convert import nfs
from fenceline.config.convert.draftparts import ELSEWHERE, SHARED, Parts
from fenceline.config.convert.names import filled, identifier, is_address
from fenceline.core.errors import FencelineError
from fenceline.core.masking import mask, one_line
from fenceline.model.addressing import CLIENT_NAME, longest_prefix
from fenceline.model.units import format_duration, parse_duration

if TYPE_CHECKING:
    from fenceline.config.convert.blocks import Directive
    from fenceline.config.convert.source import Source

#: The machine that mounts what an nfs-server exports: nobody else can be its client.
_NFS_CLIENT = "nfs-client"


class Draft(Parts):
    """``raw`` is the topology as YAML will have it; ``notes`` what of the original is not in it, or not the same."""

    def __init__(self, name: str, origin: str) -> None:
        super().__init__()
        self._origin = origin
        self._notes: dict[tuple[str, int, str], None] = {}
        self.raw: dict[str, Any] = {"name": name, "description": f"imported from {origin}", "nodes": {},
                                    "networks": {}, "storage": {}, "stack": {}, "fencing": {"method": "none"},
                                    "services": {}}
        #: {device, or "drbddisk::" and the original name: the resource of storage.drbd}
        self.drbd_devices: dict[str, str] = {}
        #: {a DRBD resource: where it is named}
        self.mirrored: dict[str, str] = {}
        #: {a host that DRBD's files name: where}
        self.hosts: dict[str, str] = {}
        #: {the address of a node on a heartbeat link: where it is said}
        self.links: dict[str, str] = {}
        self._nodes: dict[str, str] = {}

    def note(self, place: str, text: str) -> None:
        """Says something about ``place`` (a file's name, or ``name:line``), once."""
        name, _, line = one_line(place).rpartition(":")
        text = one_line(mask(text))
        self._notes[(name, int(line), text) if name and line.isdigit() else (one_line(place), 0, text)] = None

    @property
    def notes(self) -> list[str]:
        """What was said, file by file, in the order of their lines."""
        files = list(dict.fromkeys(name for name, _, _ in self._notes))
        found = sorted(self._notes, key=lambda note: (files.index(note[0]), note[1]))
        return [f"{name}{f':{line}' if line else ''}: {text}" for name, line, text in found]

    def refused(self, text: str) -> FencelineError:
        """What to raise where nothing is left: ``text`` with the reason of everything that was left out."""
        return FencelineError("\n  - ".join((text, *self.notes)))

    def node(self, config: str, place: str) -> str:
        """The machine that the cluster's own name ``original`` becomes; made when it is new. A host's short name and
        its full one are the same."""
        known = self.known_node(config)
        if known is not None and (config.lower() in self._nodes or "." not in config
                                  or not self._nodes_named(config, full=True)):
            return known
        short = config if is_address(config) else config.split(".")[0]
        name = self._free(identifier(short, "node"), {*self.raw["nodes"], CLIENT_NAME})
        if name != config:
            self.note(place, f"the node {config} is called {name}")
        self._nodes[config.lower()] = name
        self.raw["nodes"][name] = {}
        return name

    def known_node(self, config: str) -> str | None:
        """The machine of the cluster's node ``original``, if it was named before; by its short name too, where only one
        has that."""
        if config.lower() in self._nodes:
            return self._nodes[config.lower()]
        found = set(self._nodes_named(config))
        return found.pop() if len(found) == 1 else None

    def _nodes_named(self, config: str, full: bool = False) -> list[str]:
        """The machines that have the short name of ``original``; of those that were named ``full`` only, if so."""
        short = config.lower().split(".")[0]
        return [name for other, name in self._nodes.items() if not is_address(config) and not is_address(other)
                and other.split(".")[0] == short and ("." in other or not full)]

    def alias(self, config: str, name: str) -> None:
        """The machine ``name`` is called ``original``, too: an address of it, or its name on another network."""
        self._nodes.setdefault(config.lower(), name)

    @property
    def cluster_nodes(self) -> list[str]:
        """The members so far."""
        return [name for name, node in self.raw["nodes"].items() if "role" not in node]

    def helper(self, name: str, role: str) -> str:
        """A machine that serves the cluster; made when it is new."""
        while name in self._nodes.values():
            name += "-x"  # a member has that name
        self.raw["nodes"].setdefault(name, {"role": role, "memory": "256M"})
        return name

    def service(self, config: str, place: str, group: list[dict[str, Any]], domain: dict[str, Any],
                everywhere: bool = False) -> str | None:
        """Adds a service, maybe one that runs ``everywhere``; None, with a note, where nothing of it could be said."""
        group = nfs.completed(self.note, config, place, group, self.raw["stack"]["kind"])
        if not group:
            self.note(place, f"{config}: nothing of it can be expressed, it is left out")
            return None
        name = self._free(identifier(config, "service"), self.raw["services"])
        kinds = {part["kind"] for part in group}
        if everywhere:
            self.note(place, f"{config}: its clients ask each node at that node's own address")
        elif "vip" not in kinds:
            self.note(place, f"{config} has no address: no client can ask it")
        for part in group:
            if part["kind"] == "daemon" and "real_servers" not in part:
                self._fit(part, place, name, "filesystem" in kinds)
        made = self.raw["services"][name] = {"group": group, **({"active": "all"} if everywhere else
                                                                {"domain": domain})}
        if "export" in kinds:
            made["client"] = {"node": self.helper(_NFS_CLIENT, "client")}
            self.note(place, f"{name}: its client is the machine {_NFS_CLIENT}, which mounts the export")
        return name

    def export(self, directory: str, fsid: str, options: str, place: str,
               group: list[dict[str, Any]]) -> dict[str, Any] | None:
        """The export of the group's file system; None, with a note, where there is none that it could be of."""
        return nfs.export(self.note, directory, fsid, options, place, group)

    def _fit(self, part: dict[str, Any], place: str, service: str, has_disk: bool) -> None:
        """Lets a daemon find its data, and room beside those of other services."""
        if part["name"] == "nginx" and not has_disk:
            part["document_root"] = "/var/www/html"
        others = [one for made in self.raw["services"].values() for one in made["group"] if one["kind"] == "daemon"]
        if part["name"] == "nginx":
            taken = {one.get("port", 80) for one in others}
            port = next(port for port in (80, *range(8080, 65536)) if port not in taken)
            if port != 80:
                part["port"] = port
                self.note(place, f"{service}: its clients ask port {port}: 80 is taken on a node where both may run")
        if "agent" in part and any(one["name"] == part["name"] and "agent" in one for one in others):
            del part["agent"]
            self.note(place, f"{service}: by an OCF agent: a node has one {part['name']} that a script or unit starts")

    def unread(self, source: Source, block: Directive, known: Collection[str]) -> None:
        """Says what stands in ``block`` and is none of ``known``; of a block what it is about."""
        for one in block.unread(known):
            self.note(source.at(one.line), f"{shorten(' '.join(one.flat()), 100, placeholder=' ...')}: not expressed")

    def seconds(self, text: str, place: str) -> float:
        """The time ``text``.

        Raises:
            FencelineError: it is none.
        """
        if match := re.fullmatch(r"(\d{1,12})\s*([mu])s(ec)?", text.strip().lower()):  # as heartbeat takes them
            return int(match[1]) / (1000 if match[2] == "m" else 1_000_000)
        if match := re.fullmatch(r"(\d{1,9})\s*(sec|m|hr)", text.strip().lower()):
            return int(match[1]) * {"sec": 1.0, "m": 60.0, "hr": 3600.0}[match[2]]
        try:
            return parse_duration(text)
        except ValueError as error:
            raise FencelineError(f"{place}: {error}") from error

    def number(self, text: str, place: str) -> int:
        """The whole number ``text``, which is not below 0.

        Raises:
            FencelineError: it is none.
        """
        if not re.fullmatch(r"\d{1,9}", text):
            raise FencelineError(f"{place}: {text!r} is no number{filled(text)}")
        return int(text)

    def finish(self, heartbeat_networks: int = 1) -> Draft:
        """Adds what every topology has and no original says: the networks."""
        raw = self.raw
        # no original has a budget: what Fenceline's own tuning needs, and the time after which a node is dead
        stack = raw["stack"]
        dead = {"pacemaker": 2.2 * parse_duration(stack.get("token", 1.0)),
                "keepalived": 4 * parse_duration(stack.get("advert_interval", 1.0))}.get(
            stack["kind"], parse_duration(stack.get("deadtime", 0.0)))
        for one in raw["services"].values():
            one["failover_budget"] = format_duration(round(30 + dead))
        if len(self.cluster_nodes) != 2:
            self._without_mirrors()
        service = self._service_net or ELSEWHERE
        base = next(number for number in range(90, 250)
                    if not ipaddress.IPv4Network(f"10.{number}.0.0/16").overlaps(service))
        prefix = longest_prefix(node.get("role", "cluster") for node in raw["nodes"].values())

        def subnet(number: int) -> str:
            return f"10.{base}.{number if prefix == 24 else 4 * number}.0/{prefix}"
        if raw["storage"]:
            raw["networks"]["storage"] = {"role": "storage", "subnet": subnet(3)}
        else:
            del raw["storage"]
        raw["networks"]["service"] = {"role": "service", "subnet": str(service.supernet(new_prefix=prefix))}
        shared = next((place for told, place in self.links.items()
                       if is_address(told) and ipaddress.ip_address(told) in service), None)
        if shared:
            self.note(shared, "heartbeats travel in the clients' network: here they have one of their own")
        if heartbeat_networks > 1 and self.shares_disks():
            self.note(self._origin, f"{heartbeat_networks} links: one of them is here, as the lock manager of a "
                                    "cluster file system takes no more")
            heartbeat_networks = 1
        for index in range(heartbeat_networks):
            name = "heartbeat" if heartbeat_networks == 1 else f"heartbeat-{index + 1}"
            raw["networks"][name] = {"role": "heartbeat", "subnet": subnet(10 + index)}
        raw["networks"]["management"] = {"role": "management", "subnet": subnet(4)}
        return self

    def shares_disks(self) -> bool:
        """Whether there is a cluster file system."""
        storage = self.raw.get("storage", {})
        return any(one.get("filesystem") in SHARED.values()
                   for one in (*storage.get("iscsi", {}).get("luns", ()), *storage.get("drbd", ())))

    def _without_mirrors(self) -> None:
        """DRBD has two replicas here: a disk that all can reach, where the cluster has another number of nodes."""
        storage = self.raw["storage"]
        mirrors = {one["name"]: one for one in storage.pop("drbd", ())}
        used: set[str] = set()
        for part in (part for service in self.raw["services"].values() for part in service["group"]):
            if (one := mirrors.get(part.get("drbd"))) is None:
                continue
            luns = storage.setdefault("iscsi", {"target": self.helper("storage-host", "storage"), "luns": []})["luns"]
            name = part["lun"] = self._free(part.pop("drbd"), [lun["name"] for lun in luns])
            luns.append({"name": name, "filesystem": one.get("filesystem", "ext4"), **(
                {"size": one["size"]} if "size" in one else {})})
            self.note(self.mirrored[one["name"]], f"{one['name']}: DRBD mirrors between two nodes here, and there are "
                                                  f"{len(self.cluster_nodes)}: the iSCSI LUN {name} in its place")
            used.add(one["name"])
        for name in mirrors.keys() - used:
            self.note(self.mirrored[name], f"the resource {name} is mounted by no service: it is left out, as DRBD "
                                           f"mirrors between two nodes here, and there are {len(self.cluster_nodes)}")

    @staticmethod
    def _free(name: str, taken: Any) -> str:
        found, number = name, 2
        while found in taken:
            found, number = f"{name[:27]}-{number}", number + 1
        return found
