"""What becomes of the parts of a service: its addresses, file systems and daemons."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable
from pathlib import PurePosixPath
from typing import Any

from fenceline.config.convert.mounts import ext4_options, is_bind, nfs_options
from fenceline.config.convert.names import filled, identifier, resource_of
from fenceline.core.errors import FencelineError
from fenceline.model.addressing import VIP_FIRST

#: Daemons that a topology has on nodes of its own, by the names that people's scripts have.
DAEMONS = {**dict.fromkeys(("httpd", "apache", "apache2", "nginx", "lighttpd"), "nginx"),
           **dict.fromkeys(("mysql", "mysqld", "mariadb", "mariadbd"), "mariadb"),
           **dict.fromkeys(("nfsserver", "nfs-server", "nfs-kernel-server", "nfs"), "nfs-server")}
#: Agents that start nothing that clients could ask.
_NO_DAEMONS = {**dict.fromkeys(("lvm", "lvm-activate", "clvm"), "a disk is used as it is here, without a volume group"),
               **dict.fromkeys(("portblock", "nfsnotify", "mailto", "sendarp", "route", "ipsrcaddr", "clustermon",
                                "sysinfo", "healthcpu", "healthsmart", "dummy", "delay"), "it serves no client"),
               "remote": "it is the connection to a remote node"}
#: Scripts and agents that start just what a topology's daemon is, by their own name.
_AGENTS = {"nginx": ("nginx",), "mariadb": ("mariadb",), "nfs-server": ("nfsserver",)}
#: Cluster file systems, and what each is here.
SHARED = {"gfs": "gfs2", "gfs2": "gfs2", "ocfs2": "ocfs2"}
_DATABASE_SIZE = "256M"
_PRIVATE = tuple(ipaddress.IPv4Network(text) for text in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"))
ELSEWHERE = ipaddress.IPv4Network("192.168.99.0/24")
_MOUNTPOINT = re.compile(r"^/[A-Za-z0-9/_.-]+$")
_IPV4 = re.compile(r"^\d+\.\d+\.\d+\.\d+(/.*)?$")


class Parts:
    """Makes them for ``draft.Draft``, which has the rest."""

    raw: dict[str, Any]
    drbd_devices: dict[str, str]
    mirrored: dict[str, str]
    note: Callable[[str, str], None]
    helper: Callable[[str, str], str]
    _free: Callable[[str, Any], str]

    def __init__(self) -> None:
        self._service_net: ipaddress.IPv4Network | None = None
        self._originals: set[ipaddress.IPv4Address] = set()
        self._vips: set[ipaddress.IPv4Address] = set()
        self._mountpoints: set[str] = set()
        self._volumes: dict[str, str] = {}

    def vip(self, text: str, place: str, group: list[dict[str, Any]]) -> dict[str, Any] | None:
        """The floating address ``text`` (``address[/prefix or netmask][/...]``); None, with a note, where it can't be
        had."""
        if any(part["kind"] == "vip" for part in group) and not self._takes_several():
            self.note(place, f"{text}: a service has one address, and has it already; left out")
            return None
        if not _IPV4.match(text):
            self.note(place, f"{text} is no IPv4 address; left out{filled(text)}" if text else
                      "there is no address in it; left out")
            return None
        try:
            config = ipaddress.IPv4Address(text.split("/")[0])
        except ValueError as error:
            raise FencelineError(f"{place}: {text} is no address: {error}") from error
        if len(self._vips) > 254 - VIP_FIRST:
            self.note(place, f"{text}: there are {len(self._vips)} floating addresses already, no more are free; left "
                             "out")
            return None
        network = ipaddress.IPv4Network(f"{config}/24", strict=False)
        if not any(config in private for private in _PRIVATE):
            network = ELSEWHERE
        if self._service_net is None:
            self._service_net = network
        number = int(config) % 256
        if number < VIP_FIRST:
            number += VIP_FIRST
        number = min(number, 254)
        address = self._service_net.network_address + number
        twice = config in self._originals
        self._originals.add(config)
        while address in self._vips:
            number = number + 1 if number < 254 else VIP_FIRST
            address = self._service_net.network_address + number
        self._vips.add(address)
        if twice:
            self.note(place, f"{config} is there twice: {address} in its place")
        elif address != config:
            self.note(place, f"{config} becomes {address}: floating addresses are .{VIP_FIRST} and above, private, "
                             "in one service network")
        prefix = _prefix(text)
        if prefix not in ("", "24"):
            self.note(place, f"{config}/{prefix}: here it has the prefix of its network, /24")
        return {"kind": "vip", "address": str(address)}

    def filesystem(self, device: str, mountpoint: str, fstype: str, options: str, place: str,
                   group: list[dict[str, Any]], everywhere: bool = False) -> dict[str, Any] | None:
        """A file system on what ``device`` becomes: an NFS export (``server:path``) or an iSCSI LUN; None, with a note,
        where it can't be had. One that is mounted ``everywhere`` is a cluster's."""
        is_nfs = fstype.startswith("nfs") or ":/" in device
        others = [part for part in group if part["kind"] == "filesystem"]
        if others and (is_nfs or "export" in others[0] or not self._takes_several()):
            self.note(place, f"{mountpoint} on {device}: a service has one file system, and has it already; left out")
            return None
        mountpoint = mountpoint.rstrip("/")
        if is_bind(fstype, options):
            self.note(place, f"{mountpoint}: a part of another file system ({device}), mounted once more; left out")
            return None
        if not _MOUNTPOINT.match(mountpoint) or mountpoint in self._mountpoints:
            why = "is mounted twice" if mountpoint in self._mountpoints else "is no path"
            self.note(place, f"{mountpoint} {why}; left out" if mountpoint else
                      f"{device or 'a file system'} is mounted nowhere: left out")
            return None
        if device in self._volumes:
            self.note(place, f"{device}: another service mounts it already; left out")
            return None
        self._mountpoints.add(mountpoint)
        part: dict[str, Any] = {"kind": "filesystem", "mountpoint": mountpoint}
        if not is_nfs and not (everywhere and fstype in SHARED):
            options, strange = ext4_options(fstype, options)
            for word in strange:
                self.note(place, f"{mountpoint}: option {word}: not expressed: it is {fstype}'s")
        if options and options != "defaults":
            part["options"] = options
        if device.startswith("/dev/drbd") and device not in self.drbd_devices:
            self.drbd_devices[device] = self.mirror(resource_of(device), place)
        if device in self.drbd_devices:
            name = self._volumes[device] = self.drbd_devices[device]
            return {**part, "drbd": self._formatted(name, fstype, place, everywhere)}
        name = self._free(identifier(PurePosixPath(device.rpartition(":")[2] or mountpoint).name, "disk"),
                          self._volumes.values())
        self._volumes[device] = name
        if is_nfs:
            server = self.helper("nfs-server", "storage")
            nfs = self.raw["storage"].setdefault("nfs", {"server": server, "exports": []})
            nfs["exports"].append({"name": name})
            left, told = nfs_options(options)
            part = {word: value for word, value in part.items() if word != "options"} | (
                {"options": left} if left not in ("", "defaults") else {})
            for word, value in told.items():
                if nfs.setdefault(word, value) != value:
                    self.note(place, f"{device}: {word} {value}: it is {nfs[word]} for all exports")
            self.note(place, f"{device}: an export {name} of the machine {server}")
            return {**part, "export": name}
        host = self.helper("storage-host", "storage")
        self.raw["storage"].setdefault("iscsi", {"target": host, "luns": []})["luns"].append(
            {"name": name, **self._format(fstype, device, place, everywhere)})
        self.note(place, f"{device}: an iSCSI LUN {name} of the machine {host}")
        return {**part, "lun": name}

    def _takes_several(self) -> bool:
        """Whether a service may have several addresses, and file systems on disks."""
        return self.raw["stack"].get("kind") == "pacemaker"

    def mirror(self, config: str, place: str) -> str:
        """The DRBD resource ``original`` of which no drbd.conf was given."""
        name = self.drbd_devices.get(f"drbddisk::{config}")
        if name is None:
            mirrors = self.raw["storage"].setdefault("drbd", [])
            name = self._free(identifier(config, "resource"), [one["name"] for one in mirrors])
            self.note(place, f"the DRBD resource {config} has DRBD's own defaults (give drbd.conf along)")
            mirrors.append({"name": name})
            self.mirrored[name] = place
            self.drbd_devices |= dict.fromkeys((f"drbddisk::{config}", f"/dev/drbd/by-res/{config}",
                                                f"/dev/drbd/by-res/{config}/0"), name)
        return name

    def _formatted(self, resource: str, fstype: str, place: str, everywhere: bool) -> str:
        """The DRBD ``resource``, with the file system that is wanted, or another, with a note."""
        mirror = next(one for one in self.raw["storage"]["drbd"] if one["name"] == resource)
        mirror |= self._format(fstype, f"the DRBD resource {resource}", place, everywhere)
        if everywhere and not mirror.get("dual_primary"):
            mirror["dual_primary"] = True
            self.note(place, f"the DRBD resource {resource}: both nodes are primary here, as both mount what is on it")
        return resource

    def _format(self, fstype: str, disk: str, place: str, everywhere: bool) -> dict[str, Any]:
        """What a ``disk`` is made with: the file system ``fstype``, or another, with a note."""
        if everywhere and fstype in SHARED:  # with room for a journal of each node
            return {"filesystem": SHARED[fstype], "size": _DATABASE_SIZE}
        if fstype not in ("ext3", "ext4"):
            self.note(place, f"{fstype or 'a file system'} on {disk}: ext4 in its place")
            fstype = "ext4"
        return {"filesystem": fstype}

    def daemon(self, config: str, place: str, group: list[dict[str, Any]],
               agent: str | None = None) -> dict[str, Any] | None:
        """What a script or agent called ``original`` becomes; None, with a note, where a topology has nothing like
        it."""
        name = DAEMONS.get(config.lower())
        if config.lower() == "haproxy":
            self.note(place, f"{config}: not expressed: a topology has it with keepalived only")
            return None
        if config.lower() in _NO_DAEMONS:
            self.note(place, f"{config}: not expressed: {_NO_DAEMONS[config.lower()]}")
            return None
        if name is None:
            self.note(place, f"{config}: not expressed: a topology has no such daemon (there are "
                             f"{', '.join(sorted(set(DAEMONS.values())))})")
            return None
        if any(part["kind"] == "daemon" for part in group):
            self.note(place, f"{config}: a service has one daemon, and has it already; left out")
            return None
        if name == "mariadb":
            disk = next((part for part in group if part["kind"] == "filesystem"), None)
            before = [one for made in self.raw["services"].values() for one in made["group"]
                      if one.get("name") == "mariadb"]
            if disk is None or before:
                why = "there is one already" if before else "it needs a file system that starts before it"
                self.note(place, f"{config}: not expressed: {why}")
                return None
            self._enlarge(disk)
        if name == "nfs-server" and not any(part["kind"] == "filesystem" and "export" not in part for part in group):
            self.note(place, f"{config}: not expressed: an nfs-server needs a file system that starts before it, on "
                             "a disk")
            return None
        if config not in _AGENTS[name]:
            self.note(place, f"{config}: in its place {_AGENTS[name][0]}")
            agent = None
        return {"kind": "daemon", "name": name, **({"agent": agent} if agent else {})}

    def _enlarge(self, disk: dict[str, Any]) -> None:
        """Room for a database on what ``disk`` is on."""
        storage = self.raw["storage"]
        for one in (*storage.get("iscsi", {}).get("luns", ()), *storage.get("nfs", {}).get("exports", ()),
                    *storage.get("drbd", ())):
            if one["name"] in (disk.get("lun"), disk.get("export"), disk.get("drbd")):
                one["size"] = _DATABASE_SIZE


def _prefix(address: str) -> str:
    """The length of the prefix that ``address`` names, as such or as a netmask; empty where it names none."""
    word = address.partition("/")[2].partition("/")[0]
    try:
        return str(ipaddress.IPv4Network(f"0.0.0.0/{word}").prefixlen) if word[:1].isdigit() else ""
    except ValueError:
        return ""
