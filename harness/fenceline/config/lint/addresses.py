"""Helpers that find a cluster's floating and node addresses, and rules for the addresses that applications use."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, STORAGE_AGENTS, WEB_SERVER
from fenceline.config.source.cib_view import Cib, Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, SHOWN_BY_MOVE, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig, nodes_of
from fenceline.config.formats.cib.values import INFINITY, score_or_zero
from fenceline.config.convert.keepalived import MOVES
from fenceline.config.lint.needs import HELPER_AGENTS

#: For each agent, the parameter that must name a floating address which moves with it.
_ADDRESS_PARAMETERS = {"nfsnotify": "source_host", "nfsserver": "nfs_ip", "portblock": "ip", "IPsrcaddr": "ipaddress",
         "iSCSITarget": "portals", "pgsql": "master_ip", "SendArp": "ip", "ldirectord": "", "nvmet-port": "addr",
         "Route": "source", "named": "monitor_ip"}
#: Agents for which a loopback address is valid too.
_LOOPBACK_ALLOWED = ("named",)
_ADDRESS = re.compile(r"(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?![\w.]*\d)")
#: Directives that set an application's listen address.
_LISTEN_DIRECTIVE = re.compile(r"^\s*(?:bind[-_]address|listen[-_]address(?:es)?|listen_addresses|listen(?:-on)?|"
                      r"bind(?:ip|addr)?|https?_port|network\.host|accept|slapd_services|inet_interfaces|"
                      r"<VirtualHost)\b\s*[=:]?(.*)$", re.IGNORECASE)
#: Directives that set an application's source address or advertised address.
_ADVERTISE_DIRECTIVE = re.compile(r"^\s*(?:pasv_address|MasqueradeAddress|smtp_bind_address|tcp_outgoing_address|extern(?:ip|addr)|"
                   r"external_(?:media|signaling)_address|proxy_bind|SourceIP|advertised\.host\.name)\b\s*[=:]?(.*)$",
                   re.IGNORECASE)
#: Oracle's listener.ora.
_ORACLE_LISTENER = re.compile(r"\s*\(\s*ADDRESS\s*=.*\(\s*HOST\s*=\s*([\w.]+)")
_DATABASE_LOOPBACK_ONLY = re.compile(r"\s*(?:(?:bind[-_]address|listen_addresses)\s*=\s*(?:(['\"]?)(?:127\.0\.0\.1|localhost)\1|'')"
                         r"|skip[-_]networking(?:\s*=\s*(?:1|on))?|inet_interfaces\s*=\s*(?:loopback-only|localhost))"
                         r"\s*(#.*)?$", re.IGNORECASE)
#: Loopback-only bind directives of name servers, Redis and MongoDB. The next pattern matches any such directive.
_BIND_LOOPBACK_ONLY = re.compile(r"\s*(interface:|bind|bindIp:|listen-on)\s+(\{\s*)?"
                            r"(-?(127\.0\.0\.1|::1|localhost)[\s;}]*)+(#.*)?$")
_BIND_DIRECTIVE = re.compile(r"\s*(?:interface:|bind|bindIp:|listen-on)\s")
#: Listen directives of Apache and nginx. HAProxy's ``listen`` is followed by a name, and PHP's by an equals sign.
_WEB_LISTEN_DIRECTIVE = re.compile(r"\s*listen\s+(\S+:)?\d+\b", re.IGNORECASE)
_WEB_LOOPBACK_ONLY = re.compile(r"\s*listen\s+(127\.\d+\.\d+\.\d+|localhost|\[::1\]):\d+\b", re.IGNORECASE)
#: For each kind of database, a pattern for its resource agents and systemd units.
DATABASES = {"mysql": re.compile(r"mysqld?(@.*)?|mariadb(@.*)?|galera", re.IGNORECASE),
             "pgsql": re.compile(r"pgsql|postgres(ql)?.*", re.IGNORECASE), "postfix": re.compile(r"postfix(@.*)?")}


def address_resources(cib: Cib) -> dict[str, list[Primitive]]:
    """Return the IP address resources of the CIB, by address."""
    resources: dict[str, list[Primitive]] = {}
    for resource in cib.resources:
        if resource.type in ("IPaddr2", "IPaddr", "IPv6addr"):
            address = (resource.value("ip") or resource.value("ipv6addr")).partition("/")[0]
            resources.setdefault(address, []).append(resource)
    return resources


def colocated_units(cib: Cib, resource: Primitive) -> set[str]:
    """Return the top-level resources that mandatory colocations keep with ``resource``, including its own."""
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


@cib_rule("address-of-another", "ocf_heartbeat_nfsserver(7), nfsnotify, portblock, iSCSITarget: the floating address",
          SHOWN_BY_POWER_LOSS)
def check_agent_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent is configured with an address that does not move with it."""
    cib = config.cib
    by_address = address_resources(cib)
    for resource in cib.resources if by_address else ():
        parameter = _ADDRESS_PARAMETERS.get(resource.type, "")
        colocated = colocated_units(cib, resource)
        colocated_addresses = [address for address, providers in by_address.items() if any(provider.top_level_id in colocated for provider in providers)]
        for address in _ADDRESS.findall(resource.value(parameter)) if parameter and colocated_addresses else ():
            if address not in (*colocated_addresses, "0.0.0.0") and not (resource.type in _LOOPBACK_ALLOWED and address.startswith("127.")):
                yield diagnostic_at(resource.parameters[parameter][1], message=f"{resource.id}: {parameter}={address} is not the address that moves with it ({', '.join(colocated_addresses)}): its replies do not reach clients from the floating address")


