"""Completes the described services with the addresses, disks and sockets that the machines have.

An *entry* is an item of a service's ``group``, as YAML has it.
"""

from __future__ import annotations

import ipaddress
import re
import shlex
from collections.abc import Callable, Iterator, Sequence
from itertools import product
from typing import Any

from fenceline.applications.address_responder import ADDRESS_PROBE_PORT
from fenceline.attach.discovery import Listener, Member
from fenceline.bring_up.cluster import BuiltCluster
from fenceline.bring_up.on_demand import ProvisionError
from fenceline.config.describe.services import mounted_path
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.names import is_address
from fenceline.config.formats.patroni import parse_patroni, primary_port, superuser
from fenceline.config.formats.source import Source
from fenceline.core.terminal import one_line
from fenceline.model.addressing import address, service_subnet, with_ipv6
from fenceline.model.filesystems import CLUSTER_FILESYSTEMS
from fenceline.model.installation.provision import OWN_CLIENT
from fenceline.model.installation.provisioned_services import DATABASE_PROBES
from fenceline.model.probes import UNCONFIRMED
from fenceline.model.stack import StackModel
from fenceline.model.storage import storage_kinds, storage_kinds_in
from fenceline.model.topology_fields import TopologyFields

Entry = dict[str, Any]
_ADDRESS_TIMEOUT_S = 60.0
_ANY_ADDRESS = ("0.0.0.0", "*", "::")
#: The ports of SSH, rpcbind, pcsd, etcd, pacemaker_remote and Patroni's API, which do not serve a cluster's clients.
_INFRASTRUCTURE_PORTS = (22, 111, 2224, 2379, 2380, 3121, 8008)
_PROBES = {
    "https": {"https": "/"},
    "mysql": {"ready": "mysql"},
    "pgsql": {"ready": "pgsql"},
    "redis": {"redis": "PING"},
}
_CLIENT_FOLDER = "fenceline"
_WEB_PORTS = (80, 443)
_PROCESS_NAME = re.compile(r"[\w.+-]{1,15}")


