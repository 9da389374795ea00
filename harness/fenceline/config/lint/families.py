"""IPv4 and IPv6 beside each other: addresses that keepalived leaves out, and daemons that know one of the two."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.addresses import floating_addresses

#: (what only this daemon's file has, a line by which it listens, what such a line has that takes IPv6, how it is said)
_DAEMONS = (
    (r"^(?:frontend|listen)\s", r"\s*bind\s+(?!/|unix@|abns@|127\.)(.*)", r":::|\[|ipv6@|\bv4v6\b|\$|[\da-f]:[\da-f]*:",
     "bind :::PORT v4v6"),
    (r"^\s*(?:server|upstream\s+\S+)\s*\{", r"\s*listen\s+(?!unix:|127\.)(.*)", r"\[|\$", "listen [::]:PORT"),
    (r"^\s*(?:mydestination|myhostname|relayhost|smtpd_\w+)\s*=", r"\s*inet_protocols\s*=\s*(.*)", r"all|ipv6",
     "inet_protocols = all"),
    (r"^\s*options\s*\{", r"\s*listen-on-v6\s*(.*)", r"^(?!.*\bnone\b)", "listen-on-v6 { any; }"),
    (r"^server:", r"\s*(?:do-ip6:\s*(no).*|interface:\s*(?!127\.|::1)(.*))", r":", "interface: ::0"),
)


@rule("address-of-other-family", "keepalived.conf(5): virtual_ipaddress, virtual_ipaddress_excluded", SHOWN_BY_POWER_LOSS)
def other_family(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An instance is of the family of its first address, and takes no others but as excluded ones."""
    for one in config.keepalived:
        for block in one.root.all("vrrp_instance"):
            told = list(block.inside("virtual_ipaddress"))
            strange = [address for address in told if (":" in address.name) != (":" in told[0].name)]
            if strange:
                yield diagnostic_at(*map(one.at, strange),
                         message=f"{block.value} is of IPv{6 if ':' in told[0].name else 4}, and keepalived leaves "
                              f"{' '.join(address.name for address in strange)} out: it is never there; "
                              "virtual_ipaddress_excluded takes both")


@rule("listens-by-ipv4-only", "the daemon's own manual: bind, listen, inet_protocols, interface", SHOWN_BY_POWER_LOSS)
def by_ipv4_only(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An address by IPv6 that moves, and a daemon that nobody reaches there."""
    there = sorted(one for one in floating_addresses(config) if ":" in one and not one.startswith("fe80"))
    for marks, listens, takes, instead in _DAEMONS if there and config.cib is None else ():
        mine = [one for one in config.service_files if re.search(marks, one.source.text, re.MULTILINE)]
        told = [(source.at(number), "".join(match.groups(""))) for source, number, line in numbered_lines(mine)
                if (match := re.match(listens, line.partition("#")[0]))]
        if told and not any(re.search(takes, words) for _, words in told):
            yield diagnostic_at(*(place for place, _ in told),
                     message=f"it listens by IPv4 alone, and {' '.join(there)} moves as well: nobody answers there "
                          f"({instead})")
