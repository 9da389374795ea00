"""Rules for clusters that have both IPv4 and IPv6 virtual addresses."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig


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
