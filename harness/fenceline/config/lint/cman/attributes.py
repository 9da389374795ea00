"""Rules for missing and misspelt attributes in cluster.conf."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cluster_conf import is_flag_set
from fenceline.config.formats.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig

_ATTRIBUTE_ALIASES = {"ipaddr": "hostname"}
#: The required attributes of each cluster.conf resource.
_REQUIRED_ATTRIBUTES = {
    "script": ("file",),
    "fs": ("device", "mountpoint"),
    "clusterfs": ("device", "mountpoint"),
    "netfs": ("host", "export", "mountpoint"),
    "ip": ("address",),
    "lvm": ("vg_name",),
    "nfsclient": ("target",),
}
#: The valid attributes of each cluster.conf element.
_ATTRIBUTES_BY_TAG = {
    name: tokens.split()
    for name, tokens in {
        "cluster": "name alias config_version",
        "cman": """two_node expected_votes quorum_dev_poll broadcast transport port
        cluster_id keyfile upgrading disallowed shutdown_timeout ccsd_poll debug""",
        "totem": """token consensus join token_retransmits_before_loss_const token_retransmit hold fail_recv_const
            secauth
        rrp_mode rrp_problem_count_timeout rrp_problem_count_threshold keyfile version interface vsftype netmtu
        max_messages window_size miss_count_const""",
        "clusternode": "name nodeid votes weight nofence",
        "fence_daemon": "post_join_delay post_fail_delay clean_start override_path override_time skip_undefined",
        "failoverdomain": "name ordered restricted nofailback",
        "failoverdomainnode": "name priority",
        "service": """name domain autostart exclusive recovery max_restarts restart_expire_time depend depend_mode
        hardrecovery nfslock nfs_client_cache priority ref""",
        "vm": """name domain autostart exclusive recovery max_restarts restart_expire_time migrate path use_virsh
            xmlfile
        depend depend_mode hypervisor hypervisor_uri migration_uri migration_mapping migrate_options snapshot
        status_program tunnelled no_kill ref""",
        "ip": "address family monitor_link nfslock sleeptime disable_rdisc prefer_interface nfsrestart ref",
    }.items()
}


@rule("cman-missing-attribute", "cluster.conf(5); the agents' metadata: required parameters", SHOWN_BY_POWER_LOSS)
def check_required_attributes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource or fence device in cluster.conf lacks a required attribute, or has force_unmount off."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    elements = list(root.walk())
    devices = [element for element in elements if element.tag == "fencedevice"]
    for element in elements:
        missing = (
            [attribute for attribute in _REQUIRED_ATTRIBUTES.get(element.tag, ()) if not element.get(attribute)]
            if not element.get("ref")
            else []
        )
        peers = [other for other in devices if other is not element and other.get("agent") == element.get("agent")]
        if element in devices and peers:
            missing += [
                attribute
                for attribute in ("ipaddr", "login", "passwd", "lanplus", "secure")
                if not any(
                    element.get(name)
                    for name in (attribute, f"{attribute}_script", _ATTRIBUTE_ALIASES.get(attribute, ""))
                )
                and all(other.get(attribute) for other in peers)
            ]
        if missing:
            yield diagnostic_at(
                source.at(element.line),
                message=(
                    f"{element.tag} {element.get('name')} has no "
                    f"{', '.join(missing)}{', unlike the other devices' if element in devices else ''}: it does not "
                    "work"
                ),
            )
        disables_force_unmount = element.get("force_unmount") and not is_flag_set(element, "force_unmount")
        if element.tag == "fs" and disables_force_unmount and not is_flag_set(element, "self_fence"):
            yield diagnostic_at(
                source.at(element.line),
                is_note=True,
                message=(
                    f"{element.get('name')}: force_unmount is off: a process with an open file on it prevents the "
                    "service from leaving its node"
                ),
            )


@rule("cman-unknown-attribute", "cluster.conf(5); ccs_config_validate(8)", SHOWN_BY_POWER_LOSS)
def check_cman_attributes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An attribute in cluster.conf is misspelt."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    for element in root.walk():
        for attribute in element.attributes if element.tag in _ATTRIBUTES_BY_TAG else ():
            intended = intended_name(attribute, _ATTRIBUTES_BY_TAG[element.tag])
            if intended and intended not in element.attributes:
                yield diagnostic_at(
                    source.at(element.line),
                    message=(
                        f"<{element.tag}> has no attribute {attribute} (did you mean {intended}?): cman does not "
                        "start, or ignores it"
                    ),
                )
