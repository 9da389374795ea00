"""Rules for virtual addresses that keepalived cannot apply as written."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator

from fenceline.config.lint.addresses import MAX_LABEL_LENGTH
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig

#: Options whose argument is an address, which is therefore not a second virtual address.
_OPTIONS_WITH_ADDRESS = ("broadcast", "brd", "peer", "netmask", "mask")


@rule(
    "keepalived-address-ignored",
    "keepalived.conf(5), virtual_ipaddress: one address per line, with its options",
    SHOWN_BY_POWER_LOSS,
)
def check_ignored_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """keepalived ignores a virtual address that has too long a label or shares a line with another."""
    for file in config.keepalived:
        for line in (
            line
            for block in file.root.all("vrrp_instance")
            for line in block.inside("virtual_ipaddress", "virtual_ipaddress_excluded")
        ):
            for previous, token in zip(line.words, line.words[1:], strict=False):
                if previous == "label" and len(token) > MAX_LABEL_LENGTH:
                    yield diagnostic_at(
                        file.at(line),
                        message=(
                            f"the label {token} is longer than {MAX_LABEL_LENGTH} characters: keepalived ignores "
                            f"{line.name}"
                        ),
                    )
                elif previous not in _OPTIONS_WITH_ADDRESS and _is_address(token):
                    yield diagnostic_at(
                        file.at(line),
                        message=(
                            f"{token} is the second address on this line: keepalived uses only the first, so no node "
                            "gets this one"
                        ),
                    )


def _is_address(token: str) -> bool:
    try:
        return bool(ipaddress.ip_interface(token))
    except ValueError:
        return False
