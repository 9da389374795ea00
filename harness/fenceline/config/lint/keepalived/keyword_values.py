"""Rules for keepalived keywords that accept only certain values."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.values import BOOLEANS
from fenceline.config.convert.failoverdomain import is_set

_SCHEDULERS = ("rr", "wrr", "lc", "wlc", "lblc", "lblcr", "sh", "mh", "dh", "fo", "ovf", "sed", "nq", "twos")
#: The valid values of keepalived.conf keywords.
_KEYWORD_VALUES = {"state": ("MASTER", "BACKUP"), "auth_type": ("PASS", "AH"), "lb_algo": _SCHEDULERS,
               "lvs_sched": _SCHEDULERS, "lb_kind": ("NAT", "DR", "TUN"), "lvs_method": ("NAT", "DR", "TUN"),
               "protocol": ("TCP", "UDP", "SCTP")}
#: The minimum and maximum of numeric keywords.
_KEYWORD_RANGES = {"priority": (1, 255)}
#: The valid values for each (agent, parameter).
_PARAMETER_VALUES = {**{(type_, word): BOOLEANS for type_ in ("SAPHana", "SAPHanaController")
              for word in ("AUTOMATED_REGISTER", "PREFER_SITE_TAKEOVER")},
           **{("SAPInstance", word): BOOLEANS for word in ("IS_ERS", "AUTOMATIC_RECOVER")},
           ("pgsql", "rep_mode"): ("none", "async", "sync", "slave"), ("portblock", "action"): ("block", "unblock"),
           ("portblock", "protocol"): ("tcp", "udp"),
           ("iSCSITarget", "implementation"): ("iet", "tgt", "lio", "lio-t", "scst"),
           ("iSCSILogicalUnit", "implementation"): ("iet", "tgt", "lio", "lio-t", "scst"),
           ("SAPDatabase", "DBTYPE"): ("ADA", "DB6", "ORA", "SYB", "HDB"),
           ("VirtualDomain", "migration_transport"): ("ssh", "tls", "tcp", "unix", "ext", "xenmigr")}
_ATTRIBUTE_ALIASES = {"ipaddr": "hostname"}
#: The required attributes of each cluster.conf resource.
_REQUIRED_ATTRIBUTES = {"script": ("file",), "fs": ("device", "mountpoint"), "clusterfs": ("device", "mountpoint"),
         "netfs": ("host", "export", "mountpoint"), "ip": ("address",), "lvm": ("vg_name",), "nfsclient": ("target",)}


@rule("keepalived-refuses", "keepalived.conf(5); keepalived --config-test", SHOWN_BY_POWER_LOSS)
def check_keyword_values(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A keepalived keyword has an invalid value, so keepalived uses its default or skips the block."""
    def settings_in(block: Directive) -> Iterator[Directive]:
        yield from (directive for directive in block.body or () if directive.body is None)
    for file in config.keepalived:
        for block in file.root.all("vrrp_instance", "virtual_server"):
            directives = [*settings_in(block), *(directive for outer in block.all("authentication") for directive in settings_in(outer))]
            for directive in directives:
                allowed, limits = _KEYWORD_VALUES.get(directive.name), _KEYWORD_RANGES.get(directive.name)
                if allowed and directive.words[1:] and directive.words[1].upper() not in {value.upper() for value in allowed}:
                    yield diagnostic_at(file.at(directive), message=f"{' '.join(block.words)}: {directive.name} is {directive.value}, but must be one of {', '.join(allowed)}: keepalived rejects the value")
                elif limits and directive.value.isdigit() and not limits[0] <= int(directive.value) <= limits[1]:
                    yield diagnostic_at(file.at(directive), message=f"{' '.join(block.words)}: {directive.name} is {directive.value}, but must be {limits[0]} to {limits[1]}: keepalived rejects the value")


@cib_rule("agent-refuses", "the agent's metadata", SHOWN_BY_POWER_LOSS)
def check_parameter_values(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource parameter has a value that its agent rejects."""
    for resource in config.cib.resources:
        for (type_, parameter), allowed in _PARAMETER_VALUES.items():
            if resource.type == type_ and resource.value(parameter) and resource.value(parameter).lower() not in map(str.lower, allowed):
                yield diagnostic_at(resource.parameters[parameter][1], message=f"{resource.id}: {parameter} is {resource.value(parameter)}, but must be one of {', '.join(allowed)}: the resource does not start")


@rule("cman-told-less", "cluster.conf(5); the agents' metadata: required parameters", SHOWN_BY_POWER_LOSS)
def check_required_attributes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource or fence device in cluster.conf lacks a required attribute, or has force_unmount off."""
    source, root = config.cluster_conf or (None, None)
    elements = list(root.walk()) if root else []
    devices = [element for element in elements if element.tag == "fencedevice"]
    for element in elements:
        missing = [attribute for attribute in _REQUIRED_ATTRIBUTES.get(element.tag, ()) if not element.get(attribute)] if not element.get("ref") else []
        peers = [other for other in devices if other is not element and other.get("agent") == element.get("agent")]
        if element in devices and peers:
            missing += [attribute for attribute in ("ipaddr", "login", "passwd", "lanplus", "secure")
                        if not any(element.get(name) for name in (attribute, f"{attribute}_script", _ATTRIBUTE_ALIASES.get(attribute, "")))
                        and all(other.get(attribute) for other in peers)]
        if missing:
            yield diagnostic_at(source.at(element.line), message=f"{element.tag} {element.get('name')} has no {', '.join(missing)}{', unlike the other devices' if element in devices else ''}: it does not work")
        if element.tag == "fs" and element.get("force_unmount") and not is_set(element, "force_unmount") and not is_set(
                element, "self_fence"):
            yield diagnostic_at(source.at(element.line), is_note=True,
                     message=f"{element.get('name')}: force_unmount is off: a process with an open file on it prevents the service from leaving its node")
