"""Fencing devices that switch another node than they say: crossed names, addresses and outlets."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import combinations

from fenceline.config.source.cib_view import Primitive, short_name
from fenceline.config.source.fence_devices import fence_targets, is_sbd
from fenceline.config.lint.diagnostic import SHOWN_BY_HANG, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.devices import BMCS, fences, is_pdu
from fenceline.config.lint.numbering import swapped_nodes

_EXCHANGED = "the BMCs of {} seem to be exchanged: their addresses end as those of the nodes do, the other way round"


def _named(text: str, members: list[str]) -> set[str]:
    """The members that ``text`` has in it as a word: ``fence-beta``, ``st_db2``, ``beta_prod``."""
    return {name for name in members if re.search(rf"(?<![a-z0-9]){re.escape(name)}(?![a-z0-9])", text.lower())}


def plugs(device: Primitive) -> list[tuple[str, str]]:
    """[(node, the outlet or guest that it is)] of a device."""
    found = []
    for pair in re.split(r"[;\s]+", device.value("pcmk_host_map")):
        host, sign, plug = pair.replace("=", ":").partition(":")
        found += [(short_name(host), one) for one in plug.split(",")] if sign else []
    own = device.value("port") or device.value("plug")
    return found or [(short_name(host), own) for host in fence_targets(device) if own]


@cib_rule("fences-another", "Pacemaker Explained, Fencing: pcmk_host_list, pcmk_host_map", SHOWN_BY_HANG)
def crossed(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two nodes of which each is switched in the place of the other."""
    cib = config.cib
    members = [short_name(name) for name in config.members]
    if not fences(cib):
        return
    told: dict[str, tuple[str, str]] = {}
    for device in cib.devices:
        place = next((device.parameters[word][1] for word in ("pcmk_host_map", "pcmk_host_list", "port", "plug")
                      if word in device.parameters), device.location)
        for host, plug in plugs(device):
            strange = _named(plug, members) - {host}
            if host in members and strange and host not in _named(plug, members):
                told.setdefault(place, (device.id, f"it switches {plug} for {host}"))
        mine = {short_name(host) for host in fence_targets(device)} & set(members)
        strange = _named(device.id, members)
        # a pill has the name of who is to take it: a device of SBD may be called after the node that writes it
        if not is_sbd(device) and len(mine) == len(strange) == 1 and mine != strange and any(
                _named(other.id, members) == mine and strange == {short_name(host) for host in fence_targets(other)}
                for other in cib.devices):
            told.setdefault(place, (device.id, f"it fences {mine.pop()}"))
    if told:
        what = "; ".join(f"{name}: {what}" for name, what in told.values())
        yield diagnostic_at(*told, message=f"{what}: a lost node goes on, and a healthy one is switched in its place")
    if not told:
        yield from _addresses(config)


def _addresses(config: SourceConfig) -> Iterator[Diagnostic]:
    """BMCs that are numbered as the nodes are, but for two."""
    asked = {short_name(fence_targets(one)[0]): one for one in config.cib.devices
             if one.type in BMCS and len(fence_targets(one)) == 1}
    if pair := swapped_nodes(config, {name: _ip(one) for name, one in asked.items()}):
        yield diagnostic_at(*(asked[name].parameters["ip" if asked[name].value("ip") else "ipaddr"][1] for name in pair),
                 message=_EXCHANGED.format(" and ".join(pair)))


@rule("heartbeat-wrong-bmc", "ha.cf(5), stonith_host: the plugin's words are of the node that is to be fenced", SHOWN_BY_HANG)
def of_another(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """BMCs of stonith_host lines that are exchanged, or one for both nodes."""
    told: dict[str, set[str]] = {}
    places: dict[str, list[str]] = {}
    for one in config.ha_cf:
        for line, words in one.all("stonith_host"):
            if words[1:2] == ("external/ipmi",) and len(words) > 3:
                name = short_name(words[2])
                told.setdefault(name, set()).add(words[3])
                places.setdefault(name, []).append(one.at(line))
    asked = {name: next(iter(addresses)) for name, addresses in told.items() if len(addresses) == 1}
    if pair := swapped_nodes(config, asked):
        yield diagnostic_at(*(place for name in pair for place in places[name]), message=_EXCHANGED.format(" and ".join(pair)))
    for one, other in combinations(asked, 2):
        if asked[one] == asked[other]:
            yield diagnostic_at(*places[other], *places[one],
                     message=f"{one} and {other} are fenced by the same BMC ({asked[one]}): one of them is switched in "
                          "the place of the other")


def _ip(device: Primitive) -> str:
    return device.value("ip") or device.value("ipaddr")


@cib_rule("outlet-of-two", "Pacemaker Explained, Fencing: pcmk_host_map", SHOWN_BY_HANG)
def of_two(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One outlet, or one guest, that is said to be two nodes."""
    seen: dict[tuple[str, str], tuple[str, str]] = {}
    for device in config.cib.devices if fences(config.cib) else ():
        place = next((device.parameters[word][1] for word in ("pcmk_host_map", "port", "plug")
                      if word in device.parameters), device.location)
        # a hypervisor of its own has names of its own
        unit = _ip(device) if is_pdu(device.type) or _ip(device) else device.id
        for host, plug in plugs(device) if device.type not in BMCS else ():
            first, there = seen.setdefault((unit, plug), (host, place))
            if first != host:
                yield diagnostic_at(place, there, message=f"{device.id}: {plug} is said to be {first} and {host}: who fences one of "
                                            "them switches the other, or both")
