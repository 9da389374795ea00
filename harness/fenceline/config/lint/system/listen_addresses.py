"""Rules for the addresses on which applications listen."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.addresses import (
    DATABASES,
    IPV4_ADDRESS,
    LISTEN_DIRECTIVE,
    address_resources,
    colocated_units,
    floating_addresses,
    network_24,
    node_addresses,
)
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_MOVE,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.pacemaker.constraints.prerequisites import HELPER_AGENTS
from fenceline.config.source.agent_catalog import ADDRESS_AGENTS, STORAGE_AGENTS, WEB_SERVER
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig, SourceConfig

#: Directives that set an application's source address or advertised address.
_ADVERTISE_DIRECTIVE = re.compile(
    r"^\s*(?:pasv_address|MasqueradeAddress|smtp_bind_address|tcp_outgoing_address|extern(?:ip|addr)|"
    r"external_(?:media|signaling)_address|proxy_bind|SourceIP|advertised\.host\.name)\b\s*[=:]?(.*)$",
    re.IGNORECASE,
)
#: Oracle's listener.ora.
_ORACLE_LISTENER = re.compile(r"\s*\(\s*ADDRESS\s*=.*\(\s*HOST\s*=\s*([\w.]+)")
_DATABASE_LOOPBACK_ONLY = re.compile(
    r"\s*(?:(?:bind[-_]address|listen_addresses)\s*=\s*(?:(['\"]?)(?:127\.0\.0\.1|localhost)\1|'')"
    r"|skip[-_]networking(?:\s*=\s*(?:1|on))?|inet_interfaces\s*=\s*(?:loopback-only|localhost))"
    r"\s*(#.*)?$",
    re.IGNORECASE,
)
#: Loopback-only bind directives of name servers, Redis and MongoDB.
_BIND_LOOPBACK_ONLY = re.compile(
    r"\s*(interface:|bind|bindIp:|listen-on)\s+(\{\s*)?"
    r"(-?(127\.0\.0\.1|::1|localhost)[\s;}]*)+(#.*)?$"
)
_BIND_DIRECTIVE = re.compile(r"\s*(?:interface:|bind|bindIp:|listen-on)\s")
#: Listen directives of Apache and nginx. HAProxy's ``listen`` is followed by a name, and PHP's by an equals sign.
_WEB_LISTEN_DIRECTIVE = re.compile(r"\s*listen\s+(\S+:)?\d+\b", re.IGNORECASE)
_WEB_LOOPBACK_ONLY = re.compile(r"\s*listen\s+(127\.\d+\.\d+\.\d+|localhost|\[::1\]):\d+\b", re.IGNORECASE)


@rule(
    "listens-on-wrong-address", "the application's manual: bind-address, listen_addresses, listen", SHOWN_BY_POWER_LOSS
)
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
            match = (
                LISTEN_DIRECTIVE.match(code)
                or (fails_over and _ADVERTISE_DIRECTIVE.match(code))
                or _ORACLE_LISTENER.match(line)
            )
            configured = IPV4_ADDRESS.findall(match[1]) if match else []
            suspect = [
                address
                for address in configured
                if address not in floating
                and not address.startswith(("127.", "0."))
                and (address in fixed or network_24(address) in networks)
            ]
            # Look for transposed digits.
            suspect = suspect or [
                address
                for address in configured
                if "0.0.0" not in address
                and address not in floating
                and any(sorted(address) == sorted(candidate) for candidate in floating)
            ]
            if not suspect or floating & set(configured):
                continue
            may_be_intended = suspect[0] in fixed and (is_proxy or "localhost" in line)
            if not may_be_intended:
                description = (
                    "a node's fixed address" if suspect[0] in fixed else "an address that no resource provides"
                )
                yield diagnostic_at(
                    file.source.at(number),
                    message=(
                        "the application "
                        f"{'is configured with' if _ADVERTISE_DIRECTIVE.match(line) else 'listens on'} {suspect[0]}, "
                        f"{description}: after a failover it does not start, or is unreachable at "
                        f"{', '.join(sorted(floating))}"
                    ),
                )


@cib_rule(
    "listens-before-address-starts",
    "Pacemaker Explained, groups: members start in the listed order; ip(7): ip_nonlocal_bind",
    SHOWN_BY_POWER_LOSS,
)
def check_listener_start_order(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An application listens on an address that starts later in its group."""
    cib = config.cib
    by_address = address_resources(cib)
    if any("ip_nonlocal_bind" in file.source.text for file in config.files):
        return
    for source, number, line in numbered_lines(config.service_files):
        match = LISTEN_DIRECTIVE.match(line.partition("#")[0])
        for address in IPV4_ADDRESS.findall(match[1]) if match else ():
            for provider in by_address.get(address, ()):
                names = [resource.id for resource in cib.primitives_in[provider.top_level_id]]
                early = next(
                    (
                        resource
                        for resource in cib.primitives_in[provider.top_level_id][: names.index(provider.id)]
                        if re.search(rf"(?<![a-z]){re.escape(resource.type.partition('@')[0])}(?![a-z])", source.name)
                    ),
                    None,
                )
                if early is not None and provider.parents:
                    yield diagnostic_at(
                        early.location,
                        provider.location,
                        source.at(number),
                        message=(
                            f"{early.id} listens on {address}, but {provider.id} adds that address later: {early.id} "
                            "fails to start"
                        ),
                    )


