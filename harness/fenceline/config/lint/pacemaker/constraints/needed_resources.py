"""What each resource needs. That is derived from paths and devices, not from the constraints."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator

from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.source.agent_catalog import CLUSTER_FILESYSTEMS

#: {agent: (its parameter, the agent that must start first, that agent's parameter with the same value)}
_PREREQUISITES = {
    "iSCSILogicalUnit": ("target_iqn", "iSCSITarget", "iqn"),
    "IPsrcaddr": ("ipaddress", "IPaddr2", "ip"),
    "Route": ("source", "IPaddr2", "ip"),
    "named": ("monitor_ip", "IPaddr2", "ip"),  # Its start waits for an answer at that address.
}
_PATH_START = re.compile(r"(?<![\w/.-])")
_NAME_CHARACTER = re.compile(r"[\w.-]")


def mount_point(resource: Primitive) -> str:
    """Return the directory on which a resource mounts a file system, or "" if it mounts none.

    A ZFS pool is assumed to use its default mount point, ``/<pool>``.
    """
    pool = resource.value("pool") if resource.type == "ZFS" else ""
    directory = resource.value("directory") if resource.type == "Filesystem" else f"/{pool}" if pool else ""
    return directory.rstrip("/")


def dependencies(cib: Cib) -> list[tuple[Primitive, Primitive]]:
    """Return (resource, prerequisite) pairs. The prerequisite must run first, on the same node."""
    providers = _Providers(cib.resources)
    return [(resource, prerequisite) for resource in cib.resources for prerequisite in providers.of(resource)]


class _Providers:
    """The resources of a CIB, indexed by what they provide."""

    def __init__(self, resources: list[Primitive]) -> None:
        self._positions = {resource.id: position for position, resource in enumerate(resources)}
        self._by_type = _index(resources, lambda resource: [resource.type])
        self._by_value = _index(resources, _shared_values)
        self._by_device = _index(resources, _devices)
        self._by_volume_group = _index(resources, _volume_groups)
        self._drbd = [each for each in resources if each.agent == "ocf:linbit:drbd" and each.clone is not None]
        self._drbd_by_name = _index(self._drbd, lambda resource: [resource.value("drbd_resource")])
        # Mount points of one letter, such as /a, are ignored.
        mounts = [resource for resource in resources if len(mount_point(resource)) > 2]
        self._by_mount_point = _index(mounts, lambda resource: [mount_point(resource)])
        self._mount_point_lengths = set(map(len, self._by_mount_point))

    def of(self, resource: Primitive) -> Iterator[Primitive]:
        """Yield the resources that ``resource`` needs."""
        if resource.type in ("Filesystem", "iSCSILogicalUnit", "crypt"):
            yield from self._device_provider(resource)
        yield from self._lock_manager(resource)
        parameter, agent, _ = _PREREQUISITES.get(resource.type, ("", "", ""))
        if parameter and (value := resource.value(parameter)):
            yield from self._by_value.get(f"{agent} {value}", ())
        yield from self._mounts(resource)

    def _mounts(self, resource: Primitive) -> list[Primitive]:
        """Return the file systems that the parameters of ``resource`` name, in the order of the file."""
        mounts: dict[str, Primitive] = {}
        for name, (value, _) in resource.parameters.items():
            if name == "device":
                continue
            for path, following in self._possible_mount_points(value):
                # A file system depends only on a mount above its own directory. Others also use the mount itself.
                is_used = following == "/" if resource.type == "Filesystem" else not _NAME_CHARACTER.match(following)
                if is_used:
                    mounts |= {mount.id: mount for mount in self._by_mount_point.get(path, ()) if mount is not resource}
        return sorted(mounts.values(), key=lambda mount: self._positions[mount.id])

    def _possible_mount_points(self, text: str) -> Iterator[tuple[str, str]]:
        """Yield the parts of ``text`` that may be a mount point, each with the character that follows it."""
        for match in _PATH_START.finditer(text):
            for length in self._mount_point_lengths:
                end = match.start() + length
                yield text[match.start() : end], text[end : end + 1]

    def _lock_manager(self, resource: Primitive) -> list[Primitive]:
        """Return the lock manager of ``resource``: DLM for a cluster file system, lvmlockd for a shared volume."""
        agent = {"lvmlockd": "controld", "clvm": "controld", "o2cb": "controld"}.get(resource.type, "")
        if resource.value("vg_access_mode") == "lvmlockd":
            agent = "lvmlockd"
        elif resource.type == "Filesystem" and resource.value("fstype") in CLUSTER_FILESYSTEMS:
            agent = "controld"
        return self._by_type.get(agent, [])[:1]

    def _device_provider(self, consumer: Primitive) -> list[Primitive]:
        """Return the resource that provides the device of a file system, an iSCSI LUN or an encrypted volume.

        That is a volume group, a DRBD resource, a RAID array or a crypt resource. The list has at most one item.
        """
        device = consumer.value("device") or consumer.value("path") or consumer.value("encrypted_dev")
        if not device.startswith("/dev/"):
            return []
        if providers := [resource for resource in self._by_device.get(device, ()) if resource is not consumer]:
            return providers[:1]
        if device.startswith("/dev/drbd"):
            by_resource = re.match(r"/dev/drbd/by-res/([^/]+)", device)
            drbd_resources = self._drbd_by_name.get(by_resource[1], []) if by_resource else self._drbd
            return drbd_resources if len(drbd_resources) == 1 else []
        group, volume = parse_lvm_path(device)
        groups = self._by_volume_group.get(group, []) if group else []
        volumes = [resource for resource in groups if resource.value("lvname") == volume]
        return volumes[:1] or groups[:1]


def _index(resources: Iterable[Primitive], keys: Callable[[Primitive], Iterable[str]]) -> dict[str, list[Primitive]]:
    index: dict[str, list[Primitive]] = {}
    for resource in resources:
        for key in keys(resource):
            index.setdefault(key, []).append(resource)
    return index


def _shared_values(resource: Primitive) -> set[str]:
    parameters = (parameter for _, agent, parameter in _PREREQUISITES.values() if agent == resource.type)
    return {f"{resource.type} {resource.value(parameter)}" for parameter in parameters}


def _devices(resource: Primitive) -> set[str]:
    return {resource.value("md_dev"), resource.value("raiddev"), f"/dev/mapper/{resource.value('crypt_dev')}"}


def _volume_groups(resource: Primitive) -> list[str]:
    if resource.type not in ("LVM", "LVM-activate"):
        return []
    return [resource.value("vgname") or resource.value("volgrpname")]
