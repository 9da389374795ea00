"""Values by which something that is there does nothing, or does harm, as its own manual says: tables."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.agent_catalog import GUEST_AGENTS
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, SHOWN_BY_MOVE, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.custom_agents import minimum_timeout_s
from fenceline.config.formats.cib.values import is_true, parse_seconds
from fenceline.config.lint.addresses import floating_addresses, node_addresses
from fenceline.config.lint.storage import mirrors

_OFF = "0|no|false|off"
_NOTHING = r"0+(\.0+)?\s*[a-z]*"
#: {a property: (its values that are wrong, what follows)}
_PROPERTIES = {
    "cluster-recheck-interval": (_NOTHING, "without an event nothing is looked at again: rules on the hour never "
                                           "change anything, and before Pacemaker 2.0.3 no failure ever expires"),
    "shutdown-lock": ("1|yes|true|on", "what runs on a node that is shut down is kept for it, and runs nowhere until "
                                       "that is back"),
    "stonith-max-attempts": ("0*1", "a fencing that fails once is not tried again at once: nobody takes over from the "
                                    "lost node meanwhile"),
    "stonith-timeout": (r"\d{2,}000", "these are seconds: a device that hangs is waited for for hours, and nobody "
                                      "takes over"),
}
#: {(an agent, its parameter): (its values that are wrong, what follows)}
_PARAMETERS = {
    ("Filesystem", "force_unmount"): (_OFF, "who still has a file open there keeps it from being unmounted: the stop "
                                            "fails, and the node is fenced for a clean move"),
    ("ping", "multiplier"): (_NOTHING, "the node's attribute is 0 whether it reaches anybody or not"),
    ("VirtualDomain", "hypervisor"): (r"[\w+]+://(?!localhost|127\.|\[?::1)[^/]+/.*", "every node asks that one's "
                                      "libvirt, and nobody when it is lost"),
    ("ping", "attempts"): (_NOTHING, "nobody is asked"),
    ("VirtualDomain", "force_stop"): ("1|yes|true|on", "each move pulls the guest's plug: without it the agent "
                                                       "does that only to one that does not shut down"),
}
#: {a meta attribute: (its values that are wrong, what follows)}
_META = {
    "multiple-active": ("block|stop_only", "what was found on two nodes stays like that, or is stopped for good, until "
                                           "somebody cleans up"),
}
_ASKS = "status|monitor|list|list-status|metadata|validate-all"
_RUNS_ON = "it only asks: the lost node is taken for fenced while it runs, and two write to one disk"
#: {a fencing device's parameter: (its values that are wrong, what follows)}
_DEVICES = {f"pcmk_{action}_action": (f"{_ASKS}|on", _RUNS_ON) for action in ("reboot", "off")}
#: {(an element of cluster.conf, its attribute): (its values that are wrong, what follows)}
_CMAN = {
    **{(tag, word): (_ASKS, _RUNS_ON) for tag in ("device", "fencedevice") for word in ("action", "option")},
    ("totem", "token"): (r"\d{7,}|[2-9]\d{5}", "these are milliseconds: a lost node is missed after minutes"),
    ("ip", "monitor_link"): (_OFF, "a card without a cable is not noticed: the address stays where nobody reaches it"),
}
#: A script that is there, run by itself or by its interpreter; others only look at a file there.
_TEMPORARY = re.compile(r"[\"']?(\S*\b(sh|bash|dash|python\d?|perl)\s+)?/(var/)?tmp/")
_MILLISECONDS = 10_000  # s: nobody waits for as long for a resource
_SELDOM = 10.0  # s between adverts; 1 is usual
_LEAST = 1.0  # s: a busy node takes longer to start a process
_RATE = 1024 * 1024  # bytes/s: a terabyte takes twelve days
_UNITS = {"": 1024, "k": 1024, "m": 1024 ** 2, "g": 1024 ** 3}


@cib_rule("value-voids", "Pacemaker Explained, cluster options; the agent's metadata", SHOWN_BY_POWER_LOSS)
def values(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A value that switches off what the cluster counts on."""
    for name, (wrong, why) in _PROPERTIES.items():
        told = config.option(name)
        if told is not None and re.fullmatch(wrong, told.value.strip().lower()):
            yield diagnostic_at(told.location, message=f"{name} is {told.value}: {why}")
    for one in config.cib.resources:
        for (type_, word), (wrong, why) in _PARAMETERS.items():
            if one.type == type_ and re.fullmatch(wrong, one.value(word).lower()):
                yield diagnostic_at(one.parameters[word][1], message=f"{one.id}: {word} is {one.value(word)}: {why}")
        for op in one.operations:
            if op.has_explicit_timeout and op.timeout >= _MILLISECONDS and op.timeout % 1000 == 0:
                yield diagnostic_at(op.location, message=f"{one.id}: the timeout of {op.name} is {op.timeout:g}, and these are seconds: "
                                        "what hangs is waited for for hours")
    for word, (wrong, why) in _META.items():
        told = {one.meta[word][1]: one.meta[word][0] for one in config.cib.resources if word in one.meta}
        for place, value in told.items():
            if re.fullmatch(wrong, value.lower()):
                yield diagnostic_at(place, message=f"{word} is {value}: {why}")
    for one in config.cib.devices:
        for word, (wrong, why) in _DEVICES.items():
            if re.fullmatch(wrong, one.value(word).lower()):
                yield diagnostic_at(one.parameters[word][1], message=f"{one.id}: {word} is {one.value(word)}: {why}")


