"""Words of which only certain values are known, in keepalived.conf, of agents, and in cluster.conf: tables, no more."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.values import BOOLEANS
from fenceline.config.convert.failoverdomain import is_set

_SCHEDULERS = ("rr", "wrr", "lc", "wlc", "lblc", "lblcr", "sh", "mh", "dh", "fo", "ovf", "sed", "nq", "twos")
#: {a word of keepalived.conf: its values}
_KEEPALIVED = {"state": ("MASTER", "BACKUP"), "auth_type": ("PASS", "AH"), "lb_algo": _SCHEDULERS,
               "lvs_sched": _SCHEDULERS, "lb_kind": ("NAT", "DR", "TUN"), "lvs_method": ("NAT", "DR", "TUN"),
               "protocol": ("TCP", "UDP", "SCTP")}
#: {a word that is a number: (the least, the most)}
_NUMBERS = {"priority": (1, 255)}
#: {(an agent, its parameter): its values}
_AGENTS = {**{(type_, word): BOOLEANS for type_ in ("SAPHana", "SAPHanaController")
              for word in ("AUTOMATED_REGISTER", "PREFER_SITE_TAKEOVER")},
           **{("SAPInstance", word): BOOLEANS for word in ("IS_ERS", "AUTOMATIC_RECOVER")},
           ("pgsql", "rep_mode"): ("none", "async", "sync", "slave"), ("portblock", "action"): ("block", "unblock"),
           ("portblock", "protocol"): ("tcp", "udp"),
           ("iSCSITarget", "implementation"): ("iet", "tgt", "lio", "lio-t", "scst"),
           ("iSCSILogicalUnit", "implementation"): ("iet", "tgt", "lio", "lio-t", "scst"),
           ("SAPDatabase", "DBTYPE"): ("ADA", "DB6", "ORA", "SYB", "HDB"),
           ("VirtualDomain", "migration_transport"): ("ssh", "tls", "tcp", "unix", "ext", "xenmigr")}
_OTHERWISE = {"ipaddr": "hostname"}
#: {a resource of cluster.conf: what it must be told}
_MUST = {"script": ("file",), "fs": ("device", "mountpoint"), "clusterfs": ("device", "mountpoint"),
         "netfs": ("host", "export", "mountpoint"), "ip": ("address",), "lvm": ("vg_name",), "nfsclient": ("target",)}


@rule("keepalived-refuses", "keepalived.conf(5); keepalived --config-test", SHOWN_BY_POWER_LOSS)
def keepalived(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A value that keepalived does not know: it takes its own, or leaves the block out."""
    def inside(block: Directive) -> Iterator[Directive]:
        yield from (one for one in block.body or () if one.body is None)
    for file in config.keepalived:
        for block in file.root.all("vrrp_instance", "virtual_server"):
            told = [*inside(block), *(one for outer in block.all("authentication") for one in inside(outer))]
            for one in told:
                known, limits = _KEEPALIVED.get(one.name), _NUMBERS.get(one.name)
                if known and one.words[1:] and one.words[1].upper() not in {value.upper() for value in known}:
                    yield diagnostic_at(file.at(one), message=f"{' '.join(block.words)}: {one.name} is {one.value}, which is none of "
                                                f"{', '.join(known)}: keepalived does not take it")
                elif limits and one.value.isdigit() and not limits[0] <= int(one.value) <= limits[1]:
                    yield diagnostic_at(file.at(one), message=f"{' '.join(block.words)}: {one.name} is {one.value}, and may be "
                                                f"{limits[0]} to {limits[1]}: keepalived does not take it")


@cib_rule("agent-refuses", "the agent's metadata", SHOWN_BY_POWER_LOSS)
def agents(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A value that an agent does not know: it does not start."""
    for one in config.cib.resources:
        for (type_, word), known in _AGENTS.items():
            if one.type == type_ and one.value(word) and one.value(word).lower() not in map(str.lower, known):
                yield diagnostic_at(one.parameters[word][1], message=f"{one.id}: {word} is {one.value(word)}, which is none of "
                                                       f"{', '.join(known)}: it does not start")


@rule("cman-told-less", "cluster.conf(5); the agents' metadata: required parameters", SHOWN_BY_POWER_LOSS)
def told_less(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource or a device of cluster.conf without what it needs, or with what makes it fail."""
    source, root = config.cluster_conf or (None, None)
    every = list(root.walk()) if root else []
    devices = [one for one in every if one.tag == "fencedevice"]
    for one in every:
        missing = [word for word in _MUST.get(one.tag, ()) if not one.get(word)] if not one.get("ref") else []
        likes = [other for other in devices if other is not one and other.get("agent") == one.get("agent")]
        if one in devices and likes:
            missing += [word for word in ("ipaddr", "login", "passwd", "lanplus", "secure")
                        if not any(one.get(name) for name in (word, f"{word}_script", _OTHERWISE.get(word, "")))
                        and all(other.get(word) for other in likes)]
        if missing:
            yield diagnostic_at(source.at(one.line), message=f"{one.tag} {one.get('name')} has no {', '.join(missing)}"
                                               f"{', as the others have' if one in devices else ''}: it does not work")
        if one.tag == "fs" and one.get("force_unmount") and not is_set(one, "force_unmount") and not is_set(
                one, "self_fence"):
            yield diagnostic_at(source.at(one.line), is_note=True,
                     message=f"{one.get('name')}: force_unmount is off: who still has a file open there keeps the service "
                          "from leaving its node")
