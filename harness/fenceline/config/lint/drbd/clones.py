"""Rule for the Pacemaker clone of a DRBD resource."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import is_true
from fenceline.config.formats.cib.view import Cib, Primitive, short_name
from fenceline.config.lint.diagnostic import SHOWN_BY_REJOIN, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.lint.drbd.resource_view import drbd_resources
from fenceline.config.source.agent_catalog import CLUSTER_FILESYSTEMS
from fenceline.config.source.source_config import CibConfig
from fenceline.model import booleans


@cib_rule("drbd-clone", "ocf_linbit_drbd(7): notify, master-max and allow-two-primaries", SHOWN_BY_REJOIN)
def check_drbd_clone(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The clone of a DRBD resource has settings that the agent rejects or that do not match the DRBD configuration."""
    cib = config.cib
    for resource in cib.resources:
        if resource.agent != "ocf:linbit:drbd":
            continue
        if resource.clone is None or not cib.is_promotable(resource.clone.get("id")):
            yield diagnostic_at(
                resource.location, message=f"{resource.id} is not in a promotable clone: no node ever becomes primary"
            )
            continue
        meta = {
            name.replace("_", "-"): setting for name, setting in (resource.meta | cib.meta_of(resource.clone)).items()
        }
        if not is_true(meta, "notify", False) and not is_true(
            resource.parameters, "ignore_missing_notifications", False
        ):
            yield diagnostic_at(
                cib.at(resource.clone),
                message=f"{resource.clone.get('id')} has no notify=true: the DRBD agent refuses to start",
            )
        for attribute in ("clone-node-max", "promoted-node-max", "master-node-max"):
            if attribute in meta and meta[attribute][0] != "1":
                yield diagnostic_at(
                    meta[attribute][1],
                    message=(
                        f"{resource.clone.get('id')}: {attribute} is {meta[attribute][0]}, but a node has only one "
                        "replica: the DRBD agent rejects the value"
                    ),
                )
        for drbd in drbd_resources(config):
            hosts = [host for section in drbd.block.all("on") if section.body is not None for host in section.words[1:]]
            clone_max, clone_max_location = meta.get("clone-max", ("", ""))
            replica_nodes = {short_name(name) for name in hosts} & {short_name(name) for name in config.members}
            is_same_resource = drbd.block.words[1] == resource.value("drbd_resource")
            if is_same_resource and clone_max.isdecimal() and 1 < int(clone_max) < len(replica_nodes):
                yield diagnostic_at(
                    clone_max_location,
                    drbd.file.at(drbd.block),
                    message=(
                        f"{resource.clone.get('id')} runs on {clone_max} nodes, but {drbd.block.value} has "
                        f"replicas on {len(hosts)}: one replica is never connected"
                    ),
                )
        promoted_max, promoted_max_location = meta.get("promoted-max") or meta.get("master-max") or ("1", "")
        if promoted_max in ("0", "1"):
            continue
        fstypes = {
            mount.value("fstype").lower()
            for mount in cib.resources
            if mount.type == "Filesystem"
            and re.match(r"/dev/drbd", mount.value("device"))
            and _is_on_drbd(cib, mount, resource)
        }
        if fstypes and not fstypes & set(CLUSTER_FILESYSTEMS):
            yield diagnostic_at(
                promoted_max_location,
                message=(
                    f"{resource.clone.get('id')} is promoted on {promoted_max} nodes, but holds "
                    f"{', '.join(sorted(fstypes))}, which is not a cluster file system"
                ),
            )
        else:
            for drbd in drbd_resources(config):
                setting = drbd.all(("net",), "allow-two-primaries")
                if drbd.block.words[1] == resource.value("drbd_resource") and (
                    not setting or booleans.DRBD.is_false(setting[-1][1].value)
                ):
                    yield diagnostic_at(
                        promoted_max_location,
                        drbd.file.at(setting[-1][1] if setting else drbd.block),
                        message=(
                            f"{resource.clone.get('id')} is promoted on {promoted_max} nodes, but "
                            f"{drbd.block.value} has no allow-two-primaries: DRBD refuses the second promotion"
                        ),
                    )


def _is_on_drbd(cib: Cib, mount: Primitive, drbd: Primitive) -> bool:
    """Return whether ``mount`` is on ``drbd``, because that is the only DRBD resource or a constraint links them."""
    drbd_units = {resource.top_level_id for resource in cib.resources if resource.agent == "ocf:linbit:drbd"}
    return len(drbd_units) == 1 or any(
        (mount.top_level_id, drbd.top_level_id) in cib.dependencies(constraint)
        for constraint in cib.constraints("rsc_colocation", "rsc_order")
    )