class Services:
    """Describes the services as they run on ``cluster``.

    Args:
        topology: The machines and their storage.
        resources: Those of the CIB, if there is one.
        members: Returns the members by name, which have not been examined yet.
        first_file: The first member's configuration, with the secrets that a description lacks.

    Attributes:
        not_tested: What runs, but is not observed.
        guarantees: By service, what its database promises.
        password: That of the discovered login, if there is one.
        warnings: What will probably keep the cluster from being healthy.
    """

    def __init__(
        self,
        cluster: BuiltCluster,
        topology: TopologyFields,
        resources: Sequence[Primitive],
        stack: type[StackModel],
        members: Callable[[], dict[str, Member]],
        first_file: Source,
    ) -> None:
        self._cluster, self._topology, self._resources, self._stack = cluster, topology, resources, stack
        self._new_members, self._members = members, members()
        self._first_file = first_file
        self._cloned_ports: list[int] = []
        self.not_tested: list[str] = []
        self.guarantees: dict[str, Any] = {}
        self.password = ""
        self.warnings: list[str] = []

    def describe(self, services: dict[str, Any], stack: dict[str, Any]) -> dict[str, Any]:
        """Complete the ``services``, and the fields of ``stack`` that describe them. Return the services.

        Raises:
            FencelineError: If no member has the address of a service, or clients cannot reach it.
        """
        if self._stack.replicates:
            return self._database(services)
        for name, service in services.items():
            for entry in _entries(service, "vip"):
                self._check_address(name, entry["address"])
        self._wait_for([entry["address"] for service in services.values() for entry in _entries(service, "vip")])
        for name, service in list(services.items()):
            if "guarantees" in service:
                self.guarantees[name] = service.pop("guarantees")
            if "client" in service:
                self._prepare_client(service)
            service["group"] = [new for entry in service["group"] for new in self._entry(service, entry)]
            if not service["group"]:
                _remove(name, services, stack)
        self._join_address_and_application(services, stack)
        for name, service in services.items():
            self._add_probe(name, service, services)
        if not services:
            raise ProvisionError("the cluster has no address, file system or application that Fenceline could observe")
        if self._stack.manages_resources:
            stack["cloned_ports"] = sorted(set(self._cloned_ports))
        self._name_unobserved(services)
        return services

    # Addresses

    def _is_in_service_network(self, vip: str) -> bool:
        network = self._topology.networks[self._topology.networks_with("service")[0]]
        return any(ipaddress.ip_address(vip) in subnet for subnet in network.subnets)

    def _check_address(self, service: str, vip: str) -> None:
        subnet = service_subnet(self._topology)
        if not is_address(vip) or not self._is_in_service_network(vip):
            raise ProvisionError(
                f"{vip}, the address of {service}, is not in the service network {subnet}, where the clients are: "
                "change the subnet, or use one of fenceline_free_addresses"
            )

    def _wait_for(self, vips: list[str]) -> None:
        def are_held() -> bool:
            self._members = self._new_members()
            return all(any(member.has_address(vip) for member in self._members.values()) for vip in vips)

        self._cluster.poll(are_held, _ADDRESS_TIMEOUT_S, f"the members to have {', '.join(vips)}", interval_s=1.0)

    def _floating_addresses(self) -> list[str]:
        topology = self._topology
        return list(
            dict.fromkeys(
                str(own.ip)
                for node, member in self._members.items()
                for _, own in member.addresses
                if not any(
                    own.ip in with_ipv6(topology, network, address(topology, node, network))
                    for network in topology.networks_of(node)
                )
            )
        )

    def _hosts(self, service: dict[str, Any]) -> list[Member]:
        """Return the members, first the one that has the address of ``service``."""
        return sorted(self._members.values(), key=lambda member: not member.has_address(_vip(service)))

    # Entries

    def _entry(self, service: dict[str, Any], entry: Entry) -> Iterator[Entry]:
        """Yield what the described ``entry`` is on the machines, unless it cannot be observed."""
        resource_id = entry.pop("of", None)
        if entry["kind"] == "filesystem":
            yield from self._filesystem(entry)
        elif entry["kind"] == "virtual-server":
            yield entry | {"real_servers": self._real_servers(entry["real_servers"])}
        elif entry["kind"] in ("vip", "export", "daemon"):
            yield entry
        else:
            application = self._application(
                service, entry, [each for each in self._resources if each.id == resource_id]
            )
            if "port" in application or self._stack.manages_resources:
                yield application

    def _prepare_client(self, service: dict[str, Any]) -> None:
        """Make the client of a file server or a target Fenceline's own machine, with a folder that it may write to."""
        client = service["client"]
        client["node"] = OWN_CLIENT
        if "path" not in client:
            return
        exports = [each for each in self._resources if each.type == "exportfs"]
        export = next(each for each in exports if mounted_path([each], exports) == client["path"])
        folder = f"{export.value('directory').rstrip('/')}/{_CLIENT_FOLDER}"
        self._hosts(service)[0].session.run(["install", "-d", "-m", "777", folder])
        client["path"] = f"{client['path'].rstrip('/')}/{_CLIENT_FOLDER}"

    def _filesystem(self, entry: Entry) -> Iterator[Entry]:
        topology, mountpoint = self._topology, entry["mountpoint"]
        disks = [(kind, disk) for kind in storage_kinds_in(topology) for disk in kind.disks(topology)]
        entry = {key: value for key, value in entry.items() if all(key != kind.disk_field for kind in storage_kinds())}
        for member in self._members.values():
            fstype, _, source = (
                member.output(f"findmnt -nro FSTYPE,SOURCE -M {shlex.quote(mountpoint)}").strip().partition(" ")
            )
            if not source:
                continue
            below = [source, *member.output(f"lsblk -snlpo KNAME {shlex.quote(source)}").split()]
            for kind, disk in disks:
                device = kind.device(topology, disk.name)
                if device not in below and member.output(f"readlink -e {device}").strip() not in below:
                    continue
                if (fstype in CLUSTER_FILESYSTEMS) != (disk.filesystem in CLUSTER_FILESYSTEMS):
                    raise ProvisionError(f"{kind.disks_path}: {mountpoint} is {fstype!r}: set that for {disk.name}")
                yield entry | {kind.disk_field: disk.name}
                return

    def _real_servers(self, named: list[str]) -> list[str]:
        topology, network = self._topology, self._topology.networks_with("service")[0]
        return [node for node in topology.nodes_with("real-server") if str(address(topology, node, network)) in named]

    def _application(self, service: dict[str, Any], entry: Entry, resources: list[Primitive]) -> Entry:
        """Return ``entry`` with the socket that belongs to it, if it has one. ``resources`` has that of a CIB."""
        name = entry["agent"].rpartition(":")[2]
        kept: Entry = {key: entry[key] for key in ("kind", "agent", "monitor", "promotable") if key in entry}
        for member in self._hosts(service):
            owned = [
                listener
                for listener in self._reachable(member, service)
                if listener.process in (name, entry.get("process"))
                or any(member.is_started_by(listener, each.id, each.type) for each in resources)
                or any(member.runs_program(listener, each.value("binfile")) for each in resources)
            ]
            if owned:
                listener = min(owned, key=lambda each: (each.port != entry.get("port"), *_preference(each)))
                if any(each.clone for each in resources) and service.get("active") != "all":
                    self._cloned_ports += [] if kept.get("promotable") else [listener.port]
                return kept | _socket(listener)
        return kept

    def _reachable(self, member: Member, service: dict[str, Any]) -> list[Listener]:
        vip = _vip(service)
        return [each for each in _applications(member) if not vip or each.address in (vip, *_ANY_ADDRESS)]

    def _join_address_and_application(self, services: dict[str, Any], stack: dict[str, Any]) -> None:
        """Expect the only application without an address at the only address without an application.

        Otherwise a missing colocation would give two services that pass, although no client is served.
        """
        single = {name: service for name, service in services.items() if service.get("active") != "all"}
        addresses = [
            name
            for name, service in single.items()
            if _vip(service) and not (_listening(service) or "client" in service)
        ]
        applications = [name for name, service in single.items() if not _vip(service) and _listening(service)]
        if len(addresses) == len(applications) == 1:
            services[addresses[0]]["group"] += services[applications[0]]["group"]
            _remove(applications[0], services, stack)
            self.warnings.append(f"nothing keeps {applications[0]} with {addresses[0]}, where clients expect it")

    def _add_probe(self, name: str, service: dict[str, Any], services: dict[str, Any]) -> None:
        vip, holder = _vip(service), self._hosts(service)[0]
        if (not vip and service.get("active") != "all") or _entries(service, "virtual-server") or "client" in service:
            return
        if not _entries(service, "resource"):  # its own application may use UDP, or not listen yet
            service["group"] += self._unmanaged_application(name, holder, service, services)
        if not (listening := _listening(service)):
            for entry in _entries(service, "vip")[:1]:
                entry["probe_port"] = ADDRESS_PROBE_PORT
            return
        entry = min(listening, key=lambda each: each["port"] not in _WEB_PORTS)
        scheme = holder.probe_scheme(vip or "localhost", entry["port"], entry.get("process", ""))
        is_http = scheme == "http" or entry["port"] == _WEB_PORTS[0] or (scheme is None and entry["port"] != 443)
        entry["probe"] = {"http": "/"} if is_http else _PROBES.get(scheme or "", {"tcp": UNCONFIRMED})
        if is_http and scheme != "http":
            self.warnings.append(
                f"{name} does not answer GET / with the status 200: if it has another page, set "
                f"provision.applications.{name}.probe"
            )

    def _unmanaged_application(
        self, name: str, holder: Member, service: dict[str, Any], services: dict[str, Any]
    ) -> list[Entry]:
        """Return the application at the address of ``service`` that the cluster's configuration does not name."""
        taken = [entry["port"] for other in services.values() for entry in _listening(other)]
        free = [
            each
            for each in self._reachable(holder, service)
            if each.port not in taken or each.port in self._cloned_ports or self._stack.runs_everywhere
        ]
        if not free or not _vip(service):
            return []
        listener = min(free, key=_preference)
        if listener.address in _ANY_ADDRESS and listener.port not in _WEB_PORTS:
            self.not_tested.append(f"whether clients of {name} use {listener.process} on port {listener.port}: a guess")
        if self._stack.manages_resources:
            self._cloned_ports.append(listener.port)
        units = re.findall(r"/([\w@.-]+)\.service$", holder.output(f"cat /proc/{listener.pid}/cgroup"), re.MULTILINE)
        return [{"kind": "resource", "agent": f"systemd:{units[0] if units else listener.process}"} | _socket(listener)]

    def _database(self, services: dict[str, Any]) -> dict[str, Any]:
        """Describe Patroni's database. Clients use a floating address or the members, through HAProxy if it runs."""
        ((name, service),) = services.items()
        if any(member.output("pgrep -x 'keepalived|vip-manager'") for member in self._members.values()):

            def has_address() -> bool:
                self._members = self._new_members()
                return bool(self._floating_addresses())

            self._cluster.poll(has_address, _ADDRESS_TIMEOUT_S, "a member to have a floating address", interval_s=1.0)
        own = [each for each in self._floating_addresses() if self._is_in_service_network(each)]
        (database,) = service["group"]
        first = next(iter(self._members.values()))
        login, self.password = superuser(parse_patroni(self._first_file))
        port = next((each.port for each in _applications(first) if each.process == "postgres"), 5432)
        database |= {"local_disk": None, "setup": [], "packages": [], "port": port, "login": login}
        database |= {"probe": {"pgsql": DATABASE_PROBES["pgsql"]}}
        if proxy_port := primary_port(first.output("pgrep -x haproxy >/dev/null && cat /etc/haproxy/haproxy.cfg")):
            database["client_port"] = proxy_port
        if own:
            service["group"].append({"kind": "vip", "address": own[0]})
        else:
            service["endpoints"] = list(self._members)
        self.guarantees[name] = service.pop("guarantees")
        self._name_unobserved(services)
        return services

    def _name_unobserved(self, services: dict[str, Any]) -> None:
        entries = [entry for service in services.values() for entry in service["group"]]
        used = [entry for entry in entries if entry.keys() & {"probe", "daemon", "real_servers", "grace"}]
        probed = [entry.get(key) for entry in used for key in ("port", "client_port")]
        sockets = [each for member in self._members.values() for each in _applications(member)]
        self.not_tested += dict.fromkeys(
            f"whether {each.process} answers on port {each.port}: no client probes it"
            for each in sockets
            if each.port not in probed
        )
        self.not_tested += [
            f"the address {each}: it is not observed"
            for each in self._floating_addresses()
            if all(each != entry.get("address") for entry in entries)
        ]
        configured = [each.value("directory").rstrip("/") for each in self._resources if each.type == "Filesystem"]
        reasons = dict.fromkeys(configured, "it is on no disk of the topology's storage")
        reasons |= dict.fromkeys(self._mounts_of_disks(), "it is in the group of no service")
        self.not_tested += [
            f"the mounts of {mountpoint}: {reason}"
            for mountpoint, reason in reasons.items()
            if all(mountpoint != entry.get("mountpoint") for entry in entries)
        ]

    def _mounts_of_disks(self) -> list[str]:
        """Return where the members have mounted the topology's disks, whether by the cluster, by fstab or by hand.

        Raises:
            ProvisionError: If two members have a single-node file system mounted at once.
        """
        topology, writers, mountpoints = self._topology, dict[tuple[str, str], str](), list[str]()
        disks = [(kind, disk.name) for kind in storage_kinds_in(topology) for disk in kind.disks(topology)]
        for (kind, disk), (node, member) in product(disks, self._members.items()):
            command = f"lsblk -nlo MOUNTPOINT $(readlink -e {kind.device(topology, disk)} || echo missing)"
            if not kind.is_block:
                continue
            for mountpoint in filter(None, map(str.strip, member.output(command).splitlines())):
                mountpoints.append(mountpoint)
                fstype = member.output(f"findmnt -nro FSTYPE -O rw -M {shlex.quote(mountpoint)}").strip()
                is_exclusive = fstype and fstype not in CLUSTER_FILESYSTEMS
                if is_exclusive and (other := writers.setdefault((disk, mountpoint), node)) != node:
                    raise ProvisionError(
                        one_line(
                            f"{other} and {node} both have {mountpoint} mounted, which destroys the {fstype} on the "
                            f"disk {disk}: mount it on one node at a time, or use a cluster file system"
                        )
                    )
        return mountpoints


