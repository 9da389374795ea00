"""Match the DRBD clones of a CIB to file systems, and convert the constraints on their promotion.

A *unit* is a top-level resource of the CIB. In a note, "not expressed" means that the topology leaves the setting out.
"""

from __future__ import annotations

from itertools import zip_longest
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.pacemaker.cluster_filesystems import mounts_cluster_filesystem
from fenceline.config.convert.pacemaker.constraints import Constraints, Units
from fenceline.config.convert.pacemaker.operations import DEFAULT_SETTINGS, is_clone_default, note_operation_settings
from fenceline.config.formats.cib.values import UNPROMOTED_ROLES, Settings, is_default, read_settings
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.formats.names import drbd_resource_name
from fenceline.config.formats.xml_tree import Element


class DrbdClones:
    """The clones of ocf:linbit:drbd. In a topology, the service that mounts a DRBD resource also promotes it."""

    def __init__(self, draft: Draft, cib: Cib, units: Units) -> None:
        self._draft, self._cib, self._source, self._units = draft, cib, cib.source, units.primitives
        #: The devices (by path) and resources (as "drbddisk::NAME") that drbd.conf defines.
        self._configured = set(draft.drbd_devices)
        #: {id of a clone: the name of its DRBD resource in the source}
        self._resources: dict[str, str] = {}
        #: The clones that are promoted on both nodes.
        self._dual_primary: set[str] = set()

    def add(self, clone: Element) -> bool:
        """Convert ``clone`` if it is a clone of DRBD, and return whether it is."""
        drbd = [
            primitive
            for primitive in clone.all("primitive")
            if (primitive.get("provider"), primitive.get("type")) == ("linbit", "drbd")
        ]
        resource = self._settings(drbd[0]).get("drbd_resource", ("", ""))[0] if drbd else ""
        if clone.tag not in ("clone", "master") or not resource:
            return False
        self._resources[clone.get("id")] = resource
        for element in (clone, *clone.all("primitive")):
            self._import_meta_attributes(clone, element)
        for primitive in clone.all("primitive"):
            for op in (op for block in primitive.all("operations") for op in block.all("op")):
                note_operation_settings(self._draft, self._source, op)
                self._draft.note(
                    self._cib.at(primitive), f"{primitive.get('id')}: its operations use Fenceline's defaults"
                )
        return True

    def _import_meta_attributes(self, clone: Element, element: Element) -> None:
        """Convert the meta attributes of ``element``, which is ``clone`` or its primitive."""
        for name, (value, location) in read_settings(self._draft, self._source, element, "meta_attributes").items():
            key = name.replace("_", "-")
            promotes_several = key in ("master-max", "promoted-max") and value not in ("0", "1")
            if promotes_several and element is not clone:
                self._draft.note(
                    location, f"{element.get('id')}: {name}={value}: without effect: it must be set on the clone"
                )
            elif promotes_several:
                entry = self._storage_entry(clone.get("id"))
                if not entry.get("dual_primary") and not any(map(mounts_cluster_filesystem, self._cib.clones.values())):
                    self._draft.note(
                        location,
                        f"{clone.get('id')}: {name}={value}: both nodes are primary, and one of them mounts what is "
                        "on it: a cluster file system is not expressed",
                    )
                entry["dual_primary"] = True
                self._dual_primary.add(clone.get("id"))
            elif key == "target-role" and value.lower() in UNPROMOTED_ROLES:
                self._draft.note(
                    location, f"{element.get('id')} is never promoted (target-role={value}): the topology promotes it"
                )
            elif not is_clone_default(key, value) and not is_default(DEFAULT_SETTINGS, key, value):
                self._draft.note(location, f"{clone.get('id')}: {name}={value}: not expressed")

    def mount_all(self) -> None:
        """Convert a cluster that only promotes DRBD, by mounting each resource under /srv."""
        for clone, source_name in self._resources.items():
            location, name = self._location_of(clone), self._storage_entry(clone)["name"]
            self._draft.note(
                location,
                f"{clone}: nothing is on the DRBD resource {source_name}: the topology mounts it on /srv/{name}",
            )
            filesystem = {"kind": "filesystem", "drbd": name, "mountpoint": f"/srv/{name}"}
            self._draft.service(name, location, [filesystem], {"ordered": False})

    def note_unused(self) -> None:
        """Add a note for each DRBD resource that neither drbd.conf defines nor a converted service mounts."""
        services = self._draft.raw["services"].values()
        used = {resource.get("drbd") for service in services for resource in service["group"]}
        for clone, name in self._unconfigured().items():
            if name not in used:
                self._draft.note(
                    self._location_of(clone),
                    f"{clone}: none of the resources on the DRBD resource {name} can be converted",
                )

    def _unconfigured(self) -> dict[str, str]:
        """Return {clone: its DRBD resource in the topology} for the resources that drbd.conf does not define."""
        return {
            clone: self._storage_entry(clone)["name"]
            for clone, source_name in self._resources.items()
            if f"drbddisk::{source_name}" not in self._configured
        }

    def _storage_entry(self, clone: str) -> dict[str, Any]:
        """Return the clone's entry in ``storage.drbd``, and add it if it is new."""
        name = self._draft.drbd_resource(self._resources[clone], self._location_of(clone))
        return next(entry for entry in self._draft.raw["storage"]["drbd"] if entry["name"] == name)

    def _settings(self, primitive: Element) -> Settings:
        return read_settings(self._draft, self._source, primitive, "instance_attributes")

    def _location_of(self, unit: str) -> str:
        return self._cib.at(self._cib.top_level[unit])

    def bind_to_filesystems(self, constraints: Constraints) -> None:
        """Map devices to DRBD resources, and turn ``constraints`` on promotion into constraints between units."""
        draft = self._draft
        unknown = self._unconfigured()
        for clone, name in list(unknown.items()):
            # Colocations identify the device, or failing that, orders.
            dependents = constraints.with_promoted.get(clone) or constraints.after_promotion.get(clone, [])
            devices = self._unmapped_devices([primitive for unit in dependents for primitive in self._units[unit]])
            if len(devices) == 1:
                draft.drbd_devices[devices.pop()] = name
                del unknown[clone]
        devices = self._unmapped_devices([primitive for primitives in self._units.values() for primitive in primitives])
        if unknown and len(unknown) + len(devices) > 2:
            draft.note(
                self._source.name,
                f"it is not known which of {', '.join(sorted(devices)) or 'its devices'} is the DRBD resource "
                f"{', '.join(unknown.values())}: they are matched in order (give drbd.conf as well)",
            )
        for device, name in zip_longest(sorted(devices), unknown.values()):
            if device is not None:  # an extra device is another volume, or an auto-promoted resource
                draft.drbd_devices[device] = name or draft.drbd_resource(drbd_resource_name(device), self._source.name)
        for clone in self._resources:
            entry = self._storage_entry(clone)
            if entry.get("dual_primary") and clone not in self._dual_primary:
                entry["dual_primary"] = False
                draft.note(
                    self._location_of(clone),
                    f"{clone}: one node is primary, though DRBD would allow two (allow-two-primaries): the topology "
                    "allows one",
                )
            self._map_logical_volume(clone, entry["name"], constraints)
            self._bind_to_filesystem(clone, entry["name"], constraints)
        for first_clone, second_clone, together in constraints.promotion_pairs:
            first_unit, second_unit = (
                next(iter(constraints.colocated_with_promoted(clone)), None) for clone in (first_clone, second_clone)
            )
            if first_unit and second_unit:
                (constraints.together if together else constraints.apart).append((first_unit, second_unit))
            else:
                draft.note(
                    self._location_of(first_clone),
                    f"{first_clone} and {second_clone} are promoted {'together' if together else 'apart'}: not "
                    "expressed: no service uses one of them",
                )

    def _map_logical_volume(self, clone: str, drbd_name: str, constraints: Constraints) -> None:
        """Map a mounted logical volume to ``drbd_name`` if its group is activated where ``clone`` is promoted."""
        colocated = [
            primitive for unit in constraints.colocated_with_promoted(clone) for primitive in self._units.get(unit, ())
        ]
        groups = [
            parameters.get("vgname", parameters.get("volgrpname", ("", "")))[0]
            for primitive in colocated
            if primitive.get("type") in ("LVM", "LVM-activate")
            for parameters in [self._settings(primitive)]
        ]
        devices = {self._device(primitive): primitive for primitive in colocated}
        for device, primitive in (
            devices.items() if not any(self._draft.drbd_devices.get(device) == drbd_name for device in devices) else ()
        ):
            if (group := parse_lvm_path(device)[0]) and group in groups:
                self._draft.drbd_devices[device] = drbd_name
                self._draft.note(
                    self._source.at(primitive.line),
                    f"{device}: on the DRBD resource {drbd_name} itself, without the volume group in between",
                )
                return

    def _bind_to_filesystem(self, clone: str, drbd_name: str, constraints: Constraints) -> None:
        """Colocate the units that follow the promotion of ``drbd_name`` with the file system on it."""
        mounted = [
            name
            for name, primitives in self._units.items()
            if any(self._draft.drbd_devices.get(self._device(primitive)) == drbd_name for primitive in primitives)
        ]
        colocated = constraints.colocated_with_promoted(clone)
        anchor = next(iter([*mounted, *colocated]), None)
        for node, score in constraints.promotion_scores.get(clone, ()):
            if anchor is None:
                self._draft.note(
                    self._location_of(clone),
                    f"{clone} has a promotion score on {node}: not expressed: no service uses it",
                )
            else:
                constraints.add_score(anchor, node, score)
        for unit in mounted:
            if unit not in colocated:
                self._draft.note(
                    self._location_of(unit),
                    f"{unit} is on the DRBD resource {drbd_name}, and no colocation keeps it where {clone} is "
                    "promoted: the topology does",
                )
        for unit in constraints.apart_from_promoted.get(clone, ()):
            if anchor is None:
                self._draft.note(
                    self._location_of(unit),
                    f"{unit} is never where {clone} is promoted: not expressed: no service uses it",
                )
            else:
                constraints.apart.append((unit, anchor))
        if not mounted:  # the units are tied only to its promotion
            for unit in dict.fromkeys(constraints.with_promoted.get(clone, ())):
                self._draft.note(
                    self._location_of(unit),
                    f"{unit} is where {clone} is promoted: not expressed: in the topology nothing mounts or promotes "
                    f"{drbd_name}",
                )
        early = constraints.before_promotion.get(clone, [])
        constraints.ordered += [
            (predecessor, unit) for predecessor in early for unit in (*mounted, *colocated) if unit not in early
        ]
        for unit in dict.fromkeys((*mounted, *colocated)):
            if mounted and not constraints.waits_for(clone, unit) and unit not in early:
                self._draft.note(
                    self._location_of(unit),
                    f"{unit}: no order makes it wait until {clone} is promoted: in the topology it waits",
                )
            if anchor is not None and unit != anchor:
                constraints.together.append((unit, anchor))
        for unit in constraints.after_promotion.get(clone, []):
            if unit not in colocated and unit not in mounted:
                self._draft.note(
                    self._location_of(unit),
                    f"{unit} after the promotion of {clone}: not expressed, as the two are not colocated",
                )

    def _device(self, primitive: Element) -> str:
        return self._settings(primitive).get("device", ("", ""))[0] if primitive.get("type") == "Filesystem" else ""

    def _unmapped_devices(self, primitives: list[Element]) -> set[str]:
        """Return the DRBD devices of ``primitives`` that are not yet mapped to a resource."""
        devices = {self._device(primitive) for primitive in primitives}
        return {
            device for device in devices if device.startswith("/dev/drbd") and device not in self._draft.drbd_devices
        }
