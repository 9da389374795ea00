"""Convert the addresses, file systems and applications of an existing cluster's service to a topology's resources."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable
from pathlib import PurePosixPath
from typing import Any

from fenceline.config.convert.mount_options import ext4_options, is_bind, nfs_options
from fenceline.config.formats.names import drbd_resource_name, identifier, placeholder_hint
from fenceline.config.formats.notes import NoteCollector
from fenceline.core.errors import FencelineError
from fenceline.model.addressing import VIP_FIRST

#: {name of a script or agent: the application that a topology runs for it}
DAEMONS = {
    **dict.fromkeys(("httpd", "apache", "apache2", "nginx", "lighttpd"), "nginx"),
    **dict.fromkeys(("mysql", "mysqld", "mariadb", "mariadbd"), "mariadb"),
    **dict.fromkeys(("nfsserver", "nfs-server", "nfs-kernel-server", "nfs"), "nfs-server"),
}
#: {agent that starts no application: why it is not converted}
_NON_APPLICATION_AGENTS = {
    **dict.fromkeys(("lvm", "lvm-activate", "clvm"), "the topology uses the disk directly, without a volume group"),
    **dict.fromkeys(
        (
            "portblock",
            "nfsnotify",
            "mailto",
            "sendarp",
            "route",
            "ipsrcaddr",
            "clustermon",
            "sysinfo",
            "healthcpu",
            "healthsmart",
            "dummy",
            "delay",
        ),
        "it serves no client",
    ),
    "remote": "it is the connection to a remote node",
}
#: {application: the scripts and agents that start exactly that application}
_AGENTS = {"nginx": ("nginx",), "mariadb": ("mariadb",), "nfs-server": ("nfsserver",)}
#: {cluster file system: its equivalent in a topology}
CLUSTER_FILESYSTEMS = {"gfs": "gfs2", "gfs2": "gfs2", "ocfs2": "ocfs2"}
_DATABASE_SIZE = "256M"
_PRIVATE_NETWORKS = tuple(ipaddress.IPv4Network(text) for text in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"))
FALLBACK_NETWORK = ipaddress.IPv4Network("192.168.99.0/24")
_MOUNTPOINT = re.compile(r"^/[A-Za-z0-9/_.-]+$")
_IPV4 = re.compile(r"^\d+\.\d+\.\d+\.\d+(/.*)?$")


class DraftResources(NoteCollector):
    """The methods of ``Draft``, a topology under construction, that create the resources of a service.

    ``raw`` is the topology's YAML data. The argument ``group`` holds the resources that the service has so far.
    """

    raw: dict[str, Any]
    drbd_devices: dict[str, str]  # {device path, or "drbddisk::" + DRBD resource name: its name in the topology}
    drbd_locations: dict[str, str]
    helper_node: Callable[[str, str], str]
    _unique_name: Callable[[str, Any], str]

    def __init__(self) -> None:
        super().__init__()
        self._service_net: ipaddress.IPv4Network | None = None
        #: {floating address in the topology: the one in the input}
        self.vips: dict[ipaddress.IPv4Address, ipaddress.IPv4Address] = {}
        self._mountpoints: set[str] = set()
        self._volumes: dict[str, str] = {}
        #: (script or agent, the resources of its service, its position among them) for each unknown application.
        self.unknown_applications: list[tuple[str, list[dict[str, Any]], int]] = []

    def vip(self, text: str, location: str, group: list[dict[str, Any]]) -> dict[str, Any] | None:
        """Return a floating address for ``text`` (``address[/prefix or netmask][/...]``), or None with a note."""
        if any(resource["kind"] == "vip" for resource in group) and not self._allows_several_resources():
            self.note(location, f"{text}: a service can have only one address; left out")
            return None
        if not _IPV4.match(text):
            self.note(
                location,
                f"{text} is not an IPv4 address; left out{placeholder_hint(text)}"
                if text
                else "the resource has no address; left out",
            )
            return None
        try:
            source_address = ipaddress.IPv4Address(text.split("/")[0])
        except ValueError as error:
            raise FencelineError(f"{location}: {text} is not a valid address: {error}") from error
        if len(self.vips) > 254 - VIP_FIRST:
            self.note(
                location, f"{text}: there are {len(self.vips)} floating addresses already, no more are free; left out"
            )
            return None
        network = ipaddress.IPv4Network(f"{source_address}/24", strict=False)
        if not any(source_address in private for private in _PRIVATE_NETWORKS):
            network = FALLBACK_NETWORK
        if self._service_net is None:
            self._service_net = network
        number = int(source_address) % 256
        if number < VIP_FIRST:
            number += VIP_FIRST
        number = min(number, 254)
        address = self._service_net.network_address + number
        is_duplicate = source_address in self.vips.values()
        while address in self.vips:
            number = number + 1 if number < 254 else VIP_FIRST
            address = self._service_net.network_address + number
        self.vips[address] = source_address
        if is_duplicate:
            self.note(location, f"{source_address} is used twice: replaced by {address}")
        elif address != source_address:
            self.note(
                location,
                f"{source_address} becomes {address}: floating addresses are .{VIP_FIRST} and above, private, "
                "in one service network",
            )
        prefix = _prefix_length(text)
        if prefix not in ("", "24"):
            self.note(location, f"{source_address}/{prefix}: the topology uses the prefix of its network, /24")
        return {"kind": "vip", "address": str(address)}

    def filesystem(
        self,
        device: str,
        mountpoint: str,
        fstype: str,
        options: str,
        location: str,
        group: list[dict[str, Any]],
        everywhere: bool = False,
    ) -> dict[str, Any] | None:
        """Return a file system on a DRBD resource, NFS export (``server:path``) or iSCSI LUN, or None with a note.

        With ``everywhere``, it is a cluster file system that all nodes mount.
        """
        is_nfs = fstype.startswith("nfs") or ":/" in device
        others = [resource for resource in group if resource["kind"] == "filesystem"]
        if others and (is_nfs or "export" in others[0] or not self._allows_several_resources()):
            self.note(location, f"{mountpoint} on {device}: a service can have only one file system; left out")
            return None
        mountpoint = mountpoint.rstrip("/")
        if is_bind(fstype, options):
            self.note(location, f"{mountpoint}: a bind mount of {device}; left out")
            return None
        if not _MOUNTPOINT.match(mountpoint) or mountpoint in self._mountpoints:
            reason = "is mounted twice" if mountpoint in self._mountpoints else "is not a valid path"
            self.note(
                location,
                f"{mountpoint} {reason}; left out"
                if mountpoint
                else f"{device or 'a file system'} has no mount point: left out",
            )
            return None
        if device in self._volumes:
            self.note(location, f"{device}: another service mounts it already; left out")
            return None
        self._mountpoints.add(mountpoint)
        resource: dict[str, Any] = {"kind": "filesystem", "mountpoint": mountpoint}
        if not is_nfs and not (everywhere and fstype in CLUSTER_FILESYSTEMS):
            options, dropped = ext4_options(fstype, options)
            for option in dropped:
                self.note(location, f"{mountpoint}: option {option}: not expressed: it is specific to {fstype}")
        if options and options != "defaults":
            resource["options"] = options
        if device.startswith("/dev/drbd") and device not in self.drbd_devices:
            self.drbd_devices[device] = self.drbd_resource(drbd_resource_name(device), location)
        if device in self.drbd_devices:
            name = self._volumes[device] = self.drbd_devices[device]
            return {**resource, "drbd": self._format_drbd(name, fstype, location, everywhere)}
        name = self._unique_name(
            identifier(PurePosixPath(device.rpartition(":")[2] or mountpoint).name, "disk"), self._volumes.values()
        )
        self._volumes[device] = name
        if is_nfs:
            server = self.helper_node("nfs-server", "storage")
            nfs = self.raw["storage"].setdefault("nfs", {"server": server, "exports": []})
            nfs["exports"].append({"name": name})
            remaining, nfs_settings = nfs_options(options)
            resource = {option: value for option, value in resource.items() if option != "options"} | (
                {"options": remaining} if remaining not in ("", "defaults") else {}
            )
            for option, value in nfs_settings.items():
                if nfs.setdefault(option, value) != value:
                    self.note(location, f"{device}: {option} {value}: it is {nfs[option]} for all exports")
            self.note(location, f"{device}: an export {name} of the machine {server}")
            return {**resource, "export": name}
        host = self.helper_node("storage-host", "storage")
        self.raw["storage"].setdefault("iscsi", {"target": host, "luns": []})["luns"].append(
            {"name": name, **self._filesystem_settings(fstype, device, location, everywhere)}
        )
        self.note(location, f"{device}: an iSCSI LUN {name} of the machine {host}")
        return {**resource, "lun": name}

    def _allows_several_resources(self) -> bool:
        """Return whether the stack allows several addresses and disk file systems in one service."""
        return self.raw["stack"].get("kind") == "pacemaker"

    def drbd_resource(self, source_name: str, location: str) -> str:
        """Return the topology's name for a DRBD resource, adding it with defaults if no drbd.conf defined it."""
        name = self.drbd_devices.get(f"drbddisk::{source_name}")
        if name is None:
            mirrors = self.raw["storage"].setdefault("drbd", [])
            name = self._unique_name(identifier(source_name, "resource"), [mirror["name"] for mirror in mirrors])
            self.note(
                location,
                f"the DRBD resource {source_name} uses DRBD's defaults (also give drbd.conf to import its settings)",
            )
            mirrors.append({"name": name})
            self.drbd_locations[name] = location
            self.drbd_devices |= dict.fromkeys(
                (f"drbddisk::{source_name}", f"/dev/drbd/by-res/{source_name}", f"/dev/drbd/by-res/{source_name}/0"),
                name,
            )
        return name

    def _format_drbd(self, resource: str, fstype: str, location: str, everywhere: bool) -> str:
        """Set the file system of the DRBD ``resource``, and return the resource's name."""
        mirror = next(entry for entry in self.raw["storage"]["drbd"] if entry["name"] == resource)
        mirror |= self._filesystem_settings(fstype, f"the DRBD resource {resource}", location, everywhere)
        if everywhere and not mirror.get("dual_primary"):
            mirror["dual_primary"] = True
            self.note(
                location, f"the DRBD resource {resource}: both nodes are primary in the topology, because both mount it"
            )
        return resource

    def _filesystem_settings(self, fstype: str, disk: str, location: str, everywhere: bool) -> dict[str, Any]:
        """Return the file system settings for ``disk``. An unsupported ``fstype`` becomes ext4, with a note."""
        if everywhere and fstype in CLUSTER_FILESYSTEMS:  # large enough for one journal per node
            return {"filesystem": CLUSTER_FILESYSTEMS[fstype], "size": _DATABASE_SIZE}
        if fstype not in ("ext3", "ext4"):
            self.note(location, f"{fstype or 'a file system'} on {disk}: replaced by ext4")
            fstype = "ext4"
        return {"filesystem": fstype}

    def daemon(
        self, source_name: str, location: str, group: list[dict[str, Any]], agent: str | None = None
    ) -> dict[str, Any] | None:
        """Return the application for the script or agent ``source_name``, or None (with a note) if there is none."""
        name = DAEMONS.get(source_name.lower())
        if source_name.lower() == "haproxy":
            self.unknown_applications.append((source_name, group, len(group)))
            self.note(location, f"{source_name}: not expressed: a topology supports it only with keepalived")
            return None
        if source_name.lower() in _NON_APPLICATION_AGENTS:
            self.note(location, f"{source_name}: not expressed: {_NON_APPLICATION_AGENTS[source_name.lower()]}")
            return None
        if name is None:
            self.unknown_applications.append((source_name, group, len(group)))
            self.note(
                location,
                f"{source_name}: not expressed: a topology has no such daemon (there are "
                f"{', '.join(sorted(set(DAEMONS.values())))})",
            )
            return None
        if any(resource["kind"] == "daemon" for resource in group):
            self.note(location, f"{source_name}: a service can have only one daemon; left out")
            return None
        if name == "mariadb":
            disk = next((resource for resource in group if resource["kind"] == "filesystem"), None)
            databases = [
                other
                for service in self.raw["services"].values()
                for other in service["group"]
                if other.get("name") == "mariadb"
            ]
            if disk is None or databases:
                reason = "there is one already" if databases else "it needs a file system that starts before it"
                self.note(location, f"{source_name}: not expressed: {reason}")
                return None
            self._enlarge_for_database(disk)
        if name == "nfs-server" and not any(
            resource["kind"] == "filesystem" and "export" not in resource for resource in group
        ):
            self.note(
                location,
                f"{source_name}: not expressed: an nfs-server needs a file system that starts before it, on a disk",
            )
            return None
        if source_name not in _AGENTS[name]:
            self.note(location, f"{source_name}: replaced by {_AGENTS[name][0]}")
            agent = None
        return {"kind": "daemon", "name": name, **({"agent": agent} if agent else {})}

    def _enlarge_for_database(self, disk: dict[str, Any]) -> None:
        """Make the volume under the file system ``disk`` large enough for a database."""
        storage = self.raw["storage"]
        for volume in (
            *storage.get("iscsi", {}).get("luns", ()),
            *storage.get("nfs", {}).get("exports", ()),
            *storage.get("drbd", ()),
        ):
            if volume["name"] in (disk.get("lun"), disk.get("export"), disk.get("drbd")):
                volume["size"] = _DATABASE_SIZE


def _prefix_length(address: str) -> str:
    """Return the prefix length in ``address``, given as a length or a netmask, or "" if there is none."""
    mask = address.partition("/")[2].partition("/")[0]
    try:
        return str(ipaddress.IPv4Network(f"0.0.0.0/{mask}").prefixlen) if mask[:1].isdecimal() else ""
    except ValueError:
        return ""
