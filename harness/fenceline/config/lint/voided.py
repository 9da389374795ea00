"""Rules for Pacemaker settings whose value disables a feature or does harm."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.agent_catalog import GUEST_AGENTS
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, SHOWN_BY_MOVE, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.custom_agents import minimum_timeout_s
from fenceline.config.formats.cib.values import is_true, parse_seconds
from fenceline.config.lint.addresses import floating_addresses, node_addresses
from fenceline.config.lint.storage import drbd_resources

_OFF = "0|no|false|off"
_ZERO = r"0+(\.0+)?\s*[a-z]*"
#: {cluster property: (pattern of its harmful values, consequence)}
_PROPERTIES = {
    "cluster-recheck-interval": (_ZERO, "the cluster is rechecked only after an event, so time-based rules never take effect, and before Pacemaker 2.0.3 failures never expire"),
    "shutdown-lock": ("1|yes|true|on", "the resources of a node that is shut down are locked to it, and stay down until it returns"),
    "stonith-max-attempts": ("0*1", "a failed fencing is not retried at once, so the failover is delayed"),
    "stonith-timeout": (r"\d{2,}000", "the unit is seconds, so a hanging fence device delays the failover for hours"),
}
#: {(agent, parameter): (pattern of its harmful values, consequence)}
_PARAMETERS = {
    ("Filesystem", "force_unmount"): (_OFF, "a process with an open file prevents the unmount, so the stop fails and a clean move fences the node"),
    ("ping", "multiplier"): (_ZERO, "the node attribute is 0 whether or not the node reaches the ping hosts"),
    ("VirtualDomain", "hypervisor"): (r"[\w+]+://(?!localhost|127\.|\[?::1)[^/]+/.*", "every node uses the libvirt of that one host, which fails when the host is lost"),
    ("ping", "attempts"): (_ZERO, "no host is pinged"),
    ("VirtualDomain", "force_stop"): ("1|yes|true|on", "every move powers the guest off. Without it, the agent does that only if the guest does not shut down"),
}
#: {meta attribute: (pattern of its harmful values, consequence)}
_META = {
    "multiple-active": ("block|stop_only", "a resource that is found on two nodes stays there, or stays stopped, until an administrator runs a cleanup"),
}
_QUERY_ACTIONS = "status|monitor|list|list-status|metadata|validate-all"
_NOT_FENCED = "this action does not power the node off, so it counts as fenced while it still runs, and two nodes write to one disk"
#: {fence device parameter: (pattern of its harmful values, consequence)}
_DEVICE_PARAMETERS = {f"pcmk_{action}_action": (f"{_QUERY_ACTIONS}|on", _NOT_FENCED) for action in ("reboot", "off")}
#: {(element of cluster.conf, attribute): (pattern of its harmful values, consequence)}
_CMAN_ATTRIBUTES = {
    **{(tag, word): (_QUERY_ACTIONS, _NOT_FENCED) for tag in ("device", "fencedevice") for word in ("action", "option")},
    ("totem", "token"): (r"\d{7,}|[2-9]\d{5}", "the unit is milliseconds, so it takes minutes to detect a lost node"),
    ("ip", "monitor_link"): (_OFF, "a lost link goes unnoticed, so the address stays on an unreachable node"),
}
#: A command that runs a script in /tmp or /var/tmp, directly or through an interpreter. Reading a file there is fine.
_SCRIPT_IN_TMP = re.compile(r"[\"']?(\S*\b(sh|bash|dash|python\d?|perl)\s+)?/(var/)?tmp/")
_IMPLAUSIBLE_TIMEOUT_S = 10_000  # a timeout this long was meant as milliseconds
_SLOW_ADVERT_S = 10.0  # the default is 1 s
_MIN_MONITOR_TIMEOUT_S = 1.0  # a busy node takes longer to start a process
_MIN_RESYNC_BYTES_PER_S = 1024 * 1024  # at this rate a terabyte takes twelve days
_RATE_UNITS = {"": 1024, "k": 1024, "m": 1024 ** 2, "g": 1024 ** 3}


@cib_rule("value-voids", "Pacemaker Explained, cluster options; the agent's metadata", SHOWN_BY_POWER_LOSS)
def value_voids(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A cluster property, parameter, meta attribute or timeout has a value that defeats recovery."""
    for name, (harmful, consequence) in _PROPERTIES.items():
        setting = config.option(name)
        if setting is not None and re.fullmatch(harmful, setting.value.strip().lower()):
            yield diagnostic_at(setting.location, message=f"{name} is {setting.value}: {consequence}")
    for resource in config.cib.resources:
        for (agent, key), (harmful, consequence) in _PARAMETERS.items():
            if resource.type == agent and re.fullmatch(harmful, resource.value(key).lower()):
                yield diagnostic_at(resource.parameters[key][1], message=f"{resource.id}: {key} is {resource.value(key)}: {consequence}")
        for op in resource.operations:
            if op.has_explicit_timeout and op.timeout >= _IMPLAUSIBLE_TIMEOUT_S and op.timeout % 1000 == 0:
                yield diagnostic_at(op.location, message=f"{resource.id}: the timeout of {op.name} is {op.timeout:g}, and the unit is seconds: a hanging operation blocks recovery for hours")
    for key, (harmful, consequence) in _META.items():
        setting = {resource.meta[key][1]: resource.meta[key][0] for resource in config.cib.resources if key in resource.meta}
        for location, value in setting.items():
            if re.fullmatch(harmful, value.lower()):
                yield diagnostic_at(location, message=f"{key} is {value}: {consequence}")
    for resource in config.cib.devices:
        for key, (harmful, consequence) in _DEVICE_PARAMETERS.items():
            if re.fullmatch(harmful, resource.value(key).lower()):
                yield diagnostic_at(resource.parameters[key][1], message=f"{resource.id}: {key} is {resource.value(key)}: {consequence}")


