"""Rules that compare lvm.conf with what the cluster's storage agents need."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.values import is_true
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REJOIN,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig, SourceConfig

#: (pattern of a line in lvm.conf, the vg_access_mode that it breaks, consequence)
_HARMFUL_LVM_SETTINGS = (
    (r'system_id_source\s*=\s*"?none', "system_id", "no node has a system ID, so no node can own the volume group"),
    (r"use_lvmlockd\s*=\s*0", "lvmlockd", "LVM does not use lvmlockd and refuses the shared volume group"),
    (
        r'extra_system_ids\s*=\s*\[\s*"',
        "system_id",
        "this node may take volume groups that another node owns, so two nodes can activate one at once",
    ),
)
#: Matches ``filter = [ "r|.*|" ]``, with any delimiter.
_REJECT_ALL_FILTER = r'(global_)?filter\s*=\s*\[\s*"r(.)\.\*\2"\s*,?\s*\]'


@rule("lvm-settings", "lvm.conf(5): system_id_source, use_lvmlockd; ocf_heartbeat_LVM-activate(7)", SHOWN_BY_POWER_LOSS)
def check_lvm_conf(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """lvm.conf disables the locking or ownership method that the cluster's volume groups use."""
    modes = {resource.value("vg_access_mode") for resource in config.cib.resources} if config.cib else set()
    harmful = [(pattern, mode, consequence) for pattern, mode, consequence in _HARMFUL_LVM_SETTINGS if mode in modes]
    harmful += [
        (_REJECT_ALL_FILTER, mode, "LVM rejects every disk and does not find the volume group")
        for mode in sorted(modes - {""})[:1]
    ]
    for source, number, line in numbered_lines(config.service_files):
        for pattern, mode, consequence in harmful:
            if re.match(rf"\s*(?:global/)?{pattern}", line):
                yield diagnostic_at(
                    source.at(number), message=f"{line.strip()}, but vg_access_mode is {mode}: {consequence}"
                )


@cib_rule(
    "volume-group-at-boot",
    "lvm.conf(5): auto_activation_volume_list, volume_list; Red Hat, Configuring HA LVM",
    SHOWN_BY_REJOIN,
)
def check_activation_at_boot(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Every node activates a cluster-managed volume group at boot, or no node may activate it."""
    managed = [resource for resource in config.cib.resources if resource.type in ("LVM", "LVM-activate")]
    groups = {resource.value("vgname") or resource.value("volgrpname") for resource in managed} - {""}
    # rgmanager uses tags unless clvmd does the locking.
    by_tags = config.cluster_conf is not None and not any(
        re.match(r"\s*(?:global/)?locking_type\s*=\s*3", line) for _, _, line in numbered_lines(config.service_files)
    )
    # Tags protect a volume group only if volume_list limits what a node activates.
    tagged = {
        resource.value("vgname") or resource.value("volgrpname")
        for resource in managed
        if resource.value("vg_access_mode") == "tagging" or is_true(resource.parameters, "exclusive", False) or by_tags
    } - {""}
    if tagged:
        for file in config.service_files:
            section = re.search(r"^\s*activation\s*\{", file.source.text, re.MULTILINE)
            if section and not re.search(r"^\s*volume_list\s*=", file.source.text, re.MULTILINE):
                yield diagnostic_at(
                    file.source.at(file.source.line_of(section.end() - 1)),
                    message=(
                        f"volume_list is not set: every booting node activates {' '.join(sorted(tagged))} regardless "
                        "of its tag, so it is active on two nodes at once"
                    ),
                )
    for source, number, line in numbered_lines(config.service_files if groups else ()):
        match = re.match(r"\s*(?:activation/)?(auto_activation_volume_list|volume_list)\s*=\s*\[([^]]*)\]", line)
        if not match:
            continue
        listed = set(re.findall(r'"([^"/]+)', match[2]))
        is_volume_list = match[1] == "volume_list"
        allows_by_tag = any(name.startswith("@") for name in listed) or any(
            "tagging" in resource.value("vg_access_mode") for resource in config.cib.resources
        )
        if not is_volume_list and groups & listed:
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{' '.join(sorted(groups & listed))} is managed by the cluster, but every booting node "
                    "activates it: it is active on two nodes at once"
                ),
            )
        elif is_volume_list and tagged & listed:
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{' '.join(sorted(tagged & listed))} is in volume_list: every booting node activates it "
                    "regardless of its tag, so it is active on two nodes at once"
                ),
            )
        elif is_volume_list and groups - listed and not allows_by_tag:
            yield diagnostic_at(
                source.at(number),
                message=f"{' '.join(sorted(groups - listed))} is not in volume_list: no node can activate it",
            )


@rule(
    "lvm-local-locking-on-shared-vg", "Red Hat, LVM Administration (RHEL 6), clvmd: locking_type", SHOWN_BY_POWER_LOSS
)
def check_lvm_locking_type(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """All nodes use a shared volume group, but LVM uses local locking instead of clvmd."""
    if config.cluster_conf is None:
        return
    _, root = config.cluster_conf
    shared = next(
        (
            element
            for element in root.walk()
            if element.tag == "clusterfs"
            and re.match(r"/dev/(?!mapper/mpath|sd|disk|emcpower)[\w-]+/", element.get("device"))
        ),
        None,
    )
    if shared is None:
        return
    for lvm_conf, number, line in numbered_lines(config.service_files):
        if re.match(r"\s*(?:global/)?locking_type\s*=\s*1\b", line):
            yield diagnostic_at(
                lvm_conf.at(number),
                message=(
                    f"locking_type is 1, but all nodes use {shared.get('device')}: LVM does not lock through clvmd "
                    "(locking_type 3), so two nodes can change the volume group at once"
                ),
            )