def _entries(service: dict[str, Any], kind: str) -> list[Entry]:
    return [entry for entry in service["group"] if entry["kind"] == kind]


def _listening(service: dict[str, Any]) -> list[Entry]:
    return [entry for entry in _entries(service, "resource") if "port" in entry]


def _vip(service: dict[str, Any]) -> str:
    return next((entry["address"] for entry in _entries(service, "vip")), "")


def _applications(member: Member) -> list[Listener]:
    """Return the sockets of the processes on ``member`` that may serve clients."""
    named = (each for each in member.listeners if _PROCESS_NAME.fullmatch(each.process))
    return [each for each in named if each.port not in _INFRASTRUCTURE_PORTS and not each.process.startswith("rpc.")]


def _preference(listener: Listener) -> tuple[bool, bool, int]:
    """Sort the socket on the service's own address first, then those of web servers."""
    return listener.address in _ANY_ADDRESS, listener.port not in _WEB_PORTS, listener.port


def _socket(listener: Listener) -> Entry:
    return {"port": listener.port, "process": listener.process}


def _remove(name: str, services: dict[str, Any], stack: dict[str, Any]) -> None:
    """Remove the service ``name``, and all references to it."""
    del services[name]
    for key in ("resource_ids", "promoted_clones", "avoids"):
        stack.get(key, {}).pop(name, None)
    lists = [service.get(key, []) for service in services.values() for key in ("after", "colocated_with", "apart_from")]
    for names in (*lists, *stack.get("avoids", {}).values()):
        names[:] = [other for other in names if other != name]
