"""The DRBD resources of an adopted CIB: converted from DRBD's files, or with default settings if the input has none."""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.drbd import import_drbd
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.names import identifier
from fenceline.config.source.source_config import SourceConfig


class DrbdResources:
    """Builds the topology's ``storage.drbd``.

    Attributes:
        raw: The section, as YAML will have it.
        names: The topology's resource name for each DRBD primitive, by id.
        unsupported: Ids of the primitives whose resource is stacked, or of all if the cluster is not two nodes.
            A stub replaces each of them, which is recorded as "stood in".
    """

    def __init__(self, config: SourceConfig, draft: Draft, dispositions: Dispositions) -> None:
        self._config, self._draft = config, draft
        if config.drbd:
            import_drbd(self._draft, [file.source for file in config.drbd])
            self._record_conversion(dispositions)
        primitives = [primitive for primitive in config.require_cib.resources if primitive.agent == "ocf:linbit:drbd"]
        stacked = {
            block.value
            for file in config.drbd
            for block in file.root.all("resource")
            if any(True for _ in block.all("stacked-on-top-of"))
        }
        is_pair = len(config.members) == 2
        self.unsupported = frozenset(
            primitive.id for primitive in primitives if not is_pair or primitive.value("drbd_resource") in stacked
        )
        for primitive in primitives:
            if primitive.id in self.unsupported:
                dispositions.record(
                    primitive.location,
                    "stood in",
                    f"{primitive.id}: only two-node DRBD is supported: replaced by a stub that is promoted and "
                    "demoted in the same way" + ("" if is_pair else "; the disk is a LUN"),
                )
        self.names = {
            primitive.id: self._draft.drbd_resource(primitive.value("drbd_resource", "r0"), primitive.location)
            for primitive in primitives
            if primitive.id not in self.unsupported
        }
        if self.names and not config.drbd:
            location = next(
                primitive.location for primitive in config.require_cib.resources if primitive.id in self.names
            )
            dispositions.record(
                location, "stood in", "the input has no DRBD configuration: DRBD's defaults and protocol C are used"
            )
        self.raw: list[dict[str, Any]] = self._draft.raw["storage"].get("drbd", []) if is_pair else []

    def _record_conversion(self, dispositions: Dispositions) -> None:
        names = dict.fromkeys(file.source.name for file in self._config.drbd)
        for name in names:
            dispositions.record(
                name,
                "translated",
                "converted to storage.drbd in the topology; it runs as DRBD 8.4 on a local disk of each machine",
            )
        for note in self._draft.notes:
            location, _, text = note.partition(": ")
            if location.rpartition(":")[0] in names:
                dispositions.record(location, "left out" if "not expressed" in text else "stood in", text)

    def resource_under(self, filesystem: Primitive) -> dict[str, Any] | None:
        """Return the DRBD resource under ``filesystem``: by its device name, by a colocation, or the only one there
        is."""
        device = filesystem.value("device")
        named = re.match(r"/dev/drbd/by-res/([^/]+)", device)
        name = self._draft.drbd_devices.get(device) or (identifier(named[1], "r") if named else None)
        mirror = self._named(name) if name else self.colocated_with(filesystem)
        return mirror or (self.raw[0] if len(self.raw) == 1 else None)

    def colocated_with(self, resource: Primitive) -> dict[str, Any] | None:
        """Return the only DRBD resource that ``resource`` is colocated with or starts after, or None."""
        cib = self._config.require_cib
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
