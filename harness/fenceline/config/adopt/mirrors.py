"""DRBD's resources as a topology has them: by way of the importer where their files are handed over, else by the names
that the CIB has for them."""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.source.cib_view import Primitive
from fenceline.config.adopt.fate import Fates
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.drbd import import_drbd
from fenceline.config.formats.names import identifier


class Mirrors:
    """``raw`` is storage.drbd; ``names`` {id of a drbd primitive: the resource that it is here}; ``none`` are the
    primitives whose resource can't be had: one that lies on another, or has more than two replicas."""

    def __init__(self, config: SourceConfig, fates: Fates) -> None:
        self._original = config
        self._draft = Draft("x", "x")
        for name in config.members:
            self._draft.node(name, "x")
        if config.drbd:
            import_drbd(self._draft, [one.source for one in config.drbd])
            self._tell(fates)
        primitives = [one for one in config.cib.resources if one.agent == "ocf:linbit:drbd"]
        stacked = {block.value for file in config.drbd for block in file.root.all("resource")
                   if any(True for _ in block.all("stacked-on-top-of"))}
        is_pair = len(config.members) == 2
        self.none = frozenset(one.id for one in primitives if not is_pair or one.value("drbd_resource") in stacked)
        for one in primitives:
            if one.id in self.none:
                fates.say(one.location, "stood in", f"{one.id}: DRBD has two replicas here: a stand-in that is promoted "
                                                 "and demoted as it is" + ("" if is_pair else "; the disk is a LUN"))
        self.names = {one.id: self._draft.drbd_resource(one.value("drbd_resource", "r0"), one.location)
                      for one in primitives if one.id not in self.none}
        if self.names and not config.drbd:
            place = next(one.location for one in config.cib.resources if one.id in self.names)
            fates.say(place, "stood in", "DRBD's own files are not handed over: its defaults, protocol C")
        self.raw: list[dict[str, Any]] = self._draft.raw["storage"].get("drbd", []) if is_pair else []

    def _tell(self, fates: Fates) -> None:
        names = dict.fromkeys(one.source.name for one in self._original.drbd)
        for name in names:
            fates.say(name, "translated", "DRBD is DRBD 8.4: said in storage.drbd of the topology, the disk is one of "
                                          "the machine's own")
        for note in self._draft.notes:
            place, _, text = note.partition(": ")
            if place.rpartition(":")[0] in names:
                fates.say(place, "left out" if "not expressed" in text else "stood in", text)

    def of(self, one: Primitive) -> dict[str, Any] | None:
        """The resource that the file system ``one`` is on: by the name of its device, by whom it is together with, or
        the only one that there is."""
        device = one.value("device")
        named = re.match(r"/dev/drbd/by-res/([^/]+)", device)
        name = self._draft.drbd_devices.get(device) or (identifier(named[1], "r") if named else None)
        if name is None:
            cib = self._original.cib
            others = [other for bond in cib.constraints("rsc_colocation") for mine, other in cib.dependencies(bond)
                      if mine == one.top_level_id]
            beside = {self.names[part.id] for other in others for part in cib.primitives_in.get(other, ())
                      if part.id in self.names}
            name = beside.pop() if len(beside) == 1 else None
        return next((mirror for mirror in self.raw if mirror["name"] == name),
                    self.raw[0] if len(self.raw) == 1 else None)