@rule("database-loopback-only", "the database's manual: bind-address, listen_addresses", SHOWN_BY_MOVE)
def check_database_loopback_only(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A database listens only on loopback, although clients use a floating address."""
    cib = config.cib
    # A proxy on the same node may forward the clients' requests.
    has_remote_clients = (
        cib is None
        and floating_addresses(config)
        and not any(
            re.search(r"^\s*(backend|listen|upstream)\s", file.source.text, re.MULTILINE)
            for file in config.service_files
        )
    )
    for source, number, line in numbered_lines(config.service_files):
        match, directive = _DATABASE_LOOPBACK_ONLY.match(line), " ".join(line.partition("#")[0].split())
        if match and has_remote_clients:
            yield diagnostic_at(
                source.at(number), message=f"{directive}: the database is unreachable at the floating address"
            )
        if match is None or cib is None:
            continue
        agent_pattern = DATABASES["pgsql" if "listen_addresses" in line else "postfix" if "inet_" in line else "mysql"]
        for resource in cib.resources:
            colocated = colocated_units(cib, resource)
            others = [other for other in cib.resources if other.top_level_id in colocated and other is not resource]
            if (
                agent_pattern.fullmatch(resource.type.removesuffix(".service"))
                and any(other.type in ADDRESS_AGENTS for other in others)
                and all(other.type in (*HELPER_AGENTS, *STORAGE_AGENTS, "dovecot") for other in others)
            ):
                yield diagnostic_at(
                    source.at(number), message=f"{directive}: {resource.id} is unreachable at its floating address"
                )


@rule("application-loopback-only", "the application's manual: interface, bind, listen-on", SHOWN_BY_MOVE)
def check_application_loopback_only(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The only application behind a floating address listens only on loopback.

    The rule does not apply if there are other applications, which may be its local clients.
    """
    applications = {file.basename for file in config.service_files if not file.source.text.startswith("#!")}
    floating = sorted(floating_addresses(config))
    if config.cib is None and len(applications) == 1 and floating:
        directives = [
            (source.at(number), line)
            for source, number, line in numbered_lines(config.service_files)
            if _BIND_DIRECTIVE.match(line)
        ]
        if directives and all(_BIND_LOOPBACK_ONLY.match(line) for _, line in directives):
            yield diagnostic_at(
                *(location for location, _ in directives),
                message=f"the application listens only on loopback: it is unreachable at {', '.join(floating)}",
            )
    if config.cib is None:
        return
    for resource in config.cib.resources:
        colocated = (
            [
                other
                for other in config.cib.resources
                if other is not resource and other.top_level_id in colocated_units(config.cib, resource)
            ]
            if WEB_SERVER.match(resource.type) and resource.type != "haproxy"
            else []
        )
        directives = [
            (source.at(number), line)
            for source, number, line in numbered_lines(config.service_files)
            if _WEB_LISTEN_DIRECTIVE.match(line)
        ]
        has_address = any(other.type in ADDRESS_AGENTS for other in colocated)
        is_only_application = all(other.type in (*HELPER_AGENTS, *STORAGE_AGENTS) for other in colocated)
        is_loopback_only = directives and all(_WEB_LOOPBACK_ONLY.match(line) for _, line in directives)
        if has_address and is_only_application and is_loopback_only:
            yield diagnostic_at(
                *(location for location, _ in directives),
                message=f"{resource.id} listens only on loopback: it is unreachable at its floating address",
            )
