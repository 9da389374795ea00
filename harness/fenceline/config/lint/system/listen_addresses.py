"""Rules for the addresses on which applications listen."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.addresses import (
    IPV4_ADDRESS,
    LISTEN_DIRECTIVE,
    address_resources,
    floating_addresses,
    network_24,
    node_addresses,
)
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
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


@rule(
    "listens-on-wrong-address", "the application's manual: bind-address, listen_addresses, listen", SHOWN_BY_POWER_LOSS
)
def check_listen_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An application that fails over listens on, or advertises, an address that does not move with it."""
    floating, fixed = floating_addresses(config), node_addresses(config)
    networks = {network_24(address) for address in floating}
    types = {resource.type.partition("@")[0] for resource in config.cib.resources} if config.cib else set()
    if not floating:
        return
    for file in config.service_files:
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
        if not match:
            continue
        for address in IPV4_ADDRESS.findall(match[1]):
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
