"""Finds fence devices that would switch the wrong machine, without running any fence agent."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping, Sequence

from fenceline.attach.relay import RelaySession
from fenceline.stacks.attached import FenceDevice

#: Agents that ignore the plug, because they talk to the machine's own BMC.
_OWN_BMC_AGENT = re.compile(r"fence_(ipmilan|ipmilanplus|ilo\d?(_ssh)?|idrac|imm|redfish)")
#: The LAN channel's number depends on the vendor. IPMI 2.0, table 6-1, allows 1 to 11.
_BMC_COMMAND = "[ ! -e /dev/ipmi0 ] || timeout 20 sh -c 'for n in $(seq 11); do ipmitool lan print $n; done'"


def shared_device_problems(devices: Mapping[str, Sequence[FenceDevice]]) -> list[str]:
    """Return a problem for each BMC or outlet that is among the ``devices`` of two nodes."""
    owners: dict[tuple[str, ...], str] = {}
    problems = []
    for node, device in ((name, each) for name in devices for each in devices[name]):
        if not device.address or device.selectors.keys() & device.secret_files.keys():
            continue
        ignored = ("plug", "port") if _OWN_BMC_AGENT.fullmatch(device.agent) else ()
        target = (device.agent, *(value for name, value in device.selectors.items() if name not in ignored))
        is_complete = bool(ignored or device.selectors.keys() & {"plug", "port"})
        if is_complete and (owner := owners.setdefault(target, node)) != node:
            problems.append(
                f"{device} switches the same machine for {node} as for {owner}: correct its address or plug"
            )
    return problems


def wrong_bmc_problems(session: RelaySession, devices: Sequence[FenceDevice]) -> list[str]:
    """Return a problem for each of a node's ``devices`` that is not the BMC which the node reports as its own.

    That needs ipmitool on the node, and an IPv4 address. Raise the session's errors.
    """
    # With `target`, the request is bridged through a chassis manager.
    bmcs = [each for each in devices if _OWN_BMC_AGENT.fullmatch(each.agent) and "target" not in each.parameters]
    output = session.run(_BMC_COMMAND, check=False).out if bmcs else ""
    own = set(re.findall(r"^IP Address\s*: ([\d.]{7,15})\s*$", output, re.M)) - {"0.0.0.0"}
    return [
        f"the BMC of {session.node} has the address {', '.join(sorted(own))}, so {device} would switch another "
        "machine: correct its address"
        for device in bmcs
        if own and (addresses := _resolve(session, device.address)) and not addresses & own
    ]


def _resolve(session: RelaySession, host: str) -> set[str]:
    try:
        return {host} if ipaddress.ip_address(host).version == 4 else set()
    except ValueError:
        return set(re.findall(r"^[\d.]+", session.run(["getent", "ahostsv4", "--", host], check=False).out, re.M))
