"""The topology under construction, shared by all converters.

Every setting that a topology cannot express, or replaces with an equivalent (nginx for httpd), gets a note with its
location, which is ``file:line``. Without the notes, a user would assume that the conversion is complete.
"""

from __future__ import annotations

import ipaddress
from typing import Any

from fenceline.config.convert import nfs
from fenceline.config.convert.draft_resources import CLUSTER_FILESYSTEMS, FALLBACK_NETWORK, DraftResources
from fenceline.config.formats.names import identifier, is_address
from fenceline.model.addressing import CLIENT_NAME, longest_prefix
from fenceline.model.units import format_duration, parse_duration

#: The machine that mounts the export of an NFS service.
_NFS_CLIENT = "nfs-client"


class Draft(DraftResources):
    """A topology under construction. ``raw`` is its YAML data; ``notes`` lists the differences from the source."""

    def __init__(self, name: str, origin: str) -> None:
        super().__init__()
        self._origin = origin
        self.raw: dict[str, Any] = {
            "name": name,
            "description": f"imported from {origin}",
            "nodes": {},
            "networks": {},
            "storage": {},
            "stack": {},
            "fencing": {"method": "none"},
            "services": {},
        }
        #: {device path, or "drbddisk::" + source name: name in storage.drbd}
        self.drbd_devices: dict[str, str] = {}
        #: {DRBD resource: location of its definition}
        self.drbd_locations: dict[str, str] = {}
        #: {host named in the DRBD files: location}
        self.drbd_hosts: dict[str, str] = {}
        #: {address of a node on a heartbeat link: location}
        self.link_addresses: dict[str, str] = {}
        self._nodes: dict[str, str] = {}

    def node(self, source_name: str, location: str) -> str:
        """Return the topology's name for the node ``source_name``, adding the node if it is new.

        The short and the fully qualified name of a host refer to the same node.
        """
        known = self.known_node(source_name)
        if known is not None and (
            source_name.lower() in self._nodes
            or "." not in source_name
            or not self._nodes_named(source_name, full=True)
        ):
            return known
        short = source_name if is_address(source_name) else source_name.split(".")[0]
        name = self._unique_name(identifier(short, "node"), {*self.raw["nodes"], CLIENT_NAME})
        if name != source_name:
            self.note(location, f"the node {source_name} is called {name}")
        self.add_node(source_name, name)
        return name

    def add_node(self, source_name: str, name: str) -> None:
        """Add the cluster node ``name``, which the source configuration calls ``source_name``."""
        self._nodes[source_name.lower()] = name
        self.raw["nodes"][name] = {}

    def known_node(self, source_name: str) -> str | None:
        """Return the topology's name for a node that was already added, or None. A unique short name also matches."""
        if source_name.lower() in self._nodes:
            return self._nodes[source_name.lower()]
        candidates = set(self._nodes_named(source_name))
        return candidates.pop() if len(candidates) == 1 else None

    def _nodes_named(self, source_name: str, full: bool = False) -> list[str]:
        """Return the nodes that share the short name of ``source_name``; with ``full``, only fully qualified ones."""
        short = source_name.lower().split(".")[0]
        return [
            name
            for other, name in self._nodes.items()
            if not is_address(source_name)
            and not is_address(other)
            and other.split(".")[0] == short
            and ("." in other or not full)
        ]

    def alias(self, source_name: str, name: str) -> None:
        """Register ``source_name`` (an address, or a name on another network) as an alias of the node ``name``."""
        self._nodes.setdefault(source_name.lower(), name)

    @property
    def cluster_nodes(self) -> list[str]:
        """The cluster members added so far."""
        return [name for name, node in self.raw["nodes"].items() if "role" not in node]

    def helper_node(self, name: str, role: str) -> str:
        """Add a supporting machine, such as a storage host, unless it exists. Return its name."""
        while name in self._nodes.values():
            name += "-x"  # a cluster member already has this name
        self.raw["nodes"].setdefault(name, {"role": role, "memory": "256M"})
        return name

    def service(
        self,
        source_name: str,
        location: str,
        group: list[dict[str, Any]],
        domain: dict[str, Any],
        everywhere: bool = False,
    ) -> str | None:
        """Add a service and return its name, or None (with a note) if none of its resources could be converted.

        ``group`` holds its resources in start order, and ``domain`` says on which nodes it may run (the data of a
        ``FailoverDomain``). With ``everywhere``, the service is active on all nodes instead.
        """
        group = nfs.complete_nfs_group(self.note, source_name, location, group, self.raw["stack"]["kind"])
        if not group:
            self.note(location, f"{source_name}: none of its resources can be converted, so it is left out")
            return None
        name = self._unique_name(identifier(source_name, "service"), self.raw["services"])
        kinds = {resource["kind"] for resource in group}
        if everywhere:
            self.note(location, f"{source_name}: clients probe each node at the node's own address")
        elif "vip" not in kinds:
            self.note(location, f"{source_name} has no address: no client can probe it")
        for resource in group:
            if resource["kind"] == "daemon" and "real_servers" not in resource:
                self._configure_application(resource, location, name, "filesystem" in kinds)
        service = self.raw["services"][name] = {
            "group": group,
            **({"active": "all"} if everywhere else {"domain": domain}),
        }
        if "export" in kinds:
            service["client"] = {"node": self.helper_node(_NFS_CLIENT, "client")}
            self.note(location, f"{name}: its client is the machine {_NFS_CLIENT}, which mounts the export")
        return name

    def export(
        self, directory: str, fsid: str, options: str, location: str, group: list[dict[str, Any]]
    ) -> dict[str, Any] | None:
        """Return an NFS export of the group's file system, or None (with a note) if there is none to export."""
        return nfs.convert_export(self.note, directory, fsid, options, location, group)

    def _configure_application(self, resource: dict[str, Any], location: str, service: str, has_disk: bool) -> None:
        """Give an application a document root, and avoid conflicts with the applications of other services."""
        if resource["name"] == "nginx" and not has_disk:
            resource["document_root"] = "/var/www/html"
        applications = [
            other
            for existing in self.raw["services"].values()
            for other in existing["group"]
            if other["kind"] == "daemon"
        ]
        if resource["name"] == "nginx":
            taken = {other.get("port", 80) for other in applications}
            port = next(port for port in (80, *range(8080, 65536)) if port not in taken)
            if port != 80:
                resource["port"] = port
                self.note(
                    location,
                    f"{service}: clients use port {port}, because port 80 is taken on a node where both services may "
                    "run",
                )
        if "agent" in resource and any(
            other["name"] == resource["name"] and "agent" in other for other in applications
        ):
            del resource["agent"]
            self.note(
                location,
                f"{service}: started by an OCF agent, because a script or unit can start only one {resource['name']} "
                "on a node",
            )

    def finish(self, heartbeat_networks: int = 1) -> Draft:
        """Add what a topology requires but source files do not have: the networks and failover budgets."""
        raw = self.raw
        # The budget is 30 s for the failover itself, plus the time until a node is declared dead.
        # For Corosync that is the token timeout plus the consensus timeout, which is 1.2 tokens.
        stack = raw["stack"]
        detection_s = {
            "pacemaker": 2.2 * parse_duration(stack.get("token", 1.0)),
            "keepalived": 4 * parse_duration(stack.get("advert_interval", 1.0)),
        }.get(stack["kind"], parse_duration(stack.get("deadtime", 0.0)))
        for entry in raw["services"].values():
            entry["failover_budget"] = format_duration(round(30 + detection_s))
        if len(self.cluster_nodes) != 2:
            self._replace_drbd_with_luns()
        service_network = self._service_net or FALLBACK_NETWORK
        base = next(
            number
            for number in range(90, 250)
            if not ipaddress.IPv4Network(f"10.{number}.0.0/16").overlaps(service_network)
        )
        prefix = longest_prefix(node.get("role", "cluster") for node in raw["nodes"].values())

        def subnet(number: int) -> str:
            return f"10.{base}.{number if prefix == 24 else 4 * number}.0/{prefix}"

        if raw["storage"]:
            raw["networks"]["storage"] = {"role": "storage", "subnet": subnet(3)}
        else:
            del raw["storage"]
        raw["networks"]["service"] = {"role": "service", "subnet": str(service_network.supernet(new_prefix=prefix))}
        shared_location = next(
            (
                location
                for address, location in self.link_addresses.items()
                if is_address(address) and ipaddress.ip_address(address) in service_network
            ),
            None,
        )
        if shared_location:
            self.note(
                shared_location,
                "heartbeats use the clients' network in the source: the topology gives them a separate network",
            )
        if heartbeat_networks > 1 and self.has_cluster_filesystem():
            self.note(
                self._origin,
                f"{heartbeat_networks} links: only one is kept, because the lock manager of a cluster file system "
                "supports only one",
            )
            heartbeat_networks = 1
        for index in range(heartbeat_networks):
            name = "heartbeat" if heartbeat_networks == 1 else f"heartbeat-{index + 1}"
            raw["networks"][name] = {"role": "heartbeat", "subnet": subnet(10 + index)}
        raw["networks"]["management"] = {"role": "management", "subnet": subnet(4)}
        return self

    def has_cluster_filesystem(self) -> bool:
        """Return whether the topology has a cluster file system."""
        storage = self.raw.get("storage", {})
        return any(
            disk.get("filesystem") in CLUSTER_FILESYSTEMS.values()
            for disk in (*storage.get("iscsi", {}).get("luns", ()), *storage.get("drbd", ()))
        )

    def _replace_drbd_with_luns(self) -> None:
        """Replace DRBD resources with shared iSCSI LUNs, since a topology supports DRBD only on two nodes."""
        storage = self.raw["storage"]
        mirrors = {mirror["name"]: mirror for mirror in storage.pop("drbd", ())}
        used: set[str] = set()
        for resource in (resource for service in self.raw["services"].values() for resource in service["group"]):
            if (mirror := mirrors.get(resource.get("drbd"))) is None:
                continue
            luns = storage.setdefault("iscsi", {"target": self.helper_node("storage-host", "storage"), "luns": []})[
                "luns"
            ]
            name = resource["lun"] = self._unique_name(resource.pop("drbd"), [lun["name"] for lun in luns])
            luns.append(
                {
                    "name": name,
                    "filesystem": mirror.get("filesystem", "ext4"),
                    **({"size": mirror["size"]} if "size" in mirror else {}),
                }
            )
            self.note(
                self.drbd_locations[mirror["name"]],
                f"{mirror['name']}: a topology supports DRBD only on two nodes, and there are "
                f"{len(self.cluster_nodes)}: replaced by the iSCSI LUN {name}",
            )
            used.add(mirror["name"])
        for name in mirrors.keys() - used:
            self.note(
                self.drbd_locations[name],
                f"the resource {name} is mounted by no service: it is left out, because a topology supports DRBD "
                f"only on two nodes, and there are {len(self.cluster_nodes)}",
            )

    @staticmethod
    def _unique_name(name: str, taken: Any) -> str:
        candidate, number = name, 2
        while candidate in taken:
            candidate, number = f"{name[:27]}-{number}", number + 1
        return candidate
