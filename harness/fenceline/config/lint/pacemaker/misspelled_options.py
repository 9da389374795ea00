"""Rule for misspelled Pacemaker options and agent parameters.

Pacemaker and its agents silently ignore unknown names. A name that resembles no known one is assumed to be a custom
attribute.
"""

from __future__ import annotations

from collections.abc import Iterator
from difflib import get_close_matches

from fenceline.config.formats.cib.values import Settings
from fenceline.config.formats.cib.view import Cib
from fenceline.config.lint.diagnostic import Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.agent_parameters import PARAMETERS
from fenceline.config.source.source_config import CibConfig
from fenceline.model import booleans
from fenceline.model.pacemaker_options import FIELD_BY_PROPERTY, META_ATTRIBUTES, PROPERTIES

#: {kind of option, or agent: the names that it accepts}. "booleans" lists the options whose value is a boolean.
_KNOWN_NAMES = {
    name: names.split()
    for name, names in {
        # Also the properties that topologies never set, and the names in Pacemaker 1.
        "properties": " ".join(sorted(PROPERTIES | FIELD_BY_PROPERTY.keys()))
        + """
        cluster-ipc-limit crmd-finalization-timeout crmd-integration-timeout crmd-transition-delay dc-version
        election-timeout enable-acl have-watchdog join-finalization-timeout join-integration-timeout
        last-lrm-refresh node-health-base node-health-green node-health-red node-health-yellow
        node-pending-timeout pe-error-series-max pe-input-series-max pe-warn-series-max remove-after-stop""",
        "meta": " ".join(sorted(META_ATTRIBUTES))
        + """
        container-attribute-target master-max master-node-max provides remote-addr remote-allow-migrate
        remote-connect-timeout remote-node remote-port""",
        "booleans": """
        stonith-enabled symmetric-cluster maintenance-mode startup-fencing concurrent-fencing enable-acl
        start-failure-is-fatal stop-all-resources shutdown-lock have-watchdog interleave notify promotable
        globally-unique is-managed allow-migrate ordered maintenance critical""",
        "stonith": """
        pcmk_host_argument pcmk_host_check pcmk_host_list pcmk_host_map pcmk_delay_base pcmk_delay_max
        pcmk_action_limit pcmk_reboot_action pcmk_reboot_timeout pcmk_reboot_retries pcmk_off_action
        pcmk_off_timeout pcmk_off_retries pcmk_on_action pcmk_on_timeout pcmk_on_retries pcmk_list_action
        pcmk_list_timeout pcmk_list_retries pcmk_monitor_action pcmk_monitor_timeout pcmk_monitor_retries
        pcmk_status_action pcmk_status_timeout pcmk_status_retries ip ipaddr ipport username login password
        passwd password_script passwd_script port plug lanplus cipher method power_wait power_timeout
        login_timeout shell_timeout delay privlvl hexadecimal_kg auth timeout retry_on community snmp_version
        ssl ssl_insecure ssl_secure devices key action verbose debug debug_file inet4_only inet6_only
        disable_timeout ipmitool_path use_sudo sudo_path target obsolete""",
        "IPaddr2": """
        ip cidr_netmask nic broadcast iflabel lvs_support mac clusterip_hash unique_clone_address arp_count
        arp_interval arp_bg arp_sender arp_count_refresh send_arp_opts flush_routes run_arping nodad
        noprefixroute preferred_lft network_namespace lvs_ipv6_addrlabel lvs_ipv6_addrlabel_value""",
        "Filesystem": """
        device directory fstype options fast_stop force_clones force_unmount run_fsck statusfile_prefix""",
        "LVM-activate": """
        vgname lvname vg_access_mode activation_mode tag partial_activation""",
        "apache": """
        configfile httpd port statusurl client options envfiles testconffile testname testregex testregex10
        testurl use_ipv6""",
        "exportfs": """
        clientspec directory fsid options rmtab_backup unlock_on_stop wait_for_leasetime_on_stop""",
        "iscsi": """
        discovery_type iscsiadm portal target try_recovery udev""",
        "drbd": """
        drbd_resource drbdconf adjust_master_score stop_outdates_secondary ignore_missing_notifications
        connect_only_after_promote wfc_timeout fail_promote_early_if_peer_primary
        require_drbd_module_version_ge require_drbd_module_version_lt quorum_recovery unfence_extra_args
        unfence_if_all_uptodate remove_master_score_if_peer_primary""",
    }.items()
}
#: {option: its valid values}
VALID_VALUES = {
    "no-quorum-policy": ("ignore", "freeze", "stop", "demote", "suicide", "fence"),
    "stonith-action": ("reboot", "off", "poweroff"),
    "placement-strategy": ("default", "utilization", "minimal", "balanced"),
    "target-role": ("started", "stopped", "slave", "master", "unpromoted", "promoted"),
    "requires": ("nothing", "quorum", "fencing", "unfencing"),
    "vg_access_mode": ("lvmlockd", "clvmd", "system_id", "tagging"),
    "activation_mode": ("exclusive", "shared"),
    "multiple-active": ("block", "stop_only", "stop_start", "stop_unexpected"),
}
#: (where an option is set, where it belongs, description of the right place)
_MISPLACED = (
    ("properties", "meta", "the resources' meta attributes (rsc_defaults)"),
    ("meta", "properties", "the cluster properties"),
)


