"""What is on the DRBD resources that a CIB promotes, and what goes with them."""

from __future__ import annotations

from collections.abc import Collection
from itertools import zip_longest

from fenceline.config.formats.cib.values import Settings
from fenceline.config.convert.constraints import Constraints
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.names import drbd_resource_name
from fenceline.config.formats.source import Source
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.formats.xml_tree import Element


class Mirrored:
    """That part of ``resources.Resources``, which has the rest."""

    _draft: Draft
    _source: Source
    _configuration: Element
    _units: dict[str, list[Element]]
    _mirrors: dict[str, str]
    _doubled: set[str]

    def _settings(self, element: Element) -> Settings:
        """The parameters of a primitive."""
        raise NotImplementedError

    def _place(self, name: str) -> str:
        """Where the resource ``name`` stands."""
        line = next((one.line for block in self._configuration.all("resources") for one in block.walk()
                     if one.get("id") == name), 0)
        return self._source.at(line) if line else self._source.name

    def _drbd(self, constraints: Constraints, told: Collection[str]) -> dict[str, str]:
        """Which device is which mirror, and who is together because both are where one is promoted. Returns {clone: its
        mirror} of those that no drbd.conf has ``told`` of."""
        draft = self._draft
        unknown = {clone: draft.drbd_resource(config, self._place(clone)) for clone, config in self._mirrors.items()
                   if f"drbddisk::{config}" not in told}
        bare = dict(unknown)
        for clone, name in list(unknown.items()):
            # the colocations say which, and where there are none, the orders
            near = constraints.promoted.get(clone) or constraints.promotion.get(clone, [])
            devices = self._strange_devices([one for unit in near for one in self._units[unit]])
            if len(devices) == 1:
                draft.drbd_devices[devices.pop()] = name
                del unknown[clone]
        devices = self._strange_devices([one for parts in self._units.values() for one in parts])
        if unknown and len(unknown) + len(devices) > 2:
            draft.note(self._source.name, f"nothing says which of {', '.join(sorted(devices)) or 'its devices'} is the "
                                          f"DRBD resource {', '.join(unknown.values())}: taken in their order (give "
                                          "drbd.conf along)")
        for device, name in zip_longest(sorted(devices), unknown.values()):
            if device is not None:  # one more is another volume, or a resource that DRBD promotes by itself
                draft.drbd_devices[device] = name or draft.drbd_resource(drbd_resource_name(device), self._source.name)
        for clone, config in self._mirrors.items():
            name = draft.drbd_resource(config, self._place(clone))
            told = next(one for one in draft.raw["storage"]["drbd"] if one["name"] == name)
            if told.get("dual_primary") and clone not in self._doubled:
                told["dual_primary"] = False
                draft.note(self._place(clone), f"{clone}: one node is primary, though DRBD would allow two "
                                               "(allow-two-primaries): here it allows one")
            self._volume(clone, name, constraints)
            self._bound(clone, name, constraints)
        for one, other, together in constraints.masters:
            mine, theirs = (next(iter(constraints.beside_promoted(clone)), None) for clone in (one, other))
            if mine and theirs:
                (constraints.together if together else constraints.apart).append((mine, theirs))
            else:
                draft.note(self._place(one), f"{one} and {other} are promoted {'together' if together else 'apart'}: "
                                              "not expressed: nothing here is on one of them")
        return bare

    def _volume(self, clone: str, mirror: str, constraints: Constraints) -> None:
        """A file system on a volume group that is activated where ``clone`` is promoted is on ``mirror``."""
        near = [one for unit in constraints.beside_promoted(clone) for one in self._units.get(unit, ())]
        groups = [told.get("vgname", told.get("volgrpname", ("", "")))[0] for one in near
                  if one.get("type") in ("LVM", "LVM-activate") for told in [self._settings(one)]]
        devices = {self._device(one): one for one in near}
        for device, one in devices.items() if not any(
                self._draft.drbd_devices.get(device) == mirror for device in devices) else ():
            if (group := parse_lvm_path(device)[0]) and group in groups:
                self._draft.drbd_devices[device] = mirror
                self._draft.note(self._source.at(one.line), f"{device}: on the DRBD resource {mirror} itself, without "
                                                            "the volume group in between")
                return

    def _bound(self, clone: str, mirror: str, constraints: Constraints) -> None:
        """What is where ``mirror`` is promoted is with the file system on it, and starts after it."""
        mounted = [name for name, parts in self._units.items() if any(
            self._draft.drbd_devices.get(self._device(one)) == mirror for one in parts)]
        near = constraints.beside_promoted(clone)
        anchor = next(iter([*mounted, *near]), None)
        for node, points in constraints.leads.get(clone, ()):
            if anchor is None:
                self._draft.note(self._place(clone), f"{clone} is rather promoted on {node}, or never: not expressed: "
                                                    "nothing here is on it")
            else:
                constraints.prefer(anchor, node, points)
        for unit in mounted:
            if unit not in near:
                self._draft.note(self._place(unit), f"{unit} is on the DRBD resource {mirror}, and no colocation keeps "
                                                    f"it where {clone} is promoted: here it is there")
        for unit in constraints.away.get(clone, ()):
            if anchor is None:
                self._draft.note(self._place(unit), f"{unit} is never where {clone} is promoted: not expressed: "
                                                    "nothing here is on it")
            else:
                constraints.apart.append((unit, anchor))
        if not mounted:  # who is bound to its promotion alone
            for unit in dict.fromkeys(constraints.promoted.get(clone, ())):
                self._draft.note(self._place(unit), f"{unit} is where {clone} is promoted: not expressed: nothing "
                                                    f"mounts {mirror} here, and nobody promotes it")
        early = constraints.early.get(clone, [])
        constraints.ordered += [(one, unit) for one in early for unit in (*mounted, *near) if unit not in early]
        for unit in dict.fromkeys((*mounted, *near)):
            if mounted and not constraints.waits_for(clone, unit) and unit not in early:
                self._draft.note(self._place(unit), f"{unit}: no order makes it wait until {clone} is promoted: here "
                                                    "it does")
            if unit != anchor:
                constraints.together.append((unit, anchor))
        for unit in constraints.promotion.get(clone, []):
            if unit not in near and unit not in mounted:
                self._draft.note(self._place(unit), f"{unit} after the promotion of {clone}: not expressed, as it is "
                                                    "not where that is")

    def _device(self, primitive: Element) -> str:
        return self._settings(primitive).get("device", ("", ""))[0] if primitive.get("type") == "Filesystem" else ""

    def _strange_devices(self, primitives: list[Element]) -> set[str]:
        """The DRBD devices among them of which is not known yet which mirror they are."""
        found = {self._device(one) for one in primitives}
        return {one for one in found if one.startswith("/dev/drbd") and one not in self._draft.drbd_devices}
