"""Real LVM for the agents LVM-activate and LVM: a volume group on one disk, with a volume for each file system."""

from __future__ import annotations

import re
from collections.abc import Collection
from dataclasses import dataclass, field

from fenceline.config.adopt.software.recipe import Recipe
from fenceline.config.describe.applications import VOLUME_GROUP, exclusive_volume_group
from fenceline.config.formats.cib.values import is_true
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.source.source_config import SourceConfig

_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,62}")


@dataclass(slots=True)
class VolumeGroup:
    """A volume group that one node activates at a time.

    Attributes:
        resources: The resources that activate it or its volumes.
        volumes: For each logical volume, the shell commands that fill the folder $ROOT with its first files.
        disk: Its disk, as the key and value that a file system in a topology has.
        device: The path of that disk on a member.
    """

    name: str
    resources: list[Primitive]
    volumes: dict[str, list[str]]
    disk: dict[str, str] = field(default_factory=dict)
    device: str = ""

    @property
    def is_tagged(self) -> bool:
        """Whether a tag, and not the system id, says which node may activate it."""
        resource = self.resources[0]
        if resource.type == "LVM":
            return is_true(resource.parameters, "exclusive", False)
        return resource.value("vg_access_mode") == "tagging"


def volume_groups(cib: Cib, forced_stubs: Collection[str]) -> dict[str, VolumeGroup]:
    """Return the volume groups that can be built, by name: those whose volumes the Filesystem resources name."""
    groups: dict[str, VolumeGroup] = {}
    for resource in cib.resources:
        if name := exclusive_volume_group(resource):
            group = groups.setdefault(name, VolumeGroup(name, [], {}))
            group.resources.append(resource)
            group.volumes |= {volume: [] for volume in resource.value("lvname").split()}
    filesystems = [
        (*parse_lvm_path(resource.value("device")), resource)
        for resource in cib.resources
        if resource.type == "Filesystem"
    ]
    usable = {}
    for name, group in groups.items():
        users = [(volume, resource) for group_name, volume, resource in filesystems if group_name == name]
        group.volumes |= {volume: [] for volume, _ in users}
        members = [*group.resources, *(resource for _, resource in users)]
        is_one_service = len({member.top_level_id for member in members if member.parents}) <= 1
        is_allowed = not any(member.clone or member.id in forced_stubs for member in members)
        if users and is_one_service and is_allowed and all(map(_NAME.fullmatch, (name, *group.volumes))):
            usable[name] = group
    return usable


def recipe(group: VolumeGroup, all_groups: Collection[VolumeGroup], config: SourceConfig) -> Recipe:
    """Return the recipe for the resources of ``group``. Its first start replaces the disk's initial file system."""
    name, device = group.name, group.device
    allow = f"--config 'activation/volume_list=[\"{name}\"]'"
    # Only LVM-activate hands the system id over to another node.
    owner = "" if group.resources[0].value("vg_access_mode") == "system_id" else "--systemid '' "
    lines = [
        f'[ "$(blkid -p -o value -s TYPE {device})" = ext4 ] || exit 0',
        f"wipefs -qa {device} && vgcreate -q {owner}{name} $(readlink -f {device}) || exit 1",
    ]
    for volume, commands in group.volumes.items():
        lines += [
            f"ROOT=$(mktemp -d); chmod 755 $ROOT; echo {volume} >$ROOT/index.html",
            *commands,
            f"lvcreate {allow} -q -y -Zn -Wn -l {100 // len(group.volumes)}%VG -n {volume} {name}",
            f"mkfs.ext4 -qF -E nodiscard -d $ROOT /dev/{name}/{volume}",
        ]
    # A DRBD device and the disk below it would be duplicates.
    settings = 'devices { filter = ["a|^/dev/sd|", "a|^/dev/drbd|", "r|.*|"] }\n' + _access_settings(all_groups, config)
    return Recipe(
        application=VOLUME_GROUP,
        files={"/etc/lvm/lvmlocal.conf": settings},
        setup=("modprobe dm-mod",),
        before_start="\n".join([*lines, f"vgchange -q -an {name}"]),
    )


def _access_settings(groups: Collection[VolumeGroup], config: SourceConfig) -> str:
    """Return the settings that keep a volume group on one node: those of the input's lvm.conf, or else right ones."""
    files = [file for file in config.service_files if file.basename in ("lvm.conf", "lvmlocal.conf")]
    if not any(file.basename == "lvm.conf" for file in files):
        untagged = ", ".join(f'"{group.name}"' for group in groups if not group.is_tagged)
        return f'global {{ system_id_source = "uname" }}\nactivation {{ volume_list = [{untagged}] }}\n'
    files.sort(key=lambda file: file.basename)  # lvmlocal.conf overrides lvm.conf
    text = re.sub("#.*", "", "\n".join(file.source.text for file in files))
    sources = re.findall(r'\bsystem_id_source\s*=\s*"(\w*)"', text)
    # The other sources need the real nodes' files. They too give each node an id of its own.
    source = "uname" if sources and sources[-1] not in ("", "none") else "none"
    lists = re.findall(r"\bvolume_list\s*=\s*\[[^\]]*\]", text)
    return f'global {{ system_id_source = "{source}" }}\nactivation {{ {"".join(lists[-1:])} }}\n'
