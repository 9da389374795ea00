"""Match the DRBD clones of a CIB to file systems, and convert the constraints on their promotion."""

from __future__ import annotations

from collections.abc import Collection
from itertools import zip_longest

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.pacemaker.constraints import Constraints
from fenceline.config.formats.cib.values import Settings
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.formats.names import drbd_resource_name
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element


class DrbdClones:
    """The DRBD methods of ``resources.ResourceConverter``."""

    _draft: Draft
    _source: Source
    _configuration: Element
    _units: dict[str, list[Element]]
    _mirrors: dict[str, str]
    _doubled: set[str]

    def _settings(self, element: Element) -> Settings:
        """Return the parameters of a primitive."""
        raise NotImplementedError

    def _location_of(self, name: str) -> str:
        """Return the location of the resource ``name``."""
        line = next(
            (
                primitive.line
                for block in self._configuration.all("resources")
                for primitive in block.walk()
                if primitive.get("id") == name
            ),
            0,
        )
        return self._source.at(line) if line else self._source.name

    def _import_drbd(self, constraints: Constraints, configured: Collection[str]) -> dict[str, str]:
        """Map devices to DRBD resources, and turn constraints on promotion into constraints between units.

        Returns:
            {clone: DRBD resource} for the resources that are not in ``configured``, the devices from drbd.conf.
        """
        draft = self._draft
        unknown = {
            clone: draft.drbd_resource(drbd_name, self._location_of(clone))
            for clone, drbd_name in self._mirrors.items()
            if f"drbddisk::{drbd_name}" not in configured
        }
        unconfigured = dict(unknown)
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
        for clone, drbd_name in self._mirrors.items():
            name = draft.drbd_resource(drbd_name, self._location_of(clone))
            configured = next(candidate for candidate in draft.raw["storage"]["drbd"] if candidate["name"] == name)
            if configured.get("dual_primary") and clone not in self._doubled:
                configured["dual_primary"] = False
                draft.note(
                    self._location_of(clone),
                    f"{clone}: one node is primary, though DRBD would allow two (allow-two-primaries): the topology "
                    "allows one",
                )
            self._map_logical_volume(clone, name, constraints)
            self._bind_to_filesystem(clone, name, constraints)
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
        return unconfigured

    def _map_logical_volume(self, clone: str, mirror: str, constraints: Constraints) -> None:
        """Put a file system on ``mirror`` if its volume group is activated where ``clone`` is promoted."""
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
            devices.items() if not any(self._draft.drbd_devices.get(device) == mirror for device in devices) else ()
        ):
            if (group := parse_lvm_path(device)[0]) and group in groups:
                self._draft.drbd_devices[device] = mirror
                self._draft.note(
                    self._source.at(primitive.line),
                    f"{device}: on the DRBD resource {mirror} itself, without the volume group in between",
                )
                return

    def _bind_to_filesystem(self, clone: str, mirror: str, constraints: Constraints) -> None:
        """Colocate the units that follow the promotion of ``mirror`` with the file system on it."""
        mounted = [
            name
            for name, primitives in self._units.items()
            if any(self._draft.drbd_devices.get(self._device(primitive)) == mirror for primitive in primitives)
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
                    f"{unit} is on the DRBD resource {mirror}, and no colocation keeps it where {clone} is promoted: "
                    "the topology does",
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
                    f"{mirror}",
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
