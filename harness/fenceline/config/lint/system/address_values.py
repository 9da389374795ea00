"""Rule for invalid addresses and netmasks."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.formats.keepalived.vrrp import ADDRESS_BLOCKS
from fenceline.config.formats.names import is_address
from fenceline.config.lint.addresses import ipv4_network
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.agent_catalog import ADDRESS_AGENTS
from fenceline.config.source.input_files import SERVICE_FILE, numbered_lines
from fenceline.config.source.source_config import SourceConfig

#: Four dot-separated numbers. Version strings have letters, or a different number of parts.
_DOTTED_QUAD = re.compile(r"(?<![\w.:-])\d{1,3}(?:\.\d{1,3}){3}(?![\w.-])")


@rule("invalid-address-or-netmask", "ocf_heartbeat_IPaddr2(7): ip; cluster.conf(5): ip address", SHOWN_BY_POWER_LOSS)
def check_address_values(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An address or netmask is invalid, or a VIP is the network or broadcast address."""
    vips = [
        (resource.value("ip"), resource.parameters["ip"][1])
        for resource in (config.cib.resources if config.cib else ())
        if resource.type in ADDRESS_AGENTS and "ip" in resource.parameters
    ]
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        vips += [
            (element.get("address"), source.at(element.line))
            for element in root.walk()
            if element.tag == "ip" and element.get("address")
        ]
    if config.cib:
        for resource in config.cib.resources:
            if resource.type not in ADDRESS_AGENTS:
                continue
            ip, mask = resource.value("ip"), resource.value("cidr_netmask")
            if ":" not in ip and mask.isdecimal() and int(mask) > 32:
                yield diagnostic_at(
                    resource.parameters["cidr_netmask"][1],
                    message=f"{resource.id}: cidr_netmask {mask} is larger than 32: the address never starts",
                )
            elif ":" not in ip and mask.isdecimal() and int(mask) < 8:
                yield diagnostic_at(
                    resource.parameters["cidr_netmask"][1],
                    message=(
                        f"{resource.id}: cidr_netmask {mask} is implausibly short: the node with the VIP treats remote "
                        "hosts as local and cannot answer them"
                    ),
                )
            if "/" in ip and "$" not in ip:
                yield diagnostic_at(
                    resource.parameters["ip"][1],
                    message=(
                        f"{resource.id}: ip {ip} includes a mask, which belongs in cidr_netmask: the agent rejects the "
                        "address and never starts"
                    ),
                )
    for text, location in vips:
        if not is_address(text.partition("/")[0]):
            yield diagnostic_at(location, message=f"{text} is not a valid address: it never starts")
    known = {text.partition("/")[0] for text, _ in vips}
    for source, number, line in numbered_lines(file for file in config.files if file.kind != SERVICE_FILE):
        for text in _DOTTED_QUAD.findall(line.partition("#")[0]):
            if text not in known and not is_address(text):
                yield diagnostic_at(
                    source.at(number), message=f"{text} is not a valid address: each number must be 255 or less"
                )
    masked = [*vips, *_vips_with_masks(config)]
    networks = [net for text, _ in masked if "/" in text and (net := ipv4_network(text))]
    for text, location in masked:
        # An address without a mask gets the mask of the network that contains it.
        address, _, mask = text.partition("/")
        host = ipv4_network(address)
        mask = mask or str(max((net.prefixlen for net in networks if host and host.subnet_of(net)), default=24))
        if description := _reserved_address(f"{address}/{mask}"):
            yield diagnostic_at(
                location, message=f"{address} is {description}: no host can use it, so clients cannot reach the service"
            )


def _vips_with_masks(config: SourceConfig) -> Iterator[tuple[str, str]]:
    """Yield (VIP with its mask, location) from the CIB, keepalived.conf and haresources."""
    if config.cib:
        for resource in config.cib.resources:
            if resource.type in ADDRESS_AGENTS and "ip" in resource.parameters:
                yield f"{resource.value('ip')}/{resource.value('cidr_netmask')}", resource.parameters["ip"][1]
    for file in config.keepalived:
        yield from (
            (address.name, file.at(address))
            for block in file.root.all("vrrp_instance")
            for address in block.inside(*ADDRESS_BLOCKS)
        )
    for haresources in config.haresources:  # IPaddr::ADDRESS/MASK/INTERFACE, where IPaddr:: is optional
        yield from (
            ("/".join(token.rpartition("::")[2].split("/")[:2]), haresources.at_word(line, token))
            for line, tokens in haresources.lines
            for token in tokens[1:]
        )


def _reserved_address(text: str) -> str:
    """Describe ``text`` if it is a network or broadcast address, such as 10.1.4.255/24. Return "" otherwise."""
    try:
        interface = ipaddress.IPv4Interface(text)
    except ValueError:
        return ""
    if interface.network.prefixlen > 30:  # /31 and /32 have only host addresses
        return ""
    return {
        interface.network.broadcast_address: "its network's broadcast address",
        interface.network.network_address: "the network itself",
    }.get(interface.ip, "")