def floating_addresses(config: SourceConfig) -> set[str]:
    """Return all floating addresses of the cluster, for any stack."""
    addresses = set(address_resources(config.cib)) if config.cib else set()
    for file in config.keepalived:
        for instance in file.root.all("vrrp_instance"):
            addresses |= {address.name.split("/")[0] for address in instance.inside(*MOVES)}
    # Only the first address counts: the interface and the broadcast address follow it.
    addresses |= {address for file in config.haresources for _, tokens in file.lines for token in tokens
              for address in _ADDRESS.findall(token)[:1] if "Filesystem" not in token}
    if config.cluster_conf is not None:
        addresses |= {element.get("address").partition("/")[0] for element in config.cluster_conf[1].walk() if element.tag == "ip"}
    return addresses - {""}


def listen_addresses(line: str) -> list[str]:
    """Return the listen addresses that a line of an application's configuration sets."""
    match = _LISTEN_DIRECTIVE.match(line) or re.match(r"\s*interfaces\s*=(.*)", line)
    return _ADDRESS.findall(match[1]) if match else []


def node_addresses(config: SourceConfig) -> set[str]:
    """Return the nodes' fixed addresses, as far as the input files name them."""
    addresses = {directive.value for node in (nodes_of(config.corosync) if config.corosync else ())
             for directive in node.body or () if directive.name.startswith("ring")}
    addresses |= {directive.value for file in config.keepalived for block in file.root.all("vrrp_instance")
              for directive in block.all("unicast_src_ip", "mcast_src_ip")}
    return addresses | {arguments[1] for file in config.ha_cf for _, arguments in file.all("ucast") if len(arguments) > 1}


def network_24(address: str) -> str:
    """Return the /24 network that contains ``address``, or "" if it is not an IPv4 address."""
    try:
        return str(ipaddress.IPv4Network(f"{address}/24", strict=False))
    except ValueError:
        return ""


def ipv4_network(text: str) -> ipaddress.IPv4Network | None:
    """Return the network of ``text`` (such as ``10.1.4.7/24`` or ``10.1.4.0/24``), or None if it is invalid."""
    try:
        return ipaddress.IPv4Network(text, strict=False)
    except ValueError:
        return None


