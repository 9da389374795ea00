"""Rules for clusters that have both IPv4 and IPv6 virtual addresses."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig

#: For HAProxy, nginx, Postfix, BIND and Unbound: (pattern that identifies its file, pattern of a listen directive,
#: pattern of IPv6 in that directive, suggested fix).
_LISTEN_PATTERNS = (
    (
        r"^(?:frontend|listen)\s",
        r"\s*bind\s+(?!/|unix@|abns@|127\.)(.*)",
        r":::|\[|ipv6@|\bv4v6\b|\$|[\da-f]:[\da-f]*:",
        "bind :::PORT v4v6",
    ),
    (r"^\s*(?:server|upstream\s+\S+)\s*\{", r"\s*listen\s+(?!unix:|127\.)(.*)", r"\[|\$", "listen [::]:PORT"),
    (
        r"^\s*(?:mydestination|myhostname|relayhost|smtpd_\w+)\s*=",
        r"\s*inet_protocols\s*=\s*(.*)",
        r"all|ipv6",
        "inet_protocols = all",
    ),
    (r"^\s*options\s*\{", r"\s*listen-on-v6\s*(.*)", r"^(?!.*\bnone\b)", "listen-on-v6 { any; }"),
    (r"^server:", r"\s*(?:do-ip6:\s*(no).*|interface:\s*(?!127\.|::1)(.*))", r":", "interface: ::0"),
)


@rule(
    "keepalived-mixed-address-families",
    "keepalived.conf(5): virtual_ipaddress, virtual_ipaddress_excluded",
    SHOWN_BY_POWER_LOSS,
)
def check_address_family(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A VRRP instance mixes IPv4 and IPv6 addresses.

    The first address sets the instance's family. Only virtual_ipaddress_excluded accepts the other family.
    """
    for file in config.keepalived:
        for block in file.root.all("vrrp_instance"):
            addresses = list(block.inside("virtual_ipaddress"))
            other_family_addresses = [
                address for address in addresses if (":" in address.name) != (":" in addresses[0].name)
            ]
            if other_family_addresses:
                yield diagnostic_at(
                    *map(file.at, other_family_addresses),
                    message=(
                        f"{block.value} is an IPv{6 if ':' in addresses[0].name else 4} instance, so keepalived "
                        f"ignores {' '.join(address.name for address in other_family_addresses)}: use "
                        "virtual_ipaddress_excluded, which accepts both families"
                    ),
                )


@rule("listens-on-ipv4-only", "the application's manual: bind, listen, inet_protocols, interface", SHOWN_BY_POWER_LOSS)
def check_listens_on_ipv6(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The cluster has a floating IPv6 address, but the application listens only on IPv4."""
    ipv6_addresses = sorted(
        address for address in floating_addresses(config) if ":" in address and not address.startswith("fe80")
    )
    for file_pattern, listen_pattern, ipv6_pattern, fix in (
        _LISTEN_PATTERNS if ipv6_addresses and config.cib is None else ()
    ):
        files = [file for file in config.service_files if re.search(file_pattern, file.source.text, re.MULTILINE)]
        directives = [
            (source.at(number), "".join(match.groups("")))
            for source, number, line in numbered_lines(files)
            if (match := re.match(listen_pattern, line.partition("#")[0]))
        ]
        if directives and not any(re.search(ipv6_pattern, arguments) for _, arguments in directives):
            yield diagnostic_at(
                *(location for location, _ in directives),
                message=(
                    f"the application listens only on IPv4, but {' '.join(ipv6_addresses)} is also a floating "
                    f"address: nothing answers there (use {fix})"
                ),
            )
