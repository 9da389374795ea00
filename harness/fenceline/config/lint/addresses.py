"""Helpers that find a cluster's floating addresses, its nodes' addresses and its applications' listen addresses."""

from __future__ import annotations

import ipaddress
import re

from fenceline.config.formats.cib.values import INFINITY, score_or_zero
from fenceline.config.formats.cib.view import Cib, Primitive
from fenceline.config.formats.keepalived.vrrp import ADDRESS_BLOCKS
from fenceline.config.source.source_config import SourceConfig

IPV4_ADDRESS = re.compile(r"(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?![\w.]*\d)")
#: For each kind of database, a pattern for its resource agents and systemd units.
DATABASES = {
    "mysql": re.compile(r"mysqld?(@.*)?|mariadb(@.*)?|galera", re.IGNORECASE),
    "pgsql": re.compile(r"pgsql|postgres(ql)?.*", re.IGNORECASE),
    "postfix": re.compile(r"postfix(@.*)?"),
}


def address_resources(cib: Cib) -> dict[str, list[Primitive]]:
    """Return the IP address resources of the CIB, by address."""
    resources: dict[str, list[Primitive]] = {}
    for resource in cib.resources:
        if resource.type in ("IPaddr2", "IPaddr", "IPv6addr"):
            address = (resource.value("ip") or resource.value("ipv6addr")).partition("/")[0]
            resources.setdefault(address, []).append(resource)
    return resources


def colocated_units(cib: Cib, resource: Primitive) -> set[str]:
    """Return the ids of the top-level resources that mandatory colocations keep with ``resource``, and its own."""
    neighbours: dict[str, set[str]] = {}
    for constraint in cib.constraints("rsc_colocation"):
        if score_or_zero(constraint.get("score", "INFINITY")) >= INFINITY:
            for dependent, primary in cib.dependencies(constraint):
                neighbours.setdefault(dependent, set()).add(primary)
                neighbours.setdefault(primary, set()).add(dependent)
    reached = [resource.top_level_id]
    for name in reached:  # The list grows during the iteration.
        reached += sorted(neighbours.get(name, set()) - set(reached))
    return set(reached)


def floating_addresses(config: SourceConfig) -> set[str]:
    """Return all floating addresses of the cluster, for any stack."""
    addresses = set(address_resources(config.cib)) if config.cib else set()
    for file in config.keepalived:
        for instance in file.root.all("vrrp_instance"):
            addresses |= {address.name.split("/")[0] for address in instance.inside(*ADDRESS_BLOCKS)}
    # Only the first address counts: the interface and the broadcast address follow it.
    addresses |= {
        address
        for file in config.haresources
        for _, tokens in file.lines
        for token in tokens
        for address in IPV4_ADDRESS.findall(token)[:1]
        if "Filesystem" not in token
    }
    if config.cluster_conf is not None:
        addresses |= {
            element.get("address").partition("/")[0] for element in config.cluster_conf[1].walk() if element.tag == "ip"
        }
    return addresses - {""}


def node_addresses(config: SourceConfig) -> set[str]:
    """Return the nodes' fixed addresses, as far as the input files name them."""
    addresses = {
        directive.value
        for node in config.corosync_nodes
        for directive in node.body or ()
        if directive.name.startswith("ring")
    }
    addresses |= {
        directive.value
        for file in config.keepalived
        for block in file.root.all("vrrp_instance")
        for directive in block.all("unicast_src_ip", "mcast_src_ip")
    }
    return addresses | {
        arguments[1] for file in config.ha_cf for _, arguments in file.all("ucast") if len(arguments) > 1
    }


def ipv4_network(text: str) -> ipaddress.IPv4Network | None:
    """Return the network of ``text`` (such as ``10.1.4.7/24`` or ``10.1.4.0/24``), or None if it is invalid."""
    try:
        return ipaddress.IPv4Network(text, strict=False)
    except ValueError:
        return None
