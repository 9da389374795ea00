"""Rules for ha.cf and authkeys: timing, links, STONITH, and differences between the nodes' copies."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_COLD_START, SHOWN_BY_LINK_LOSS, SHOWN_BY_POWER_LOSS, SHOWN_BY_NOTHING, SHOWN_BY_PARTITION, RULES, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.line_files import LineFile
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.convert.fencedevices import TOYS
from fenceline.config.convert.heartbeat import TIMES
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.pacemaker.fencing.devices import is_pdu
from fenceline.config.lint.heartbeat.haresources import misspelled_nodes

_BY_PAUSE = "the active node stands still for a moment, or is overloaded"
#: Directives of ha.cf that may differ between nodes.
_PER_NODE_DIRECTIVES = ("ucast", "bcast", "mcast", "serial", "stonith", "stonith_host")
_IMPLAUSIBLE_DEADTIME_S = 600.0  # a value this large was meant as milliseconds


def _time_setting(settings: LineFile, directive: str) -> tuple[float, str] | None:
    """Return (seconds, location) of a time directive in ha.cf, or None if it is missing or invalid."""
    entries = settings.all(directive)
    value = parse_seconds(entries[-1][1][0]) if entries and entries[-1][1] else None
    return (value, settings.at(entries[-1][0])) if value is not None else None


@rule("haresources-differ", "heartbeat's documentation: haresources is the same on all nodes", SHOWN_BY_NOTHING)
def haresources_differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The nodes have different copies of haresources, ha.cf or authkeys."""
    for files, file_name in ((config.haresources, "haresources"), (config.ha_cf, "ha.cf"),
                             (config.authkeys, "authkeys")):
        for other in files[1:]:
            first = files[0]
            # The order of the lines does not matter, but the order within a line does.
            first_lines, other_lines = (sorted(_normalized(tokens) for _, tokens in file.lines) for file in (first, other))
            if file_name == "ha.cf":
                first_lines, other_lines = ([tokens for tokens in lines if tokens[0] not in _PER_NODE_DIRECTIVES]
                                            for lines in (first_lines, other_lines))
            if first_lines != other_lines:
                first_location, other_location = _first_difference(first, other)
                differing = sorted({token for tokens in first_lines for token in tokens}
                                   ^ {token for tokens in other_lines for token in tokens})
                # Never print the keys in authkeys.
                detail = "" if file_name == "authkeys" else f": {', '.join(differing)}" if differing else " in their order"
                yield diagnostic_at(other_location, first_location,
                         text=f"{other.source.name} and {first.source.name} differ{detail}: the nodes behave differently after a takeover")


def _normalized(tokens: tuple[str, ...]) -> tuple[str, ...]:
    """Return the tokens of a line with times in seconds, and with ``IPaddr::`` before each bare address."""
    if tokens[0].lower() in TIMES and len(tokens) > 1 and (time_s := parse_seconds(tokens[1])) is not None:
        return tokens[0].lower(), f"{time_s:g}"
    return tuple(re.sub(r"^(?=\d+\.\d+\.\d+\.\d+(/|$))", "IPaddr::", token) if index else token
                 for index, token in enumerate(tokens))


def _first_difference(first: LineFile, other: LineFile) -> tuple[str, str]:
    """Return the location of the first differing line in each file, ignoring the per-node directives."""
    first_lines, other_lines = (
        [(number, text.split()) for number, line in enumerate(file.source.text.splitlines(), 1)
         if (text := line.partition("#")[0].strip()) and text.split()[0] not in _PER_NODE_DIRECTIVES]
        for file in (first, other))
    both_ways = (first_lines, other_lines), (other_lines, first_lines)
    numbers = []
    for lines, compared in both_ways:
        compared_tokens = [tokens for _, tokens in compared]
        numbers.append(next((number for number, tokens in lines if tokens not in compared_tokens), 0))
    if not any(numbers):  # the same lines in a different order
        numbers = [next((left[0] for left, right in zip(lines, compared, strict=False) if left[1] != right[1]), 1)
                   for lines, compared in both_ways]
    numbers = [number or (lines[-1][0] if lines else 1)
               for number, lines in zip(numbers, (first_lines, other_lines), strict=True)]
    return first.at(numbers[0]), other.at(numbers[1])


