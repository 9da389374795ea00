"""A rule that compares the nodes' iptables-save or nftables rules with the cluster's traffic."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import InputFile, numbered_lines
from fenceline.config.source.source_config import SourceConfig

#: An iptables or nftables line that drops all incoming traffic that no rule accepts.
_DEFAULT_DROP = re.compile(
    r":INPUT DROP\b|-P INPUT DROP\b|-A INPUT -j (DROP|REJECT)\b|.*hook input .*policy drop", re.IGNORECASE
)
#: Rules for replies, loopback, ICMP or other chains. They do not admit cluster traffic.
_IRRELEVANT_RULE = re.compile(
    r"-i lo\b|iif(name)? \"?lo\b|^(?!.*\bNEW\b).*ESTABLISHED|icmp|-A (OUTPUT|FORWARD)\b", re.I
)
_PORTS = re.compile(r"dports?\s+(?:\{([^}]*)\}|([\w:,-]+))", re.IGNORECASE)
_PROTOCOL = re.compile(r"(?:-p|--protocol|ip protocol|meta l4proto)\s+\{?\s*(\w+)|\b(tcp|udp)\s+dport", re.IGNORECASE)


def _accepts(file: InputFile, protocol: str, port: int) -> bool:
    """Return whether a rule accepts traffic to ``port`` (0 for a protocol without ports). Addresses are ignored."""
    for _, _, line in numbered_lines([file]):
        text = line.partition("#")[0]
        if (
            not re.search(r"\baccept\b", text, re.IGNORECASE)
            or _IRRELEVANT_RULE.search(text)
            or re.search(r"policy accept|:\w+ ACCEPT", text, re.IGNORECASE)
        ):
            continue
        protocol_match = _PROTOCOL.search(text)
        if protocol_match and (protocol_match[1] or protocol_match[2]).lower() not in (protocol, "all"):
            continue
        ports = _PORTS.search(text)
        ranges = [re.split("[:-]", item.strip()) for item in re.split(",", ports[1] or ports[2])] if ports else []
        # A service name or an open-ended range may include the port.
        if not ports or any(
            not (bounds[0].isdecimal() and bounds[-1].isdecimal()) or int(bounds[0]) <= port <= int(bounds[-1])
            for bounds in ranges
        ):
            return True
    return False


def _cluster_traffic(config: SourceConfig) -> Iterator[tuple[str, str, int]]:
    """Yield ``(product, protocol, port)`` for each kind of traffic between the nodes."""
    if config.corosync is not None:
        mcastport = config.corosync.last("totem", "interface", "mcastport")
        yield "Corosync", "udp", int(mcastport.value) if mcastport and mcastport.value.isdecimal() else 5405
    for ha_cf in config.ha_cf:
        ports = ["".join(arguments[:1]) for _, arguments in ha_cf.all("udpport")]
        yield "Heartbeat", "udp", next((int(port) for port in ports if port.isdecimal()), 694)
    if config.keepalived:
        yield "VRRP", "vrrp", 0
    for file in config.drbd:
        for match in re.finditer(r"^[^#\n]*\baddress\s[^;#\n]*:(\d+)\s*;", file.source.text, re.MULTILINE):
            yield "DRBD", "tcp", int(match[1])


@rule(
    "firewall-blocks-cluster-traffic",
    "corosync.conf(5), mcastport; drbd.conf(5), address; iptables(8), nft(8)",
    shown_by="the nodes start",
)
def check_cluster_ports(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A firewall blocks Corosync, Heartbeat, VRRP or DRBD traffic between the nodes."""
    for file in config.service_files:
        drops = [
            source.at(number) for source, number, line in numbered_lines([file]) if _DEFAULT_DROP.match(line.strip())
        ]
        if not drops:
            continue
        for product, protocol, port in dict.fromkeys(_cluster_traffic(config)):
            names = ("vrrp", "112") if protocol == "vrrp" else (protocol,)  # 112 is VRRP's IP protocol number.
            if not any(_accepts(file, name, port) for name in names):
                yield diagnostic_at(
                    drops[0],
                    message=(
                        f"the firewall does not accept {product} ({protocol}{f' {port}' if port else ''}): the nodes "
                        "cannot reach each other"
                    ),
                )
