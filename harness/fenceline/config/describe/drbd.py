"""The DRBD resources of a cluster with two members."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, get_args

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.drbd import device_paths, endpoints, section_device_paths
from fenceline.config.formats.names import identifier
from fenceline.config.lint.drbd.resource_view import DrbdResource, drbd_resources
from fenceline.config.source.agent_catalog import CLUSTER_FILESYSTEMS
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans
from fenceline.model.units import format_duration
from fenceline.storage.drbd.model import Drbd

#: {option: (seconds per unit, the largest value in seconds)}
_TIME_OPTIONS = {"timeout": (0.1, 60.0), "connect-int": (1.0, 120.0), "ping-int": (1.0, 120.0)}
_CHOICES = ("protocol", "fencing", "after-sb-0pri", "after-sb-1pri", "after-sb-2pri")
_SECTIONS = ("", "net", "disk")


class DrbdResources:
    """Reads the topology's ``storage.drbd``.

    Attributes:
        raw: The section, as YAML has it.
        primitives: The CIB's resources with the DRBD agent.
        names: The topology's resource name for each of them, by id. A topology cannot describe a stacked resource, or
            any unless the cluster has two members.
    """

    def __init__(self, config: SourceConfig) -> None:
        self._config, cib = config, config.require_cib
        self.raw: list[dict[str, Any]] = []
        self.names: dict[str, str] = {}
        self.primitives = [primitive for primitive in cib.resources if primitive.agent == "ocf:linbit:drbd"]
        self._devices: dict[str, str] = {}
        #: The block of each resource in ``raw`` that the input defines.
        self._origins: dict[str, Directive] = {}
        defined = {resource.block.value: resource for resource in drbd_resources(config)}
        is_pair = len(config.members) == 2
        self._defined = [resource for resource in defined.values() if is_pair and not resource.is_stacked]
        for resource in self._defined:
            self._describe(resource)
        for primitive in self.primitives:
            name = primitive.value("drbd_resource", "r0")
            if not is_pair or (name in defined and defined[name].is_stacked):
                continue
            self.names[primitive.id] = self._devices.get(f"/dev/drbd/by-res/{name}/0") or identifier(name, "resource")
            if (mirror := self._named(self.names[primitive.id])) is None:
                self.raw.append(mirror := {"name": self.names[primitive.id], "minor": self._free_minor()})
                meta = cib.meta_of(primitive.clone) if primitive.clone else {}
                if (meta.get("promoted-max") or meta.get("master-max") or "1")[0] == "2":
                    mirror["dual_primary"] = True
            # A run waits this long for the promotion score of a replica that has caught up.
            if monitor_s := max((op.interval for op in primitive.ops("monitor")), default=0):
                mirror["monitor"] = format_duration(monitor_s)

    def _describe(self, resource: DrbdResource) -> None:
        """Add a resource for each volume of ``resource``."""
        block, volumes = resource.block, volume_numbers(resource.block)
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
            if port := next((int(port) for _, port in endpoints(block) if 0 < int(port) < 2**16), None):
                mirror["port"] = port
            if self._named(name) is None:
                self.raw.append(mirror)
                self._origins[name] = block

    @property
    def _minors(self) -> list[int]:
        return [mirror["minor"] for mirror in self.raw]

    def _free_minor(self) -> int:
        return min(set(range(len(self.raw) + 1)) - set(self._minors))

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

    def format(self, mirror: dict[str, Any], filesystem: Primitive) -> bool:
        """Give ``mirror`` the type of the resource ``filesystem``. Return whether a topology knows that type."""
        fstype = filesystem.value("fstype").lower()
        if fstype not in ("ext3", "ext4", *CLUSTER_FILESYSTEMS):
            return False
        mirror["filesystem"] = fstype
        if filesystem.clone is not None and fstype in CLUSTER_FILESYSTEMS:
            mirror["dual_primary"] = True
        return True


def volume_numbers(block: Directive) -> list[str]:
    """Return the volumes that the resource ``block`` lists."""
    return list(dict.fromkeys(each.value for each in block.descendants() if each.name == "volume"))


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