@cib_rule("shutdown-cut-short", "Pacemaker Explained, cluster options: shutdown-escalation", SHOWN_BY_MOVE)
def cut_short(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that leaves before what it runs has stopped."""
    told = config.option("shutdown-escalation")
    slow = max(((op.timeout, one.id) for one in config.cib.resources for op in one.ops("stop")), default=(0.0, ""))
    if told is not None and 0 < (parse_seconds(told.value) or 0.0) < slow[0]:
        yield diagnostic_at(told.location, message=f"shutdown-escalation is {told.value}, and {slow[1]} may take {slow[0]:g} s to stop: "
                                  "Pacemaker ends on that node before, and leaves it running")


@rule("cman-value-voids", "the fencing agent's manual: action; cluster.conf(5): totem; ip.sh: monitor_link", SHOWN_BY_POWER_LOSS)
def of_cman(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The same in cluster.conf."""
    source, root = config.cluster_conf or (None, None)
    for one in root.walk() if root is not None else ():
        for (tag, word), (wrong, why) in _CMAN.items():
            if one.tag == tag and re.fullmatch(wrong, one.get(word).lower()):
                yield diagnostic_at(source.at(one.line), message=f"{one.get('name') or one.get('address') or tag}: {word} is "
                                                   f"{one.get(word)}: {why}")


@cib_rule("monitor-gives-up", "Pacemaker Explained, resource operations: timeout", SHOWN_BY_KILL)
def gives_up(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A monitor that has no time to answer."""
    for one in config.cib.resources:
        for op in one.ops("monitor"):
            if op.has_explicit_timeout and 0 < op.timeout <= _LEAST and (one.kind == "systemd" or not minimum_timeout_s(
                    config, one, "monitor")):  # of others the agent's advice holds
                yield diagnostic_at(op.location, message=f"{one.id}: its monitor has {op.timeout:g} s: on a node that is busy for a "
                                        "moment a service that runs is taken for dead")


@rule("not-announced", "keepalived.conf(5): garp_master_repeat, vrrp_garp_master_repeat", SHOWN_BY_POWER_LOSS)
def announced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Addresses of which the network is not told where they are now. Since 2.0.7 keepalived takes 1 for 0."""
    for one in config.keepalived:
        for told in (told for block in one.root.all("global_defs", "vrrp_instance")
                     for told in block.all("garp_master_repeat", "vrrp_garp_master_repeat")):
            if told.value == "0":
                yield diagnostic_at(one.at(told), is_note=True, message=f"{told.name} 0: before 2.0.7 keepalived tells nobody where "
                                                         "the addresses are: clients go on to the lost node")


@rule("director-value-voids", "keepalived.conf(5): interface, accept, advert_int, script, enable_script_security",
      SHOWN_BY_POWER_LOSS)
def of_directors(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Adverts that nobody hears, and a check that is gone after a start."""
    for one in config.keepalived:
        for block in one.root.all("vrrp_instance"):
            card = block.last("interface")
            if card is not None and card.value == "lo":  # those to unicast_peer leave by it, and are awaited there, too
                yield diagnostic_at(one.at(card), message="interface lo: no other director hears the adverts: all have the addresses")
            for told in block.all("no_accept"):
                yield diagnostic_at(one.at(told), message="no_accept: whatever clients send to the addresses is dropped, but for who "
                                            "has priority 255")
            for told in block.all("advert_int"):
                if (every := parse_seconds(told.value) or 0.0) >= _SELDOM:
                    yield diagnostic_at(one.at(told), message=f"advert_int {told.value}: a director that is lost is missed after "
                                                f"three of them, {3 * every:g} s")
        for told in (told for block in one.root.all("vrrp_script") for told in block.all("script")):
            if _TEMPORARY.match(" ".join(told.words[1:])):
                yield diagnostic_at(one.at(told), message=f"{told.value}: such a folder is emptied when the node starts, and anybody "
                                            "may write there what keepalived then runs")


@cib_rule("route-by-itself", "ocf_heartbeat_Route(7): gateway", SHOWN_BY_POWER_LOSS)
def route(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A way out that leads to the cluster itself."""
    own = node_addresses(config) | floating_addresses(config)
    for one in config.cib.resources:
        if one.type == "Route" and one.value("gateway") in own:
            yield diagnostic_at(one.parameters["gateway"][1], message=f"{one.id}: the gateway {one.value('gateway')} is the "
                                                        "cluster's own address: nothing gets out by it")


@cib_rule("migration-void", "Pacemaker Explained, migrating resources: it may need nothing but clones", SHOWN_BY_MOVE)
def migration(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A machine that is to move while it runs, and whose disk can be on one node at a time."""
    for one in config.cib.resources:
        if one.type not in GUEST_AGENTS or not is_true(one.meta, "allow-migrate", False):
            continue
        # not all that is beside it: other guests are, where all nodes have the disk
        near = {one.top_level_id, *(its for told in config.cib.constraints("rsc_colocation")
                            for mine, its in config.cib.dependencies(told) if mine == one.top_level_id)}
        needed = [other for other in config.cib.resources if other.top_level_id in near and other.clone is None
                  and other.type in ("Filesystem", "LVM", "LVM-activate", "ZFS", "mdraid")]
        if needed:
            yield diagnostic_at(one.meta["allow-migrate"][1],
                     message=f"{one.id}: allow-migrate, and {needed[0].id}, which it is on, is on one node at a time: it "
                          "is stopped and started for each move")


def _tenths(text: str, otherwise: int) -> int:
    return int(text) if text.isdigit() else otherwise


@rule("drbd-times", "drbd.conf(5): timeout, lower than connect-int and ping-int; c-max-rate, resync-rate", SHOWN_BY_POWER_LOSS)
def mirrored(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A peer that is given up too late, or one that is not up to date for days."""
    seen = set()
    for one in mirrors(config):
        for file, told in one.all(("net",), "timeout")[-1:]:
            for word in ("ping-int", "connect-int"):
                wait = _tenths(one.value(("net",), word), 10)
                if _tenths(told.value, 60) >= 10 * wait and file.at(told) not in seen:
                    seen.add(file.at(told))
                    yield diagnostic_at(file.at(told), *(where.at(its) for where, its in one.all(("net",), word)[-1:]),
                             message=f"timeout is {int(told.value) / 10:g} s, and {word} {wait} s: it must be the shorter "
                                  "one; writes hang for as long when the peer is lost")
        # by itself DRBD takes as much as the link has, up to c-max-rate
        fixed = one.value(("disk", "syncer"), "c-plan-ahead") == "0"
        rates = [*one.all(("syncer",), "rate"), *one.all(("disk",), "c-max-rate", *(["resync-rate"] if fixed else []))]
        for file, told in rates:
            match = re.fullmatch(r"(\d+)([kmg]?)", told.value.lower())
            if match and 0 < int(match[1]) * _UNITS[match[2]] < _RATE and file.at(told) not in seen:
                seen.add(file.at(told))
                yield diagnostic_at(file.at(told), message=f"{told.name} {told.value} is {int(match[1]) * _UNITS[match[2]] // 1024} "
                                             "KiB/s: a node that returns is not up to date for days, and can't take "
                                             "over")