def intended_option(name: str, known: list[str]) -> str:
    """Return the known name that ``name`` is probably a typo of, or "" if it is valid or resembles none.

    In an agent's parameter, a hyphen for an underscore is not reported, because fence agents accept both. In
    Pacemaker's own options it matters: 2.1.5 knows failure-timeout, but not failure_timeout.
    """
    is_agent_parameter = known not in (_KNOWN_NAMES["properties"], _KNOWN_NAMES["meta"])
    differs_only_in_separator = name.replace("_", "-") in known or name.replace("-", "_") in known
    if name in known or (is_agent_parameter and differs_only_in_separator):
        return ""
    normalized = {candidate.lower().replace("_", "-"): candidate for candidate in known}
    similar = get_close_matches(name.lower().replace("_", "-"), normalized, 1, 0.87)
    # Two swapped letters in a short name fall below the similarity cutoff.
    similar = similar or [
        candidate for candidate in normalized if sorted(candidate) == sorted(name.lower().replace("_", "-"))
    ]
    return normalized[similar[0]] if similar else ""


def _option_sets(cib: Cib) -> Iterator[tuple[str, Settings, list[str]]]:
    """Yield (owner's id, settings, known names) for the cluster properties, meta attributes and agent parameters."""
    property_sets = [element for block in cib.root.all("crm_config") for element in block.all("cluster_property_set")]
    for block in property_sets:
        # Agents and administrators may add their own property sets.
        if block.get("id") in ("cib-bootstrap-options", "") or len(property_sets) == 1:
            yield "", cib.properties, _KNOWN_NAMES["properties"]
            break
    for element in (
        *(element for block in cib.root.all("resources") for element in block.walk()),
        *cib.root.all("rsc_defaults"),
    ):
        if element.tag in ("primitive", "group", "clone", "master", "rsc_defaults"):
            yield element.get("id"), cib.meta_of(element), _KNOWN_NAMES["meta"]
    for primitive in cib.primitives:
        known = (PARAMETERS | _KNOWN_NAMES).get(
            primitive.type if primitive.provider in ("heartbeat", "linbit", "suse") else primitive.kind
        )
        if known:
            yield primitive.id, primitive.parameters, known


def misspelled_options(config: CibConfig) -> dict[str, str]:
    """Return {intended name: location of its misspelling}."""
    return {
        intended: location
        for _, settings, known in _option_sets(config.cib)
        for name, (_, location) in settings.items()
        if (intended := intended_option(name, known)) and intended not in settings
    }


@cib_rule(
    "option-misspelt",
    "Pacemaker Explained: cluster options, meta attributes; the agent's metadata",
    "no scenario: what is misspelt is ignored",
)
def check_misspelled_options(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An option or its value is misspelled, or the option is in the wrong section, so the default applies."""
    for owner, settings, known in _option_sets(config.cib):
        prefix = f"{owner}: " if owner else ""
        for option, (value, location) in settings.items():
            if (intended := intended_option(option, known)) and intended not in settings:
                yield diagnostic_at(
                    location,
                    message=(
                        f"{prefix}there is no {option} (did you mean {intended}?): it is ignored, and the default "
                        "applies"
                    ),
                )
            right_section = next(
                (
                    description
                    for section, other, description in _MISPLACED
                    if known is _KNOWN_NAMES[section] and option in _KNOWN_NAMES[other] and option not in known
                ),
                "",
            )
            if right_section:
                yield diagnostic_at(
                    location,
                    message=f"{prefix}{option} belongs in {right_section}: it is ignored here, and the default applies",
                )
            valid_values = (
                booleans.PACEMAKER.spellings if option in _KNOWN_NAMES["booleans"] else VALID_VALUES.get(option, ())
            )
            is_checked = known in (_KNOWN_NAMES["properties"], _KNOWN_NAMES["meta"], _KNOWN_NAMES["LVM-activate"])
            is_literal = value and not value.startswith("#")  # As opposed to "#default".
            is_invalid = valid_values and value.lower() not in valid_values
            if is_checked and is_literal and is_invalid:
                yield diagnostic_at(
                    location,
                    message=(
                        f"{prefix}{option} is {value}, which is not one of {', '.join(valid_values)}: it is ignored, "
                        "and the default applies"
                    ),
                )
    cib = config.cib
    for element in (element for block in cib.as_written.all("resources") for element in block.walk()):
        # An agent may have a one-word parameter such as notify. Clones and groups have no parameters.
        misplaced = {
            option: location
            for option, (_, location) in cib.settings(element, "instance_attributes").items()
            if option in _KNOWN_NAMES["meta"] and ("-" in option or element.tag != "primitive")
        }
        if misplaced:
            yield diagnostic_at(
                *misplaced.values(),
                message=(
                    f"{element.get('id')}: {', '.join(misplaced)}: these meta attributes are among the parameters "
                    "(params), where Pacemaker ignores them"
                ),
            )
