"""What a fencing device is told of how to get at its node, against what it needs and what its likes are told."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.cib_view import Primitive
from fenceline.config.source.fence_devices import fence_targets, single_member
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.devices import BMCS, fences

#: {what a device must know: how agents call it}
_WORDS = {"ip": ("ip", "ipaddr", "ilo_hostname", "hostname", "ip_address"), "username": ("username", "login", "userid"),
          "password": ("password", "passwd", "password_script", "passwd_script", "identity_file"),
          "lanplus": ("lanplus",), "ssl": ("ssl", "ssl_insecure", "ssl_secure"), "ssh": ("ssh", "secure")}

#: Agents beside those of BMCs that ask a machine, whose address they must be told.
_ASKED = re.compile(r"fence_(vmware_(soap|rest)|apc(_snmp)?|eaton_snmp|wti|raritan(_px3)?|rhevm|virsh|cisco_ucs|"
                    r"bladecenter|hpblade|zvmip|lpar|ibmblade|brocade|intelmodular)")


def _has(device: Primitive, word: str) -> bool:
    return any(device.value(name) for name in _WORDS[word])


@cib_rule("device-told-less", "the fencing agent's metadata: ip, username, password, lanplus", SHOWN_BY_HANG)
def less(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A device that can't log in, though those of the other nodes can."""
    devices = [one for one in config.cib.devices if one.kind == "stonith"] if fences(config.cib) else []
    for device in devices:
        likes = [one for one in devices if one.type == device.type and one is not device]
        missing = [word for word in _WORDS if likes and not _has(device, word)
                   and all(_has(one, word) for one in likes)]
        is_asked = device.type in BMCS or _ASKED.fullmatch(device.type) is not None
        if not _has(device, "ip") and "ip" not in missing and (
                is_asked or any(word in device.parameters for word in _WORDS["ip"])):
            missing.append("ip")
        if missing:
            places = [place for _, place in list(device.parameters.values())[:1]]
            yield diagnostic_at(device.location, *places, node=single_member(config, fence_targets(device)),
                     message=f"{device.id} ({device.type}) is not told {', '.join(missing)}"
                          f"{', as the others are' if likes else ''}: it can't switch {' or '.join(fence_targets(device))}")


@cib_rule("device-may-not", "fence_ipmilan(8): privlvl; Pacemaker Explained, Fencing: pcmk_host_check", SHOWN_BY_HANG)
def may_not(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A device with rights that are not enough, at an address that moves, or that is taken for everybody's."""
    cib = config.cib
    moved = floating_addresses(config)
    for device in cib.devices if fences(cib) else ():
        word = next((name for name in _WORDS["ip"] if name in device.parameters), "")
        if device.value("privlvl").lower() in ("user", "callback"):
            yield diagnostic_at(device.parameters["privlvl"][1], message=f"{device.id}: privlvl is {device.value('privlvl')}: who "
                                                           "has no more may look, and not switch")
        if word and device.value(word) in moved:
            yield diagnostic_at(device.parameters[word][1], message=f"{device.id} asks {device.value(word)}, an address that the "
                                                      "cluster moves: it is where the service is, or nowhere")
        base, most = (parse_seconds(device.value(f"pcmk_delay_{which}")) or 0.0 for which in ("base", "max"))
        if 0 < most < base:
            yield diagnostic_at(device.parameters["pcmk_delay_max"][1], device.parameters["pcmk_delay_base"][1],
                     message=f"{device.id}: pcmk_delay_max is {most:g} s, and pcmk_delay_base {base:g} s: Pacemaker takes "
                          f"{most:g} s for all, and nothing of that is by chance")
        if device.value("pcmk_host_check") == "none" and device.type in BMCS and len(fence_targets(device)) == 1 and len(
                config.members) > 1:
            yield diagnostic_at(device.parameters["pcmk_host_check"][1],
                     message=f"{device.id}: with pcmk_host_check=none it is used for every node, and switches "
                          f"{fence_targets(device)[0]} alone")
