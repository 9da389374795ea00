"""Rules for resource parameters that refer to floating addresses."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.addresses import IPV4_ADDRESS, address_resources, colocated_units
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.source_config import CibConfig

#: For each agent, the parameter that must name a floating address which moves with it.
_ADDRESS_PARAMETERS = {
    "nfsnotify": "source_host",
    "nfsserver": "nfs_ip",
    "portblock": "ip",
    "IPsrcaddr": "ipaddress",
    "iSCSITarget": "portals",
    "pgsql": "master_ip",
    "SendArp": "ip",
    "nvmet-port": "addr",
    "Route": "source",
    "named": "monitor_ip",
}
#: Agents for which a loopback address is valid too.
_LOOPBACK_ALLOWED = ("named",)


@cib_rule(
    "agent-address-not-colocated",
    "ocf_heartbeat_nfsserver(7), nfsnotify, portblock, iSCSITarget: the floating address",
    SHOWN_BY_POWER_LOSS,
)
def check_agent_address(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent is configured with an address that does not move with it."""
    cib = config.cib
    by_address = address_resources(cib)
    if not by_address:
        return
    for resource in cib.resources:
        parameter = _ADDRESS_PARAMETERS.get(resource.type, "")
        colocated = colocated_units(cib, resource)
        colocated_addresses = [
            address
            for address, vip_resources in by_address.items()
            if any(vip.top_level_id in colocated for vip in vip_resources)
        ]
        if not parameter or not colocated_addresses:
            continue
        for address in IPV4_ADDRESS.findall(resource.value(parameter)):
            if address not in (*colocated_addresses, "0.0.0.0") and not (
                resource.type in _LOOPBACK_ALLOWED and address.startswith("127.")
            ):
                yield diagnostic_at(
                    resource.location_of(parameter),
                    message=(
                        f"{resource.id}: {parameter}={address} is not the address that moves with it "
                        f"({', '.join(colocated_addresses)}): its replies do not reach clients from the floating "
                        "address"
                    ),
                )
