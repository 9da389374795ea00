"""The description of a Heartbeat cluster, by a CIB that is equivalent to its haresources. See ha.cf(5)."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

from fenceline.config.describe.pacemaker import CibCluster
from fenceline.config.describe.resources import Resources
from fenceline.config.describe.services import CibServices
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.builder import CibBuilder, add_agent, add_element, add_pairs
from fenceline.config.formats.cib.fencing import TEST_ONLY_AGENTS
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.ha_cf import MEDIA, TIMES, HaCfLine, parse_ha_cf
from fenceline.config.formats.names import identifier
from fenceline.config.source.equivalent_cib import haresources_parameters
from fenceline.config.source.failover_budget import Durations
from fenceline.config.source.source_config import BlockFile, SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.model import booleans
from fenceline.model.addressing import CLIENT_NAME
from fenceline.model.units import format_duration

#: How long one of Fenceline's machines takes to cycle its power, and at least to start a resource.
_POWER_CYCLE_S, _START_S = 0.5, 0.75
_MIN_KEEPALIVE_S = 0.05  # the limit of a topology
Settings = dict[str, list[HaCfLine]]


class HeartbeatCluster(CibCluster):
    """The cluster of ``config``, which has an ha.cf and a haresources file.

    Attributes:
        settings: Those of the first ha.cf.
        tokens: The entry in haresources of each resource, by its id.

    Raises:
        FencelineError: If it does not have two nodes and a service, or a duration is invalid.
    """

    def __init__(self, config: SourceConfig, budget: str | None) -> None:
        if len(config.members) != 2:
            raise FencelineError(
                f"{config.ha_cf[0].source.name}: haresources are for two nodes, and its `node` lines name "
                f"{', '.join(config.members) or 'none'}: list both nodes"
            )
        settings = self.settings = parse_ha_cf(config.ha_cf[0].source)
        cib, self.tokens = _equivalent_cib(config, _fails_back(settings))
        corosync = BlockFile(config.ha_cf[0].source, _nodelist(config))
        super().__init__(replace(config, cib=cib, corosync=corosync), budget, None, [])
        self.fencing.raw = {"method": "ipmi" if fence_devices(settings) else "none"}
        times_s = {key: settings[key][-1].seconds for key in TIMES if key in settings}
        # The defaults are those of Heartbeat's config.c.
        deadtime_s = times_s.setdefault("deadtime", 30.0)
        times_s = {"warntime": deadtime_s / 2, "initdead": deadtime_s if deadtime_s > 10 else 2 * deadtime_s} | times_s
        self._times_s = times_s | {"keepalive": max(times_s.get("keepalive", 1.0), _MIN_KEEPALIVE_S)}

    def _durations(self, resources: Resources, services: CibServices) -> Durations:
        start_s = sum(map(resources.start_s, resources.cib.resources)) / len(resources.cib.resources)
        return Durations(power_cycle_s=_POWER_CYCLE_S, script_start_s=max(_START_S, start_s))

    def _start_wait_s(self) -> float:
        return self._times_s["initdead"]

    def _stack(self, services: CibServices) -> dict[str, Any]:
        settings = self.settings
        stack: dict[str, Any] = {"kind": "heartbeat"}
        stack |= {key: format_duration(seconds) for key, seconds in self._times_s.items()}
        ports = [line.text for line in settings.get("udpport", ())]
        ports += [word for line in settings.get("mcast", ()) for word in line.text.split()[2:3]]
        if ports and re.fullmatch(r"[1-9]\d{0,3}|[1-5]\d{4}", ports[-1]):
            stack["udpport"] = int(ports[-1])
        if {"ping", "ping_group"} & settings.keys():
            has_ipfail = any(line.text.endswith("/ipfail") for line in settings.get("respawn", ()))
            # ipfail exits at once if auto_failback is legacy.
            stack |= {"ping": [CLIENT_NAME], "ipfail": has_ipfail and not _is_legacy(settings)}
        return stack


def _is_legacy(settings: Settings) -> bool:
    """Return whether ``auto_failback`` is ``legacy``. That is the default, unless the older ``nice_failback`` is on."""
    if "auto_failback" in settings:
        return settings["auto_failback"][-1].text.lower() == "legacy"
    return not any(booleans.HEARTBEAT.is_true(line.text) for line in settings.get("nice_failback", ())[-1:])


def _fails_back(settings: Settings) -> bool:
    lines = settings.get("auto_failback", ())[-1:]
    return _is_legacy(settings) or any(booleans.HEARTBEAT.is_true(line.text) for line in lines)


def fence_devices(settings: Settings) -> list[tuple[str, HaCfLine]]:
    """Return (the node that uses it or "*", its line) for each STONITH device that switches a node off."""
    devices = [(line.text.split(), line) for line in settings.get("stonith_host", ())]
    devices += [(["*", *line.text.split()], line) for line in settings.get("stonith", ())]
    return [(words[0], line) for words, line in devices if words[1:] and words[1] not in TEST_ONLY_AGENTS]


def interfaces(settings: Settings) -> list[str]:
    """Return the interface of each link. ``bcast`` takes several."""
    lines = ((medium, line.text.split()) for medium in MEDIA for line in settings.get(medium, ()))
    return list(dict.fromkeys(word for medium, words in lines for word in (words if medium == "bcast" else words[:1])))


def _nodelist(config: SourceConfig) -> Directive:
    """Return the links as a corosync.conf would list them, with the addresses of the ``ucast`` lines."""
    settings = parse_ha_cf(config.ha_cf[0].source)
    # A node's own file names its peer. Otherwise the first address is taken for the first node's.
    files = sorted(config.ha_cf, key=lambda file: (file.node or "").split(".")[0] == config.members[0].split(".")[0])
    nodes = [Directive(("node",), 1, [Directive(("name", member), 1)]) for member in config.members]
    for number, interface in enumerate(interfaces(settings) or [""]):
        lines = [(line, words) for file in files for line, words in file.all("ucast") if words[:1] == (interface,)]
        addresses = {words[-1]: line for line, words in lines}
        pairs = list(addresses.items()) if len(addresses) == 2 else [("", 1)] * 2
        for node, (text, line) in zip(nodes, pairs, strict=True):
            node.children.append(Directive((f"ring{number}_addr", text), line))
    return Directive((), 1, [Directive(("nodelist",), 1, nodes)])


def _equivalent_cib(config: SourceConfig, fails_back: bool) -> tuple[Cib, dict[str, str]]:
    """Return a CIB with a group for each line of haresources, and the entry of each resource by its id."""
    builder, file = CibBuilder(), config.haresources[0]
    tokens: dict[str, str] = {}
    for number, member in enumerate(config.members, 1):
        add_element(builder.section("nodes"), "node", 1, id=str(number), uname=member)
    add_pairs(builder.section("crm_config"), "cluster_property_set", [("stonith-enabled", "false")], 1)
    add_pairs(
        builder.section("rsc_defaults"), "meta_attributes", [("resource-stickiness", "0" if fails_back else "2")], 1
    )
    for index, (line, (node, *entries)) in enumerate(file.lines, 1):
        names = []
        for token in entries:
            script, pairs = haresources_parameters(token)
            agent = (
                f"ocf:heartbeat:{script}"
                if pairs
                else f"lsb:{identifier(script, 'script') if '/' in script else script}"
            )
            if script == "drbddisk":
                agent, pairs = "ocf:linbit:drbd", {"drbd_resource": token.partition("::")[2] or "r0"}
            # Heartbeat's wrapper gives the OCF agent of a volume group this instance name.
            name = f"LVM_{pairs['volgrpname']}" if script == "LVM" else identifier(script, "script")
            names.append(name if name not in tokens else f"{name}-{len(tokens)}")
            tokens[names[-1]], token_line = token, file.at_word(line, token).line
            primitive = add_agent(builder.section("resources"), "primitive", names[-1], agent, token_line)
            pairs["nic"] = pairs.get("nic", "").partition(":")[0]
            add_pairs(primitive, "instance_attributes", [pair for pair in pairs.items() if pair[1]], token_line)
        group = "service" if len(file.lines) == 1 else f"service-{index}"
        if builder.wrap(names, "group", group, line):
            builder.constraint("rsc_location", f"{group}-node", line, rsc=group, node=node, score="1")
    if not tokens:
        raise FencelineError(f"{file.source.name} names no resource")
    return Cib(file.source, builder.root), tokens
