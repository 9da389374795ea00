"""Rules for a resource that is missing from its group, or from the configuration altogether."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_TAKEOVER, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.lint.pacemaker.constraints.prerequisites import HELPER_AGENTS
from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, STORAGE_AGENTS, WEB_SERVER
from fenceline.config.source.source_config import CibConfig

#: ``crm cluster init`` creates an admin-ip, which depends on nothing.
_ADMIN_ADDRESS_ID = re.compile("adm|mgmt|manag|hawk|monitor", re.IGNORECASE)


def _unconstrained_resources(cib: Cib) -> list[Primitive]:
    """Return the resources that are in no clone, share no group and occur in no constraint."""
    placed = {name for constraint in cib.constraints("rsc_location") for name in cib.location_targets(constraint)}
    standalone = [
        resource
        for resource in cib.resources
        if resource.clone is None and len(cib.primitives_in[resource.top_level_id]) == 1 and not resource.is_remote
    ]
    return [
        resource for resource in standalone if not {resource.id, resource.top_level_id} & (cib.constrained_ids | placed)
    ]


def _describe_missing_member(resource: Primitive, group: list[Primitive], proxied: bool) -> str:
    """Describe what ``group`` lacks that ``resource`` would provide. Return "" if it lacks nothing of the kind.

    Args:
        proxied: Whether a web server forwards requests to a backend on its own node.
    """
    services = [member for member in group if member.type not in (*STORAGE_AGENTS, *HELPER_AGENTS)]
    if resource.type in ADDRESS_AGENTS:
        has_address = any(member.type in (*ADDRESS_AGENTS, *HELPER_AGENTS) for member in group)
        if any(member.value("ip") == resource.value("ip") for member in group) or (
            has_address and _ADMIN_ADDRESS_ID.search(resource.id)
        ):
            return ""  # The address is a duplicate, or is the cluster's administration address.
        if not services:
            return ""
        return "this address, although it has another" if has_address else "an address"
    if resource.type == "iscsi":
        disks = [
            member for member in group if member.value("device").startswith("/dev/") or member.type == "LVM-activate"
        ]
        return (
            "the disk that it mounts" if disks and not any(member.type in ("iscsi", "drbd") for member in group) else ""
        )
    if resource.type in (*STORAGE_AGENTS, *HELPER_AGENTS):
        return ""
    has_address_and_disk = any(member.type in ADDRESS_AGENTS for member in group) and any(
        member.type == "Filesystem" for member in group
    )
    only_proxies = services and all(WEB_SERVER.match(member.type) for member in services)
    if has_address_and_disk and not services:
        return "a service"
    return "the backend of its proxy" if proxied and only_proxies else ""


@cib_rule(
    "resource-missing-from-group",
    "Pacemaker Explained, groups and colocation: an unconstrained resource is placed independently",
    SHOWN_BY_TAKEOVER,
)
def check_ungrouped_resource(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An unconstrained resource seems to belong to the only group, which lacks a resource of that kind."""
    cib = config.cib
    groups = [
        members
        for name, members in cib.primitives_in.items()
        if name == members[0].top_level_id and len(members) > 1 and name not in cib.clones
    ]
    unconstrained = [resource for resource in _unconstrained_resources(cib) if resource.type not in ("ping", "pingd")]
    proxied = any(
        re.search(r"proxy_pass\s+https?://(127\.|localhost)", file.source.text) for file in config.service_files
    )
    if len(groups) != 1 or len(unconstrained) != 1 or cib.clones:
        return
    if missing := _describe_missing_member(unconstrained[0], groups[0], proxied):
        yield diagnostic_at(
            unconstrained[0].location,
            message=(
                f"{unconstrained[0].id} has no constraints, and {groups[0][0].top_level_id} lacks {missing}: the two "
                "may run on different nodes"
            ),
        )


@cib_rule("lock-manager-missing", "Red Hat, Configuring GFS2; SUSE, OCFS2: DLM runs on every node", SHOWN_BY_TAKEOVER)
def check_lock_manager(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A cluster file system or shared volume group has no DLM or lvmlockd resource."""
    resources = config.cib.resources
    shared = [resource for resource in resources if resource.value("vg_access_mode") == "lvmlockd"]
    if any(re.search("controld|dlm|clvm|o2cb|cman", resource.type) for resource in resources):
        if shared and not any(re.search("lvmlock", resource.type) for resource in resources):
            yield diagnostic_at(
                shared[0].location,
                message=f"{shared[0].id}: vg_access_mode=lvmlockd, and nothing starts lvmlockd "
                "(ocf:heartbeat:lvmlockd): it never starts",
            )
        return
    dependents = (
        [resource for resource in resources if resource.type == "lvmlockd" or resource.value("fstype") == "gfs2"]
        or shared
        or [resource for resource in resources if resource.value("vg_access_mode") == "clvmd"]
    )
    if dependents:
        yield diagnostic_at(
            dependents[0].location,
            message=f"{dependents[0].id} needs DLM (ocf:pacemaker:controld), and nothing starts it: it never starts",
        )