@rule("deadtime", "ha.cf(5): warntime is less than deadtime", _BY_PAUSE)
def deadtime(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """deadtime is not longer than warntime, is shorter than three heartbeats, or lacks its unit."""
    locations, text = [], ""
    for file in config.ha_cf:
        dead, warn, beat = (_time_setting(file, directive) for directive in ("deadtime", "warntime", "keepalive"))
        if dead and warn and dead[0] <= warn[0]:
            locations += [dead[1], warn[1]]
            text = f"deadtime {dead[0]:g} s is not longer than warntime {warn[0]:g} s: no late heartbeat is ever logged"
        if dead and beat and dead[0] < 3 * beat[0] and "three beats" not in text:
            locations += [dead[1], beat[1]]
            text += f"{'; ' if text else ''}deadtime is less than three beats of {beat[0]:g} s"
        elif text and dead and beat:
            text += f" before the peer is fenced, after {dead[0] / beat[0]:g} beats of {beat[0]:g} s"
            break
        if dead and dead[0] >= _IMPLAUSIBLE_DEADTIME_S and not text:
            locations, text = [dead[1]], (f"deadtime is {dead[0]:g} s (a number without a unit means seconds): it takes that long to detect a lost node")
            break
    if locations:
        # Also report the same lines in the other nodes' files.
        times = {directive: [setting[1] for file in config.ha_cf if (setting := _time_setting(file, directive))]
                 for directive in ("deadtime", "warntime", "keepalive")}
        yield diagnostic_at(*locations, *(location for same in times.values() if not set(locations).isdisjoint(same) for location in same),
                 message=text)


@rule("deadping", "heartbeat's source, config.c: deadping is more than two keepalives", SHOWN_BY_POWER_LOSS)
def deadping(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """deadping is not longer than two heartbeats, so Heartbeat rejects ha.cf."""
    too_short = [(ping, beat) for file in config.ha_cf if (ping := _time_setting(file, "deadping")) and (
        beat := _time_setting(file, "keepalive")) and ping[0] <= 2 * beat[0]]
    if too_short:
        yield diagnostic_at(*(location for pair in too_short for _, location in pair),
                 message=f"deadping {too_short[0][0][0]:g} s is not longer than two beats of {too_short[0][1][0]:g} s: Heartbeat does not start")


@rule("deadtime-short", "ha.cf(5), deadtime: it is found by a warntime under load", _BY_PAUSE)
def deadtime_short(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """deadtime is below one second, so a briefly overloaded node is declared dead."""
    too_short = [dead for file in config.ha_cf if (dead := _time_setting(file, "deadtime")) and dead[0] < 1]
    if too_short:
        yield diagnostic_at(*(location for _, location in too_short), message=f"deadtime is {too_short[0][0]:g} s: a node that is busy for that long is declared dead, and both nodes run the services")


@rule("initdead", "ha.cf(5): initdead is at least twice deadtime", SHOWN_BY_COLD_START)
def initdead(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """initdead is less than twice deadtime, so a slowly booting peer is declared dead."""
    too_short = [(initial, dead) for file in config.ha_cf if (initial := _time_setting(file, "initdead"))
            and (dead := _time_setting(file, "deadtime")) and initial[0] < 2 * dead[0]]
    if too_short and too_short[0][0][0] >= too_short[0][1][0]:
        initial, dead = too_short[0]
        yield diagnostic_at(initial[1], dead[1], is_note=True, message=f"initdead {initial[0]:g} s is less than twice deadtime {dead[0]:g} s: the network and the peer need more time when the whole cluster starts")
    elif too_short:
        initial, dead = too_short[0]
        yield diagnostic_at(*(location for pair in too_short for _, location in pair),
                 message=f"initdead {initial[0]:g} s is shorter than deadtime {dead[0]:g} s: at startup the peer is declared dead too early")


@rule("heartbeat-not-fenced", "ha.cf(5): stonith, stonith_host", SHOWN_BY_PARTITION)
def heartbeat_not_fenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Heartbeat has no STONITH configuration, or no other node can fence one of the nodes."""
    shared = [tokens for file in config.haresources for _, tokens in file.lines
              if any(token.startswith(("Filesystem::", "drbddisk::", "LVM::")) for token in tokens)]
    for file in config.ha_cf[:1]:
        if not file.all("stonith") and not file.all("stonith_host"):
            uses_drbd = any(token.startswith("drbddisk::") for tokens in shared for token in tokens)
            damage = ", and each writes to its own DRBD replica" if uses_drbd else ", and mount the same disk" if shared else ""
            yield diagnostic_at(file.source.at(1), message=f"no stonith is configured: in a split brain both nodes run the services{damage}")
    locations = [file.at(line) for file in config.ha_cf for line, _ in file.all("stonith_host")]
    targets_by_node = {name: _fence_targets(config, name) for name in config.members}
    # Another rule reports a node name that is missing from one of the files.
    known = set.intersection(*({name for _, tokens in file.all("node") for name in tokens} for file in config.ha_cf)) \
        if config.ha_cf else set()
    unfenced = [name for name in targets_by_node if locations and name in known - misspelled_nodes(config).keys() and not any(
        targets is None or name.split(".")[0] in targets for other, targets in targets_by_node.items() if other != name)]
    # A misspelled node name also leaves a node unfenced, and node-misspelt reports that.
    if unfenced and next(RULES["node-misspelt"](config, _budget), None) is None:
        yield diagnostic_at(*locations, message=f"no other node can fence {' and '.join(sorted(unfenced))}: when it is lost, its services are started although they may still run there")


def _fence_targets(config: SourceConfig, name: str) -> set[str] | None:
    """Return the nodes that the node ``name`` can fence, or None if it can fence all or the answer is unknown.

    Only ``external/`` plugins take the target as their first argument. Each node may have its own ha.cf.
    """
    own_file = next((file for file in config.ha_cf if file.node == name), None)
    entries = [arguments for file in ([own_file] if own_file else config.ha_cf) for _, arguments in file.all("stonith_host")
            if arguments and arguments[0].lower() in (name.lower(), "*")]
    if any(file.all("stonith") for file in config.ha_cf) or (not entries and own_file is None) or any(
            len(arguments) < 3 or not arguments[1].startswith("external/") for arguments in entries):
        return None
    targets = {name.split(".")[0] for arguments in entries for name in arguments[2].split(",")}
    # For plugins other than IPMI, the first argument may be a list or something else.
    is_certain = all(arguments[1] == "external/ipmi" for arguments in entries)
    return targets if is_certain or targets & {member.split(".")[0] for member in config.members} else None


@rule("heartbeat-deaf", "ha.cf(5): ucast names the other node's address", SHOWN_BY_LINK_LOSS)
def heartbeat_deaf(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """ha.cf defines no heartbeat link, or both nodes send their unicast heartbeats to the same address."""
    for file in config.ha_cf:
        if not any(file.all(medium) for medium in ("ucast", "bcast", "mcast", "udp", "serial", "ucast6", "mcast6")):
            yield diagnostic_at(file.at(file.lines[0][0]), message="there is no ucast, bcast or mcast link: Heartbeat does not start")
    ends_by_device: dict[str, list[tuple[str, set[str]]]] = {}
    for file in config.ha_cf if len(config.ha_cf) == len(config.members) > 1 else ():
        lines = [(line, arguments) for line, arguments in file.all("ucast") if len(arguments) > 1]
        for device in sorted({arguments[0] for _, arguments in lines}):
            ends_by_device.setdefault(device, []).append((
                next(file.at(line) for line, arguments in lines if arguments[0] == device),
                {arguments[1] for _, arguments in lines if arguments[0] == device}))
    for device, ends in ends_by_device.items():
        if len(ends) == len(config.ha_cf) and all(addresses == ends[0][1] and len(addresses) == 1 for _, addresses in ends):
            yield diagnostic_at(*(location for location, _ in ends),
                     message=f"ucast {device}: both nodes send to {next(iter(ends[0][1]))}, which is one of them: the other node receives nothing on this link")


@rule("heartbeat-other-group", "ha.cf(5), mcast: group and port are the same on all nodes", SHOWN_BY_LINK_LOSS)
def heartbeat_other_group(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The nodes use different multicast groups or ports."""
    groups = [(file.at(line), arguments[1:3]) for file in config.ha_cf for line, arguments in file.all("mcast")]
    unmatched = [(location, group) for location, group in groups if sum(other == group for _, other in groups) == 1]
    if len(config.ha_cf) > 1 and len(unmatched) == 2:
        yield diagnostic_at(*(location for location, _ in reversed(unmatched)),
                 message=f"mcast is {' '.join(unmatched[1][1])} here but {' '.join(unmatched[0][1])} on the other node: the nodes cannot hear each other on this link")


@rule("heartbeat-toy", "the plugin's own description: for tests only", "no scenario: here it is external/ipmi")
def heartbeat_toy(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The STONITH plugin is meant for tests, or needs a person to confirm."""
    for file in config.ha_cf:
        for directive, plugin_index in (("stonith_host", 1), ("stonith", 0)):
            for line, arguments in file.all(directive):
                if arguments[plugin_index:plugin_index + 1] and arguments[plugin_index] in TOYS:
                    yield diagnostic_at(file.at(line), message=f"{directive}: {arguments[plugin_index]} does not fence reliably and is meant for tests only")


@rule("heartbeat-auth", "authkeys(5): crc is no authentication", SHOWN_BY_LINK_LOSS)
def heartbeat_auth(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """authkeys uses crc, which does not authenticate, or lacks a key."""
    for file in config.authkeys:
        for line, tokens in file.lines:
            if len(tokens) == 2 and tokens[1] in ("md5", "sha1") and tokens[0].isdigit():
                yield diagnostic_at(file.at(line), message=f"{tokens[1]} has no key: Heartbeat does not start")
            if len(tokens) > 1 and tokens[1] == "crc":
                yield diagnostic_at(file.at(line), message="crc does not authenticate: any host on the network can impersonate a node", is_note=True)


@rule("cman-not-fenced", "Red Hat, Cluster Administration (RHEL 6), Fencing: a fence method for each node", SHOWN_BY_PARTITION)
def cman_not_fenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A cman node has no working fence device, so fenced waits for ever or for a manual acknowledgement."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    agents = {element.get("name"): element.get("agent") for element in root.walk() if element.tag == "fencedevice"}
    unfenced = [node for node in root.walk() if node.tag == "clusternode" and not any(
        agents.get(device.get("name"), "") not in ("", "fence_manual") for device in node.walk()
        if device.tag == "device")]
    if unfenced:
        device_names = {device.get("name") for node in unfenced for device in node.walk() if device.tag == "device"}
        manual = [element for element in root.walk() if element.get("agent") == "fence_manual" and element.get("name") in device_names]
        yield diagnostic_at(*(source.at(element.line) for element in (*unfenced, *manual)),
                 message=f"{' and '.join(node.get('name') for node in unfenced)} has no fence device: when it is lost, no node takes over its services")


@rule("cman-no-delay", "Red Hat, Cluster Administration (RHEL 6), two-node clusters: delay of a fence device", SHOWN_BY_PARTITION)
def cman_no_delay(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The fence devices of a two-node cman cluster have no delay or equal delays, so the nodes fence each other."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    members = [element for element in root.walk() if element.tag == "clusternode"]
    manual_devices = {element.get("name") for element in root.walk() if element.get("agent") == "fence_manual"}
    devices = [element for element in root.walk() if element.tag in ("device", "fencedevice") and element.get("name") not in manual_devices]
    if len(members) == 2 and any(element.get("two_node") == "1" for element in root.all("cman")) and not any(
            element.tag == "quorumd" for element in root.walk()) and any(element.tag == "device" for element in devices):
        unit_delays = {element.get("name"): element.get("delay") for element in devices if element.tag == "fencedevice"}
        # Only the first device of each node takes part in the fence race.
        first_devices = [next((element for element in node.walk() if element.tag == "device" and element in devices), None) for node in members]
        delays_s = [parse_seconds(element.get("delay") or unit_delays.get(element.get("name"), "")) or 0 for element in first_devices if element is not None]
        if not any((parse_seconds(element.get("delay")) or 0) > 0 for element in root.walk()):
            yield diagnostic_at(*(source.at(element.line) for element in devices if element.tag == "device"),
                     message="neither node's fence device has a delay: when the nodes lose contact, they fence each other")
        elif len(delays_s) == 2 and delays_s[0] == delays_s[1] > 0:
            yield diagnostic_at(*(source.at(element.line) for element in first_devices if element is not None),
                     message=f"both nodes' fence devices have a delay of {delays_s[0]:g} s: when the nodes lose contact, they fence each other")


@rule("cman-supplies-apart", "Red Hat, Cluster Administration (RHEL 6), dual power supplies: all outlets off, then all "
      "on", SHOWN_BY_NOTHING)
def cman_supplies_apart(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The redundant power supplies of a node are switched one after the other, so the node never loses power."""
    source, root = config.cluster_conf or (None, None)
    units = {element.get("name"): element for element in root.walk() if element.tag == "fencedevice"} if root else {}
    for method in (element for element in root.walk() if element.tag == "method") if root else ():
        outlets: dict[tuple[str, str], list[Element]] = {}
        for device in method.all("device"):
            if device.get("name") in units and is_pdu(units[device.get("name")].get("agent")):
                outlets.setdefault((device.get("name"), device.get("port") or device.get("plug")), []).append(device)
        devices = [device for outlet_devices in outlets.values() for device in outlet_devices]
        actions = [_fence_action(device, units[device.get("name")]) for device in sorted(devices, key=lambda device: device.line)]
        off_count = actions.count("off")
        all_off = off_count >= len({name for name, _ in outlets}) and actions[:off_count] == ["off"] * off_count
        if len(outlets) > 1 and not all_off:
            yield diagnostic_at(*(source.at(device.line) for device in devices),
                     message=f"the outlets {', '.join(' '.join(outlet) for outlet in outlets)} of a node are switched one after the other: one supply is always on, so the node keeps running although it counts as fenced")


def _fence_action(device: Element, unit: Element) -> str:
    actions = (element.get(attribute) for element in (device, unit) for attribute in ("action", "option"))
    return next(filter(None, actions), "reboot").lower()


@rule("cman-clean-start", "fenced(8): clean_start is for who is certain that all nodes are down", SHOWN_BY_PARTITION)
def cman_clean_start(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """clean_start is on, so nodes that were never seen at startup are not fenced."""
    source, root = config.cluster_conf or (None, None)
    for element in root.walk() if root else ():
        if element.tag == "fence_daemon" and element.get("clean_start") == "1":
            yield diagnostic_at(source.at(element.line), message="clean_start is on: a node that is not seen at startup is not fenced, and its services are started although they may still run there")


@rule("cman-unknown-domain", "Red Hat, Cluster Administration (RHEL 6), failover domains", SHOWN_BY_NOTHING)
def cman_unknown_domain(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service names an unknown failover domain, or a failover domain names an unknown node."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    domains = {element.get("name"): element for element in root.walk() if element.tag == "failoverdomain"}
    for element in root.walk():
        if element.tag in ("service", "vm") and element.get("domain") and element.get("domain") not in domains:
            yield diagnostic_at(source.at(element.line), message=f"{element.get('name')}: there is no failover domain {element.get('domain')} (defined: {', '.join(domains) or 'none'}): the service prefers no node and may run on any")
    known = {element.get("name") for element in root.walk() if element.tag == "clusternode"}
    for element in domains.values() if known else ():
        # cman-one-node checks restricted domains
        for node in element.all("failoverdomainnode") if element.get("restricted") != "1" else ():
            if node.get("name") not in known:
                yield diagnostic_at(source.at(node.line), message=f"{element.get('name')}: there is no node {node.get('name')} (nodes: {', '.join(sorted(known))}): the preference has no effect")


@rule("cman-one-node", "Red Hat, Cluster Administration (RHEL 6), failover domains: restricted", SHOWN_BY_POWER_LOSS)
def cman_one_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A restricted failover domain allows a service on only one node.

    The rule accepts a layout in which each node has its own service of the same kind.
    """
    source, root = config.cluster_conf or (None, None)
    if root is None or len(config.members) < 2:
        return
    eligible_nodes = {element.get("name"): {node.get("name") for node in element.all("failoverdomainnode")} & set(config.members)
           for element in root.walk() if element.tag == "failoverdomain" and element.get("restricted") == "1"}
    pinned = [service for service in root.walk() if service.tag in ("service", "vm") and len(eligible_nodes.get(service.get("domain"), "??")) < 2]
    kinds = {id(service): sorted(resource.tag for resource in service.walk()) for service in pinned}
    for service in pinned:
        nodes = eligible_nodes[service.get("domain")]
        if not any(kinds[id(service)] == kinds[id(other)] and eligible_nodes[other.get("domain")] != nodes for other in pinned):
            unknown_nodes = [node for domain in root.walk() if domain.get("name") == service.get("domain")
                       for node in domain.all("failoverdomainnode") if node.get("name") not in config.members]
            domain = [block for block in root.walk() if block.tag == "failoverdomain" and block.get("name") == service.get(
                "domain")]
            yield diagnostic_at(*(source.at(node.line) for node in (*unknown_nodes, service, *domain)),
                     message=f"{service.get('name')} may run only on {' '.join(nodes) or 'no node'}, because the domain {service.get('domain')} is restricted: the service cannot fail over")