@cib_rule("shutdown-cut-short", "Pacemaker Explained, cluster options: shutdown-escalation", SHOWN_BY_MOVE)
def shutdown_cut_short(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """shutdown-escalation is shorter than a stop timeout, so Pacemaker may exit while a resource still runs."""
    setting = config.option("shutdown-escalation")
    slowest = max(((op.timeout, resource.id) for resource in config.cib.resources for op in resource.ops("stop")), default=(0.0, ""))
    if setting is not None and 0 < (parse_seconds(setting.value) or 0.0) < slowest[0]:
        yield diagnostic_at(setting.location, message=f"shutdown-escalation is {setting.value}, but {slowest[1]} may take {slowest[0]:g} s to stop: Pacemaker exits first and leaves it running")


@rule("cman-value-voids", "the fencing agent's manual: action; cluster.conf(5): totem; ip.sh: monitor_link", SHOWN_BY_POWER_LOSS)
def cman_value_voids(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An attribute in cluster.conf has a value that defeats fencing or failure detection."""
    source, root = config.cluster_conf or (None, None)
    for element in root.walk() if root is not None else ():
        for (tag, attribute), (harmful, consequence) in _CMAN_ATTRIBUTES.items():
            if element.tag == tag and re.fullmatch(harmful, element.get(attribute).lower()):
                yield diagnostic_at(source.at(element.line), message=f"{element.get('name') or element.get('address') or tag}: {attribute} is "
                                                   f"{element.get(attribute)}: {consequence}")


@cib_rule("monitor-gives-up", "Pacemaker Explained, resource operations: timeout", SHOWN_BY_KILL)
def monitor_gives_up(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A monitor's timeout is one second or less, so it fails on a briefly busy node."""
    for resource in config.cib.resources:
        for op in resource.ops("monitor"):
            if op.has_explicit_timeout and 0 < op.timeout <= _MIN_MONITOR_TIMEOUT_S and (resource.kind == "systemd" or not minimum_timeout_s(
                    config, resource, "monitor")):  # short-timeout checks agents that advise a timeout
                yield diagnostic_at(op.location, message=f"{resource.id}: the monitor timeout is {op.timeout:g} s: on a briefly busy node, a healthy service counts as failed")


@rule("not-announced", "keepalived.conf(5): garp_master_repeat, vrrp_garp_master_repeat", SHOWN_BY_POWER_LOSS)
def not_announced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """garp_master_repeat is 0, so keepalived before 2.0.7 sends no gratuitous ARP after a failover.

    Since 2.0.7, keepalived treats 0 as 1.
    """
    for file in config.keepalived:
        for directive in (directive for block in file.root.all("global_defs", "vrrp_instance")
                     for directive in block.all("garp_master_repeat", "vrrp_garp_master_repeat")):
            if directive.value == "0":
                yield diagnostic_at(file.at(directive), is_note=True, message=f"{directive.name} is 0: keepalived before 2.0.7 does not announce the VIPs, so clients keep sending to the lost node")


@rule("director-value-voids", "keepalived.conf(5): interface, accept, advert_int, script, enable_script_security",
      SHOWN_BY_POWER_LOSS)
def director_value_voids(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A keepalived setting stops adverts or client traffic, slows the failover, or runs a script from /tmp."""
    for file in config.keepalived:
        for block in file.root.all("vrrp_instance"):
            interface = block.last("interface")
            if interface is not None and interface.value == "lo":  # unicast adverts also use this interface
                yield diagnostic_at(file.at(interface), message="interface is lo: no other director receives the adverts, so all directors take the VIPs")
            for directive in block.all("no_accept"):
                yield diagnostic_at(file.at(directive), message="no_accept drops all client traffic to the VIPs, unless the priority is 255")
            for directive in block.all("advert_int"):
                if (interval_s := parse_seconds(directive.value) or 0.0) >= _SLOW_ADVERT_S:
                    yield diagnostic_at(file.at(directive), message=f"advert_int is {directive.value}: it takes three intervals, {3 * interval_s:g} s, to detect a lost director")
        for directive in (directive for block in file.root.all("vrrp_script") for directive in block.all("script")):
            if _SCRIPT_IN_TMP.match(" ".join(directive.words[1:])):
                yield diagnostic_at(file.at(directive), message=f"{directive.value}: this directory is emptied at boot, and any user can put a script there for keepalived to run")


@cib_rule("route-by-itself", "ocf_heartbeat_Route(7): gateway", SHOWN_BY_POWER_LOSS)
def route_by_itself(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The gateway of a Route resource is an address of the cluster itself."""
    cluster_addresses = node_addresses(config) | floating_addresses(config)
    for resource in config.cib.resources:
        if resource.type == "Route" and resource.value("gateway") in cluster_addresses:
            yield diagnostic_at(resource.parameters["gateway"][1], message=f"{resource.id}: the gateway {resource.value('gateway')} is an address of the cluster itself: the route leads nowhere")


@cib_rule("migration-void", "Pacemaker Explained, migrating resources: a migratable resource may depend only on clones", SHOWN_BY_MOVE)
def migration_void(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A virtual machine allows live migration, but its storage is active on only one node at a time."""
    for resource in config.cib.resources:
        if resource.type not in GUEST_AGENTS or not is_true(resource.meta, "allow-migrate", False):
            continue
        # Follow only its own colocations. Other guests may be colocated with it although all nodes have its disk.
        needed_units = {resource.top_level_id, *(dependency for colocation in config.cib.constraints("rsc_colocation")
                            for dependent, dependency in config.cib.dependencies(colocation) if dependent == resource.top_level_id)}
        exclusive_storage = [other for other in config.cib.resources if other.top_level_id in needed_units and other.clone is None
                  and other.type in ("Filesystem", "LVM", "LVM-activate", "ZFS", "mdraid")]
        if exclusive_storage:
            yield diagnostic_at(resource.meta["allow-migrate"][1],
                     message=f"{resource.id} has allow-migrate, but its storage {exclusive_storage[0].id} is active on one node at a time: every move stops and restarts it")


def _integer_or(text: str, default: int) -> int:
    return int(text) if text.isdigit() else default


@rule("drbd-times", "drbd.conf(5): timeout, lower than connect-int and ping-int; c-max-rate, resync-rate", SHOWN_BY_POWER_LOSS)
def drbd_times(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """DRBD's network timeout is not shorter than ping-int and connect-int, or its resync rate is very low."""
    seen = set()
    for resource in drbd_resources(config):
        for file, directive in resource.all(("net",), "timeout")[-1:]:
            for keyword in ("ping-int", "connect-int"):
                interval_s = _integer_or(resource.value(("net",), keyword), 10)
                if _integer_or(directive.value, 60) >= 10 * interval_s and file.at(directive) not in seen:
                    seen.add(file.at(directive))
                    yield diagnostic_at(file.at(directive), *(interval_file.at(interval) for interval_file, interval in resource.all(("net",), keyword)[-1:]),
                             message=f"timeout is {int(directive.value) / 10:g} s and {keyword} is {interval_s} s, but timeout must be the shorter one: writes hang for that long when the peer is lost")
        # With the dynamic controller, DRBD uses the available bandwidth up to c-max-rate.
        has_fixed_rate = resource.value(("disk", "syncer"), "c-plan-ahead") == "0"
        rates = [*resource.all(("syncer",), "rate"), *resource.all(("disk",), "c-max-rate", *(["resync-rate"] if has_fixed_rate else []))]
        for file, directive in rates:
            match = re.fullmatch(r"(\d+)([kmg]?)", directive.value.lower())
            if match and 0 < int(match[1]) * _RATE_UNITS[match[2]] < _MIN_RESYNC_BYTES_PER_S and file.at(directive) not in seen:
                seen.add(file.at(directive))
                yield diagnostic_at(file.at(directive), message=f"{directive.name} {directive.value} is {int(match[1]) * _RATE_UNITS[match[2]] // 1024} KiB/s: a returning node needs days to resynchronize and cannot take over until then")
