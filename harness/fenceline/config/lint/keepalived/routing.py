"""Rules for keepalived nodes (directors) that act as routers: forwarding, connection tracking and routes."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.keepalived.vrrp import ADDRESS_BLOCKS
from fenceline.config.lint.addresses import floating_addresses, ipv4_network, network_24, node_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.keepalived.vrrp_instances import instances
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig

#: Configuration that only a router has: conntrackd's Sync section, or source NAT.
_ROUTER_MARKER = re.compile(r"^\s*(?:Sync\s*\{|.*\b(?:MASQUERADE|SNAT|masquerade|snat to)\b)", re.MULTILINE)


@rule("ip-forwarding-off", "ip(7): ip_forward", SHOWN_BY_POWER_LOSS)
def check_ip_forwarding(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """IP forwarding is off on a router."""
    if config.keepalived and any(_ROUTER_MARKER.search(file.source.text) for file in config.service_files):
        for source, number, line in numbered_lines(config.service_files):
            if re.match(r"\s*net[./]ipv4[./]ip_forward\s*=\s*0\b", line):
                yield diagnostic_at(
                    source.at(number),
                    message="ip_forward is 0, but this node is a router: it forwards nothing when it has the VIPs",
                )


@rule("conntrackd-wrong-peer", "conntrackd.conf(5), UDP: IPv4_address, IPv4_Destination_Address", SHOWN_BY_POWER_LOSS)
def check_conntrackd_peer(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """conntrackd sends its connection table to its own address, or to an address that is not the peer's."""
    all_settings: list[dict[str, tuple[str, str]]] = []  # For each conntrackd.conf: {keyword: (value, location)}.
    for file in config.service_files:
        file_settings: dict[str, tuple[str, str]] = {}
        for source, number, line in numbered_lines([file]):
            if match := re.match(r"\s*(IPv[46]_(?:Destination_)?Address|Port|Group)\s+(\S+)", line, re.IGNORECASE):
                file_settings.setdefault(match[1].lower(), (match[2], source.at(number)))
        if any("destination" in key for key in file_settings):
            all_settings.append(file_settings)
    for settings in all_settings:
        for family in ("ipv4", "ipv6"):
            local, destination = settings.get(f"{family}_address"), settings.get(f"{family}_destination_address")
            peers = [
                other[f"{family}_address"]
                for other in all_settings
                if other is not settings and f"{family}_address" in other
            ]
            if destination is None:
                continue
            if local and destination[0] == local[0]:
                yield diagnostic_at(
                    destination[1],
                    local[1],
                    message=(
                        f"conntrackd sends to {destination[0]}, which is its own address: the other firewall knows "
                        "no connections, so all of them break in a failover"
                    ),
                )
            elif len(all_settings) == 2 and peers and all(other[0] != destination[0] for other in peers):
                yield diagnostic_at(
                    destination[1],
                    peers[0][1],
                    message=(
                        f"conntrackd sends to {destination[0]}, but the other firewall is {peers[0][0]}: it knows no "
                        "connections, so all of them break in a failover"
                    ),
                )


@rule("keepalived-invalid-route-gateway", "keepalived.conf(5): virtual_routes; ip-route(8): via", SHOWN_BY_POWER_LOSS)
def check_virtual_route_gateway(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The gateway of a virtual route is a VIP of the cluster, or is outside the director's networks."""
    vips = floating_addresses(config)
    for file in config.keepalived:
        networks = [
            net
            for block in file.root.all("vrrp_instance")
            for address in block.inside(*ADDRESS_BLOCKS)
            if "/" in address.name and (net := ipv4_network(address.name)) and net.prefixlen < 32
        ]
        for route in (route for block in file.root.all("vrrp_instance") for route in block.inside("virtual_routes")):
            via = route.words[route.words.index("via") + 1 :][:1] if "via" in route.words else ()
            for address in via if ipv4_network("".join(via)) else ():
                similar = [net for net in networks if network_24(str(net.network_address)) == network_24(address)]
                if address in vips:
                    yield diagnostic_at(
                        file.at(route),
                        message=(
                            f"{' '.join(route.words)}: the gateway {address} is a VIP of the cluster: the route "
                            "leads nowhere"
                        ),
                    )
                elif similar and not any(ipaddress.IPv4Address(address) in net for net in networks):
                    yield diagnostic_at(
                        file.at(route),
                        message=(
                            f"{' '.join(route.words)}: the gateway {address} is not in the director's network "
                            f"{similar[0]}: the route cannot be used"
                        ),
                    )


@rule("keepalived-routes-differ", "keepalived.conf(5): virtual_routes, of each director", SHOWN_BY_POWER_LOSS)
def routes_differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A virtual route exists on one director but not on another.

    Only the destinations are compared, because each director may have its own gateway.
    """
    for name, peers in instances(config).items():
        routes_by_director = [
            {_destination(route): instance.file.at(route) for route in instance.block.inside("virtual_routes")}
            for instance in peers
        ]
        for instance, routes in zip(peers, routes_by_director, strict=True):
            if missing := set().union(*routes_by_director) - routes.keys():
                locations = [
                    location
                    for other in routes_by_director
                    for destination, location in other.items()
                    if destination in missing
                ]
                yield diagnostic_at(
                    instance.at("virtual_routes"),
                    *locations,
                    message=(
                        f"{name}: this director has no route to {', '.join(sorted(missing))}, but the others do: the "
                        "destination is unreachable after a failover"
                    ),
                )


def _destination(route: Directive) -> str:
    """Return the destination of a route, with ``/0`` normalized to "default" and without a host mask."""
    tokens = list(route.words)
    while tokens[:1] and tokens[0] in ("src", "to", "unicast", "blackhole", "unreachable", "prohibit"):
        del tokens[: 2 if tokens[0] == "src" else 1]
    target = "".join(tokens[:1])
    return "default" if target.endswith("/0") else re.sub(r"/(32|128)$", "", target)


@rule(
    "lvs-nat-wrong-gateway",
    "LVS-HOWTO, LVS-NAT: the real servers' default gateway is the director",
    SHOWN_BY_POWER_LOSS,
)
def check_nat_default_gateway(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A real server behind LVS-NAT does not use the VIP as its default gateway."""
    real_addresses = {
        real.words[1]
        for keepalived_conf in config.keepalived
        for server in keepalived_conf.root.all("virtual_server")
        if (kind := server.last("lb_kind", "lvs_method")) and kind.value.upper() == "NAT"
        for real in server.all("real_server")
        if len(real.words) > 1
    }
    inner_vips = {vip for vip in floating_addresses(config) if network_24(vip) in set(map(network_24, real_addresses))}
    for file in config.service_files if real_addresses and inner_vips else ():
        text = file.source.text
        address = re.search(r"^\s*(?:IPADDR\d*\s*=|address\s)\s*[\"']?([\d.]+)", text, re.MULTILINE)
        gateway = re.search(r"^\s*(?:GATEWAY\s*=|gateway\s)\s*[\"']?([\d.]+)", text, re.MULTILINE)
        if address and gateway and address[1] in real_addresses and gateway[1] not in inner_vips:
            description = (
                "the fixed address of one director" if gateway[1] in node_addresses(config) else "which is not a VIP"
            )
            yield diagnostic_at(
                file.source.at(file.source.line_of(gateway.start(1))),
                message=(
                    f"the real server {address[1]} uses the gateway {gateway[1]}, {description}, instead of "
                    f"{', '.join(sorted(inner_vips))}: after a failover its replies do not reach the clients"
                ),
            )
