"""Directors that are the way out for others: what they pass on, by whom, and who goes through them."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.keepalived import MOVES
from fenceline.config.lint.addresses import floating_addresses, ipv4_network, network_24, node_addresses
from fenceline.config.lint.keepalived.vrrp_instances import instances

#: What only a router has.
_ROUTES = re.compile(r"^\s*(?:Sync\s*\{|.*\b(?:MASQUERADE|SNAT|masquerade|snat to)\b)", re.MULTILINE)


@rule("router-forwards-nothing", "ip(7): ip_forward", SHOWN_BY_POWER_LOSS)
def forwards_nothing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A firewall that passes nothing on."""
    if config.keepalived and any(_ROUTES.search(one.source.text) for one in config.service_files):
        for source, number, line in numbered_lines(config.service_files):
            if re.match(r"\s*net[./]ipv4[./]ip_forward\s*=\s*0\b", line):
                yield diagnostic_at(source.at(number), message="ip_forward is 0, and this is a router: it passes nothing on when it "
                                                 "has the addresses")


@rule("connections-not-copied", "conntrackd.conf(5), UDP: IPv4_address, IPv4_Destination_Address", SHOWN_BY_POWER_LOSS)
def not_copied(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A firewall that sends its table to itself, or to nobody."""
    told: list[dict[str, tuple[str, str]]] = []
    for file in config.service_files:
        found = {}
        for source, number, line in numbered_lines([file]):
            if match := re.match(r"\s*(IPv[46]_(?:Destination_)?Address|Port|Group)\s+(\S+)", line, re.IGNORECASE):
                found.setdefault(match[1].lower(), (match[2], source.at(number)))
        if any("destination" in word for word in found):
            told.append(found)
    for one in told:
        for family in ("ipv4", "ipv6"):
            mine, its = one.get(f"{family}_address"), one.get(f"{family}_destination_address")
            others = [other[f"{family}_address"] for other in told if other is not one and f"{family}_address" in other]
            if its and mine and its[0] == mine[0]:
                yield diagnostic_at(its[1], mine[1], message=f"conntrackd sends to {its[0]}, which is its own address: the other "
                                               "firewall knows no connection, and all break in a failover")
            elif its and others and all(other[0] != its[0] for other in others) and len(told) == 2:
                yield diagnostic_at(its[1], others[0][1], message=f"conntrackd sends to {its[0]}, and the other firewall is "
                                                    f"{others[0][0]}: it knows no connection, and all break in a "
                                                    "failover")


@rule("route-leads-nowhere", "keepalived.conf(5): virtual_routes; ip-route(8): via", SHOWN_BY_POWER_LOSS)
def nowhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A way out by who is in none of the director's networks, or by the cluster itself."""
    moved = floating_addresses(config)
    for one in config.keepalived:
        masked = [net for block in one.root.all("vrrp_instance") for address in block.inside(*MOVES)
                  if "/" in address.name and (net := ipv4_network(address.name)) and net.prefixlen < 32]
        for told in (told for block in one.root.all("vrrp_instance") for told in block.inside("virtual_routes")):
            via = told.words[told.words.index("via") + 1:][:1] if "via" in told.words else ()
            for address in via if ipv4_network("".join(via)) else ():
                near = [net for net in masked if network_24(str(net.network_address)) == network_24(address)]
                if address in moved:
                    yield diagnostic_at(one.at(told), message=f"{' '.join(told.words)}: {address} is the cluster's own address: "
                                                "nothing gets out by it")
                elif near and not any(ipaddress.IPv4Address(address) in net for net in masked):
                    yield diagnostic_at(one.at(told), message=f"{' '.join(told.words)}: {address} is not in {near[0]}, where the "
                                                "director is: there is no such way, and nothing gets out")


@rule("routes-differ", "keepalived.conf(5): virtual_routes, of each director", SHOWN_BY_POWER_LOSS)
def routes_differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A way that is there with one director, and gone with the other. By whom it leads may be each one's own."""
    for name, told in instances(config).items():
        ways = [{_destination(way): one.file.at(way) for way in one.block.inside("virtual_routes")} for one in told]
        for one, mine in zip(told, ways, strict=True):
            if left := set().union(*ways) - mine.keys():
                there = [place for other in ways for to, place in other.items() if to in left]
                yield diagnostic_at(one.at("virtual_routes"), *there,
                         message=f"{name}: no route to {', '.join(sorted(left))} here, and the others have one: after a "
                              "failover nothing gets there")


def _destination(way: Directive) -> str:
    """Where a route leads: its first word, but for src ADDRESS and what may stand before it. A host and the default may
    be said as networks."""
    words = list(way.words)
    while words[:1] and words[0] in ("src", "to", "unicast", "blackhole", "unreachable", "prohibit"):
        del words[:2 if words[0] == "src" else 1]
    target = "".join(words[:1])
    return "default" if target.endswith("/0") else re.sub(r"/(32|128)$", "", target)


@rule("answers-go-past", "LVS-HOWTO, LVS-NAT: the real servers' default gateway is the director", SHOWN_BY_POWER_LOSS)
def go_past(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A real server behind NAT whose answers go by another way than the address that moves."""
    reals = {real.words[1] for one in config.keepalived for server in one.root.all("virtual_server")
             if (kind := server.last("lb_kind", "lvs_method")) and kind.value.upper() == "NAT"
             for real in server.all("real_server") if len(real.words) > 1}
    inside = {one for one in floating_addresses(config) if network_24(one) in set(map(network_24, reals))}
    for file in config.service_files if reals and inside else ():
        text = file.source.text
        address = re.search(r"^\s*(?:IPADDR\d*\s*=|address\s)\s*[\"']?([\d.]+)", text, re.MULTILINE)
        way = re.search(r"^\s*(?:GATEWAY\s*=|gateway\s)\s*[\"']?([\d.]+)", text, re.MULTILINE)
        if address and way and address[1] in reals and way[1] not in inside:
            whose = "one director's own address" if way[1] in node_addresses(config) else "not the one that moves"
            yield diagnostic_at(file.source.at(file.source.line_of(way.start(1))),
                     message=f"the real server {address[1]} answers by {way[1]}, {whose} ({', '.join(sorted(inside))}): "
                          "after a failover no client gets its answers")