@rule("listens-elsewhere", "the application's manual: bind-address, listen_addresses, listen", SHOWN_BY_POWER_LOSS)
def check_listen_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An application that fails over listens on, or advertises, an address that does not move with it."""
    floating, fixed = floating_addresses(config), node_addresses(config)
    networks = {network_24(address) for address in floating}
    types = {resource.type.partition("@")[0] for resource in config.cib.resources} if config.cib else set()
    for file in config.service_files if floating else ():
        text = file.source.text
        # An application that runs on every node may use the node's address as its source address.
        fails_over = config.cib is None or any(type_ in (file.path_on_node or file.name) for type_ in types)
        is_proxy = re.search(r"^(backend|listen|frontend)\s", text, re.MULTILINE) is not None
        for number, line in enumerate(text.splitlines(), 1):
            code = line.partition("#")[0]
            match = _LISTEN_DIRECTIVE.match(code) or (fails_over and _ADVERTISE_DIRECTIVE.match(code)) or _ORACLE_LISTENER.match(line)
            configured = _ADDRESS.findall(match[1]) if match else []
            suspect = [address for address in configured if address not in floating and not address.startswith(("127.", "0."))
                       and (address in fixed or network_24(address) in networks)]
            # Look for transposed digits.
            suspect = suspect or [address for address in configured if "0.0.0" not in address and address not in floating
                                  and any(sorted(address) == sorted(candidate) for candidate in floating)]
            if suspect and not floating & set(configured) and not (is_proxy and suspect[0] in fixed) and not (
                    "localhost" in line and suspect[0] in fixed):
                description = "a node's fixed address" if suspect[0] in fixed else "an address that no resource provides"
                yield diagnostic_at(file.source.at(number),
                         message=f"the application {'is configured with' if _ADVERTISE_DIRECTIVE.match(line) else 'listens on'} {suspect[0]}, {description}: after a failover it does not start, or is unreachable at {', '.join(sorted(floating))}")


@cib_rule("listens-too-early", "Pacemaker Explained, groups: members start in the listed order; ip(7): ip_nonlocal_bind", SHOWN_BY_POWER_LOSS)
def check_listener_start_order(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An application listens on an address that starts later in its group."""
    cib = config.cib
    by_address = address_resources(cib)
    if any("ip_nonlocal_bind" in file.source.text for file in config.files):
        return
    for source, number, line in numbered_lines(config.service_files):
        match = _LISTEN_DIRECTIVE.match(line.partition("#")[0])
        for address in _ADDRESS.findall(match[1]) if match else ():
            for provider in by_address.get(address, ()):
                names = [resource.id for resource in cib.primitives_in[provider.top_level_id]]
                early = next((resource for resource in cib.primitives_in[provider.top_level_id][:names.index(provider.id)] if re.search(
                    rf"(?<![a-z]){re.escape(resource.type.partition('@')[0])}(?![a-z])", source.name)), None)
                if early is not None and provider.parents:
                    yield diagnostic_at(early.location, provider.location, source.at(number),
                             message=f"{early.id} listens on {address}, but {provider.id} adds that address later: {early.id} fails to start")


@rule("listens-for-itself", "the database's manual: bind-address, listen_addresses", SHOWN_BY_MOVE)
def check_database_loopback_only(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A database listens only on loopback, although clients use a floating address."""
    cib = config.cib
    # A proxy on the same node may forward the clients' requests.
    has_remote_clients = cib is None and floating_addresses(config) and not any(
        re.search(r"^\s*(backend|listen|upstream)\s", file.source.text, re.MULTILINE) for file in config.service_files)
    for source, number, line in numbered_lines(config.service_files):
        match, directive = _DATABASE_LOOPBACK_ONLY.match(line), " ".join(line.partition("#")[0].split())
        if match and has_remote_clients:
            yield diagnostic_at(source.at(number), message=f"{directive}: the database is unreachable at the floating address")
        agent_pattern = DATABASES["pgsql" if "listen_addresses" in line else "postfix" if "inet_" in line else "mysql"]
        for resource in cib.resources if match and cib else ():
            colocated = colocated_units(cib, resource)
            others = [other for other in cib.resources if other.top_level_id in colocated and other is not resource]
            if agent_pattern.fullmatch(resource.type.removesuffix(".service")) and any(
                    other.type in ADDRESS_AGENTS for other in others) and all(
                    other.type in (*HELPER_AGENTS, *STORAGE_AGENTS, "dovecot") for other in others):
                yield diagnostic_at(source.at(number), message=f"{directive}: {resource.id} is unreachable at its floating address")


@rule("serves-its-own-node", "the application's manual: interface, bind, listen-on", SHOWN_BY_MOVE)
def check_application_loopback_only(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The only application behind a floating address listens only on loopback.

    The rule does not apply if there are other applications, which may be its local clients.
    """
    applications = {file.basename for file in config.service_files if not file.source.text.startswith("#!")}
    floating = sorted(floating_addresses(config))
    if config.cib is None and len(applications) == 1 and floating:
        directives = [(source.at(number), line) for source, number, line in numbered_lines(config.service_files) if _BIND_DIRECTIVE.match(line)]
        if directives and all(_BIND_LOOPBACK_ONLY.match(line) for _, line in directives):
            yield diagnostic_at(*(location for location, _ in directives), message=f"the application listens only on loopback: it is unreachable at {', '.join(floating)}")
    for resource in config.cib.resources if config.cib else ():
        colocated = [other for other in config.cib.resources if other is not resource and other.top_level_id in colocated_units(
            config.cib, resource)] if WEB_SERVER.match(resource.type) and resource.type != "haproxy" else []
        directives = [(source.at(number), line) for source, number, line in numbered_lines(config.service_files) if _WEB_LISTEN_DIRECTIVE.match(line)]
        if any(other.type in ADDRESS_AGENTS for other in colocated) and directives and all(
                other.type in (*HELPER_AGENTS, *STORAGE_AGENTS) for other in colocated) and all(
                    _WEB_LOOPBACK_ONLY.match(line) for _, line in directives):
            yield diagnostic_at(*(location for location, _ in directives), message=f"{resource.id} listens only on loopback: it is unreachable at its floating address")
