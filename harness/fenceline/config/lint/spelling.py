"""Words that Pacemaker and its agents do not know, a letter away from those that they do: what they say is ignored
without a word. A word that is like none is somebody's own."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import get_close_matches

from fenceline.config.source.agent_parameters import PARAMETERS
from fenceline.config.source.cib_view import Cib
from fenceline.config.lint.diagnostic import Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import BOOLEANS, Settings
from fenceline.model.pacemaker_options import META_ATTRIBUTES, PROPERTIES, FIELD_BY_PROPERTY

#: {what knows them: the words}
_KNOWN = {name: words.split() for name, words in {
    # with what topologies are never told, or what Pacemaker 1 called otherwise
    "properties": " ".join(sorted(PROPERTIES | FIELD_BY_PROPERTY.keys())) + """
        cluster-ipc-limit crmd-finalization-timeout crmd-integration-timeout crmd-transition-delay dc-version
        election-timeout enable-acl have-watchdog join-finalization-timeout join-integration-timeout
        last-lrm-refresh node-health-base node-health-green node-health-red node-health-yellow
        node-pending-timeout pe-error-series-max pe-input-series-max pe-warn-series-max remove-after-stop""",
    "meta": " ".join(sorted(META_ATTRIBUTES)) + """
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
}.items()}
#: {what may be said of a word: the values}
VALUES = {"no-quorum-policy": ("ignore", "freeze", "stop", "demote", "suicide", "fence"),
          "stonith-action": ("reboot", "off", "poweroff"),
          "placement-strategy": ("default", "utilization", "minimal", "balanced"),
          "target-role": ("started", "stopped", "slave", "master", "unpromoted", "promoted"),
          "requires": ("nothing", "quorum", "fencing", "unfencing"),
          "vg_access_mode": ("lvmlockd", "clvmd", "system_id", "tagging"),
          "activation_mode": ("exclusive", "shared"),
          "multiple-active": ("block", "stop_only", "stop_start", "stop_unexpected")}


#: (where a word stands, where it belongs, what that is called)
_ELSEWHERE = (("properties", "meta", "the resources' meta attributes (rsc_defaults)"),
              ("meta", "properties", "the cluster's own properties"))


def meant(word: str, known: list[str]) -> str:
    """The known word that ``word`` seems to be; "" where it is known, or like none. Agents take a hyphen for an
    underscore; Pacemaker itself does not (2.1.5 knows failure-timeout, and no failure_timeout)."""
    if word in known or known not in (_KNOWN["properties"], _KNOWN["meta"]) and (
            word.replace("_", "-") in known or word.replace("-", "_") in known):
        return ""
    plain = {one.lower().replace("_", "-"): one for one in known}
    near = get_close_matches(word.lower().replace("_", "-"), plain, 1, 0.87)
    # of a short word two letters that were exchanged are much
    near = near or [one for one in plain if sorted(one) == sorted(word.lower().replace("_", "-"))]
    return plain[near[0]] if near else ""


def _told(cib: Cib) -> Iterator[tuple[str, Settings, list[str]]]:
    """(whose, its settings, the words that it may have) of all that has any."""
    whole = [one for block in cib.root.all("crm_config") for one in block.all("cluster_property_set")]
    for block in whole:
        # agents and people have sets of their own
        if block.get("id") in ("cib-bootstrap-options", "") or len(whole) == 1:
            yield "", cib.properties, _KNOWN["properties"]
            break
    for one in (*(one for block in cib.root.all("resources") for one in block.walk()), *cib.root.all("rsc_defaults")):
        if one.tag in ("primitive", "group", "clone", "master", "rsc_defaults"):
            yield one.get("id"), cib.meta_of(one), _KNOWN["meta"]
    for one in cib.primitives:
        known = (PARAMETERS | _KNOWN).get(one.type if one.provider in ("heartbeat", "linbit", "suse") else one.kind)
        if known:
            yield one.id, one.parameters, known


def misspelt(config: SourceConfig) -> dict[str, str]:
    """{the word that was meant: where another one stands}"""
    return {right: place for _, told, known in _told(config.cib) for word, (_, place) in told.items()
            if (right := meant(word, known)) and right not in told}


@cib_rule("word-unknown", "Pacemaker Explained: cluster options, meta attributes; the agent's metadata",
          "no scenario: what is misspelt is ignored")
def unknown(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A word, or a value, that is spelt otherwise: the default holds."""
    for whose, told, known in _told(config.cib):
        name = f"{whose}: " if whose else ""
        for word, (value, place) in told.items():
            if (right := meant(word, known)) and right not in told:
                yield diagnostic_at(place, message=f"{name}there is no {word}, but {right}: it is ignored, and the default holds")
            there = next((where for mine, other, where in _ELSEWHERE if known is _KNOWN[mine] and word in _KNOWN[
                other] and word not in known), "")
            if there:
                yield diagnostic_at(place, message=f"{name}{word} is one of {there}: here it is ignored, and the default holds")
            wanted = BOOLEANS if word in _KNOWN["booleans"] else VALUES.get(word, ())
            is_ours = known in (_KNOWN["properties"], _KNOWN["meta"], _KNOWN["LVM-activate"])
            if is_ours and wanted and value and value[0] != "#" and value.lower() not in wanted:
                yield diagnostic_at(place, message=f"{name}{word} is {value}, which is none of {', '.join(wanted)}: it is ignored, "
                                     "and the default holds")
    cib = config.cib
    for one in (one for block in cib.as_written.all("resources") for one in block.walk()):
        # an agent may have a parameter of one word, notify; clones and groups have none
        found = {word: place for word, (_, place) in cib.settings(one, "instance_attributes").items()
                 if word in _KNOWN["meta"] and ("-" in word or one.tag != "primitive")}
        if found:
            yield diagnostic_at(*found.values(), message=f"{one.get('id')}: {', '.join(found)}: meta attributes among the parameters "
                                           "(params), where Pacemaker does not read them")
