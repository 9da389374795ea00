"""Rules for the connection parameters of fence devices."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cib.fencing import fence_targets
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.lint.pacemaker.fencing.devices import BMC_AGENTS, has_fencing
from fenceline.config.source.source_config import CibConfig

#: The names that different agents use for each connection setting.
_PARAMETER_ALIASES = {
    "ip": ("ip", "ipaddr", "ilo_hostname", "hostname", "ip_address"),
    "username": ("username", "login", "userid"),
    "password": ("password", "passwd", "password_script", "passwd_script", "identity_file"),
    "lanplus": ("lanplus",),
    "ssl": ("ssl", "ssl_insecure", "ssl_secure"),
    "ssh": ("ssh", "secure"),
}


@cib_rule(
    "fence-device-bad-parameter",
    "fence_ipmilan(8): privlvl; Pacemaker Explained, Fencing: pcmk_host_check",
    SHOWN_BY_HANG,
)
def check_parameter_values(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A fence device has too few privileges, a floating address, conflicting delays or no host check."""
    cib = config.cib
    floating = floating_addresses(config)
    if not has_fencing(cib):
        return
    for device in cib.devices:
        address_parameter = next((name for name in _PARAMETER_ALIASES["ip"] if name in device.parameters), "")
        if device.value("privlvl").lower() in ("user", "callback"):
            yield diagnostic_at(
                device.location_of("privlvl"),
                message=(
                    f"{device.id}: privlvl is {device.value('privlvl')}: this level may read the power state, but "
                    "not change it"
                ),
            )
        if address_parameter and device.value(address_parameter) in floating:
            yield diagnostic_at(
                device.location_of(address_parameter),
                message=(
                    f"{device.id} connects to {device.value(address_parameter)}, a floating address: it reaches the "
                    "active node, or nothing"
                ),
            )
        base_s, max_s = (parse_seconds(device.value(f"pcmk_delay_{suffix}")) or 0.0 for suffix in ("base", "max"))
        if 0 < max_s < base_s:
            yield diagnostic_at(
                device.location_of("pcmk_delay_max"),
                device.location_of("pcmk_delay_base"),
                message=(
                    f"{device.id}: pcmk_delay_max is {max_s:g} s, but pcmk_delay_base is {base_s:g} s: Pacemaker "
                    f"always waits {max_s:g} s, with no random part"
                ),
            )
        is_single_node_bmc = device.type in BMC_AGENTS and len(fence_targets(device)) == 1
        if device.value("pcmk_host_check") == "none" and is_single_node_bmc and len(config.members) > 1:
            yield diagnostic_at(
                device.location_of("pcmk_host_check"),
                message=(
                    f"{device.id}: with pcmk_host_check=none it is used for every node, but it powers off only "
                    f"{fence_targets(device)[0]}"
                ),
            )
