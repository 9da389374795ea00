"""Packet filters of the nodes against what the cluster sends: iptables-save, nftables."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import InputFile, numbered_lines
from fenceline.config.source.source_config import SourceConfig

_DROPS = re.compile(r":INPUT DROP\b|-P INPUT DROP\b|-A INPUT -j (DROP|REJECT)\b|.*hook input .*policy drop",
                    re.IGNORECASE)
#: An answer, the node itself, a ping: nobody else is let in by these.
_FOR_OTHERS = re.compile(r"-i lo\b|iif(name)? \"?lo\b|^(?!.*\bNEW\b).*ESTABLISHED|icmp|-A (OUTPUT|FORWARD)\b", re.I)
_PORTS = re.compile(r"dports?\s+(?:\{([^}]*)\}|([\w:,-]+))", re.IGNORECASE)
_PROTOCOL = re.compile(r"(?:-p|--protocol|ip protocol|meta l4proto)\s+\{?\s*(\w+)|\b(tcp|udp)\s+dport", re.IGNORECASE)


def _lets_in(file: InputFile, protocol: str, port: int) -> bool:
    """Whether some line accepts what comes to ``port`` (0: the protocol has none), from whomever."""
    for _, _, line in numbered_lines([file]):
        text = line.partition("#")[0]
        if not re.search(r"\baccept\b", text, re.IGNORECASE) or _FOR_OTHERS.search(text) or re.search(
                r"policy accept|:\w+ ACCEPT", text, re.IGNORECASE):
            continue
        told = _PROTOCOL.search(text)
        if told and (told[1] or told[2]).lower() not in (protocol, "all"):
            continue
        ports = _PORTS.search(text)
        ranges = [re.split("[:-]", one.strip()) for one in re.split(",", ports[1] or ports[2])] if ports else []
        # a name, or a range without an end, may be it
        if not ports or any(not (one[0].isdigit() and one[-1].isdigit()) or int(one[0]) <= port <= int(one[-1])
                            for one in ranges):
            return True
    return False


def _needed(config: SourceConfig) -> Iterator[tuple[str, str, int]]:
    """(what for, protocol, port) of all by which the nodes hear each other."""
    if config.corosync is not None:
        told = config.corosync.last("totem", "interface", "mcastport")
        yield "Corosync", "udp", int(told.value) if told and told.value.isdigit() else 5405
    for one in config.ha_cf:
        ports = ["".join(words[:1]) for _, words in one.all("udpport")]
        yield "Heartbeat", "udp", next((int(port) for port in ports if port.isdigit()), 694)
    if config.keepalived:
        yield "VRRP", "vrrp", 0
    for file in config.drbd:
        for match in re.finditer(r"^[^#\n]*\baddress\s[^;#\n]*:(\d+)\s*;", file.source.text, re.MULTILINE):
            yield "DRBD", "tcp", int(match[1])


@rule("filtered-out", "corosync.conf(5), mcastport; drbd.conf(5), address; iptables(8), nft(8)", "the nodes start")
def filtered(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A packet filter that keeps the nodes from each other."""
    for file in config.service_files:
        drops = [source.at(number) for source, number, line in numbered_lines([file]) if _DROPS.match(line.strip())]
        for what, protocol, port in dict.fromkeys(_needed(config)) if drops else ():
            names = ("vrrp", "112") if protocol == "vrrp" else (protocol,)
            if not any(_lets_in(file, name, port) for name in names):
                yield diagnostic_at(drops[0], message=f"{what} is not let in ({protocol}{f' {port}' if port else ''}): the nodes do "
                                        "not hear each other")
