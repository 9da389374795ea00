"""Heartbeat with haresources, and cman."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_COLD_START, SHOWN_BY_LINK_LOSS, SHOWN_BY_POWER_LOSS, SHOWN_BY_NOTHING, SHOWN_BY_PARTITION, RULES, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.line_files import LineFile
from fenceline.config.convert.cibvalues import seconds
from fenceline.config.convert.fencedevices import TOYS
from fenceline.config.convert.heartbeat import TIMES
from fenceline.config.convert.xmltree import Element
from fenceline.config.lint.devices import is_pdu
from fenceline.config.lint.haresources import misspelt

_STILL = "the active node stands still for a moment, or is overloaded"
#: What each node's ha.cf may have of its own.
_EACH_ITS_OWN = ("ucast", "bcast", "mcast", "serial", "stonith", "stonith_host")
_FOR_EVER = 600.0  # s: who says so means milliseconds


def _time(settings: LineFile, word: str) -> tuple[float, str] | None:
    """(s, place) of a time of ha.cf."""
    told = settings.all(word)
    value = seconds(told[-1][1][0]) if told and told[-1][1] else None
    return (value, settings.at(told[-1][0])) if value is not None else None


@rule("haresources-differ", "heartbeat's documentation: haresources is the same on all nodes", SHOWN_BY_NOTHING)
def differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """One node would start what the other does not know."""
    for files, word in ((config.haresources, "haresources"), (config.ha_cf, "ha.cf"),
                        (config.authkeys, "authkeys")):
        for other in files[1:]:
            first = files[0]
            # lines may stand in any order, the words of one not
            mine, theirs = (sorted(_meant(words) for _, words in one.lines) for one in (first, other))
            # addresses and devices of its own media are each node's own
            if word == "ha.cf":
                mine, theirs = ([words for words in told if words[0] not in _EACH_ITS_OWN] for told in (mine, theirs))
            if mine != theirs:
                one, two = _difference(first, other)
                missing = sorted({word for words in mine for word in words} ^ {word for words in theirs
                                                                               for word in words})
                # keys are nobody's business
                what = "" if word == "authkeys" else f": {', '.join(missing)}" if missing else " in their order"
                yield diagnostic_at(two, one, message=f"{other.source.name} and {first.source.name} differ{what}: after a takeover "
                                        "the nodes do not run the same")


def _meant(words: tuple[str, ...]) -> tuple[str, ...]:
    """``words`` with what may be said in two ways said in one: times, and an address without its script."""
    if words[0].lower() in TIMES and len(words) > 1 and (time := seconds(words[1])) is not None:
        return words[0].lower(), f"{time:g}"
    return tuple(re.sub(r"^(?=\d+\.\d+\.\d+\.\d+(/|$))", "IPaddr::", word) if index else word
                 for index, word in enumerate(words))


def _difference(first: LineFile, other: LineFile) -> tuple[str, str]:
    """Where the two differ: the physical lines that the other has not, and is not to have otherwise."""
    mine, theirs = ([(number, text.split()) for number, line in enumerate(one.source.text.splitlines(), 1)
                     if (text := line.partition("#")[0].strip()) and text.split()[0] not in _EACH_ITS_OWN]
                    for one in (first, other))
    found = []
    for here, there in ((mine, theirs), (theirs, mine)):
        said = [words for _, words in there]
        found.append(next((number for number, words in here if words not in said), 0))
    if not any(found):  # the same lines in another order
        found = [next((one[0] for one, two in zip(here, there, strict=False) if one[1] != two[1]), 1)
                 for here, there in ((mine, theirs), (theirs, mine))]
    lines = [line or (told[-1][0] if told else 1) for line, told in zip(found, (mine, theirs), strict=True)]
    return first.at(lines[0]), other.at(lines[1])


@rule("deadtime", "ha.cf(5): warntime is less than deadtime", _STILL)
def deadtime(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Nobody is warned before the peer is shot."""
    places, text = [], ""
    for one in config.ha_cf:
        dead, warn, beat = (_time(one, word) for word in ("deadtime", "warntime", "keepalive"))
        if dead and warn and dead[0] <= warn[0]:
            places += [dead[1], warn[1]]
            text = f"deadtime {dead[0]:g} s is not longer than warntime {warn[0]:g} s: no late heartbeat is ever told"
        if dead and beat and dead[0] < 3 * beat[0] and "three beats" not in text:
            places += [dead[1], beat[1]]
            text += f"{'; ' if text else ''}deadtime is less than three beats of {beat[0]:g} s"
        elif text and dead and beat:
            text += f" before the peer is shot, after {dead[0] / beat[0]:g} beats of {beat[0]:g} s"
            break
        if dead and dead[0] >= _FOR_EVER and not text:
            places, text = [dead[1]], (f"deadtime is {dead[0]:g} s: a number without a unit is seconds: a lost node is "
                                       "missed after so long")
            break
    if places:
        # the same lines of each node's file
        times = {word: [told[1] for one in config.ha_cf if (told := _time(one, word))]
                 for word in ("deadtime", "warntime", "keepalive")}
        yield diagnostic_at(*places, *(place for same in times.values() if not set(places).isdisjoint(same) for place in same),
                 message=text)


@rule("deadping", "heartbeat's source, config.c: deadping is more than two keepalives", SHOWN_BY_POWER_LOSS)
def deadping(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """With so little time for a ping node heartbeat refuses its file."""
    told = [(ping, beat) for one in config.ha_cf if (ping := _time(one, "deadping")) and (
        beat := _time(one, "keepalive")) and ping[0] <= 2 * beat[0]]
    if told:
        yield diagnostic_at(*(place for pair in told for _, place in pair),
                 message=f"deadping {told[0][0][0]:g} s is not more than two beats of {told[0][1][0]:g} s: heartbeat does "
                      "not start")


@rule("deadtime-short", "ha.cf(5), deadtime: it is found by a warntime under load", _STILL)
def deadtime_short(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that is busy for a moment is taken for dead."""
    told = [dead for one in config.ha_cf if (dead := _time(one, "deadtime")) and dead[0] < 1]
    if told:
        yield diagnostic_at(*(place for _, place in told), message=f"deadtime {told[0][0]:g} s: a node that is busy for as long is "
                                                     "taken for dead, and both run the services")


@rule("initdead", "ha.cf(5): initdead is at least twice deadtime", SHOWN_BY_COLD_START)
def initdead(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """At a start the peer has less time than later."""
    told = [(first, dead) for one in config.ha_cf if (first := _time(one, "initdead"))
            and (dead := _time(one, "deadtime")) and first[0] < 2 * dead[0]]
    if told and told[0][0][0] >= told[0][1][0]:
        first, dead = told[0]
        yield diagnostic_at(first[1], dead[1], is_note=True, message=f"initdead {first[0]:g} s is less than twice deadtime "
                 f"{dead[0]:g} s: networks and the other node take their time when all start")
    elif told:
        first, dead = told[0]
        yield diagnostic_at(*(place for pair in told for _, place in pair),
                 message=f"initdead {first[0]:g} s is shorter than deadtime {dead[0]:g} s: at a start the peer is taken "
                      "for dead before it had its time")


@rule("heartbeat-not-fenced", "ha.cf(5): stonith, stonith_host", SHOWN_BY_PARTITION)
def not_fenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two nodes that can't make each other safe."""
    shared = [words for one in config.haresources for _, words in one.lines
              if any(word.startswith(("Filesystem::", "drbddisk::", "LVM::")) for word in words)]
    for one in config.ha_cf[:1]:
        if not one.all("stonith") and not one.all("stonith_host"):
            mirrored = any(word.startswith("drbddisk::") for words in shared for word in words)
            what = ", and write each into its own half" if mirrored else ", and mount the same disk" if shared else ""
            yield diagnostic_at(one.source.at(1), message=f"no stonith: in a split both nodes run the services{what}")
    lines = [one.at(line) for one in config.ha_cf for line, _ in one.all("stonith_host")]
    shot = {name: _fenced_by(config, name) for name in config.members}
    # a name that one file has alone is told
    known = set.intersection(*({name for _, words in one.all("node") for name in words} for one in config.ha_cf)) \
        if config.ha_cf else set()
    left = [name for name in shot if lines and name in known - misspelt(config).keys() and not any(
        told is None or name.split(".")[0] in told for other, told in shot.items() if other != name)]
    # who is no node fences nobody, and is told
    if left and next(RULES["node-misspelt"](config, _budget), None) is None:
        yield diagnostic_at(*lines, message=f"nobody else fences {' and '.join(sorted(left))}: when it is lost, its services are "
                              "started while they may run there")


def _fenced_by(config: SourceConfig, name: str) -> set[str] | None:
    """Whom the node ``name`` can fence; None for everybody, or where nobody knows. Only external plugins have who is
    fenced as their first word; each node may have lines of its own."""
    own = next((one for one in config.ha_cf if one.node == name), None)
    told = [words for one in ([own] if own else config.ha_cf) for _, words in one.all("stonith_host")
            if words and words[0].lower() in (name.lower(), "*")]
    if any(one.all("stonith") for one in config.ha_cf) or (not told and own is None) or any(
            len(words) < 3 or not words[1].startswith("external/") for words in told):
        return None
    found = {name.split(".")[0] for words in told for name in words[2].split(",")}
    # of others than IPMI the first word may be a list, or another thing
    is_sure = all(words[1] == "external/ipmi" for words in told)
    return found if is_sure or found & {one.split(".")[0] for one in config.members} else None


@rule("heartbeat-deaf", "ha.cf(5): ucast names the other node's address", SHOWN_BY_LINK_LOSS)
def deaf(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Heartbeats that are sent to one node by both."""
    for one in config.ha_cf:
        if not any(one.all(word) for word in ("ucast", "bcast", "mcast", "udp", "serial", "ucast6", "mcast6")):
            yield diagnostic_at(one.at(one.lines[0][0]), message="no ucast, bcast or mcast: nothing carries heartbeats, and "
                                                   "heartbeat does not start")
    told: dict[str, list[tuple[str, set[str]]]] = {}
    for one in config.ha_cf if len(config.ha_cf) == len(config.members) > 1 else ():
        lines = [(line, words) for line, words in one.all("ucast") if len(words) > 1]
        for device in sorted({words[0] for _, words in lines}):
            told.setdefault(device, []).append((
                next(one.at(line) for line, words in lines if words[0] == device),
                {words[1] for _, words in lines if words[0] == device}))
    for device, ends in told.items():
        if len(ends) == len(config.ha_cf) and all(one == ends[0][1] and len(one) == 1 for _, one in ends):
            yield diagnostic_at(*(place for place, _ in ends),
                     message=f"ucast {device}: both nodes send to {next(iter(ends[0][1]))}, which is one of them: the "
                          "other hears nothing on this link")


@rule("heartbeat-other-group", "ha.cf(5), mcast: group and port are the same on all nodes", SHOWN_BY_LINK_LOSS)
def other_group(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Heartbeats that are sent to a group in which the other node is not."""
    told = [(one.at(line), words[1:3]) for one in config.ha_cf for line, words in one.all("mcast")]
    alone = [(place, group) for place, group in told if sum(other == group for _, other in told) == 1]
    if len(config.ha_cf) > 1 and len(alone) == 2:
        yield diagnostic_at(*(place for place, _ in reversed(alone)),
                 message=f"mcast {' '.join(alone[1][1])} here and {' '.join(alone[0][1])} there: the nodes do not hear "
                      "each other on this link")


@rule("heartbeat-toy", "the plugin's own description: for tests only", "no scenario: here it is external/ipmi")
def toys(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """STONITH that switches nothing, or asks a person."""
    for one in config.ha_cf:
        for word, place in (("stonith_host", 1), ("stonith", 0)):
            for line, words in one.all(word):
                if words[place:place + 1] and words[place] in TOYS:
                    yield diagnostic_at(one.at(line), message=f"{word}: {words[place]} makes no node safe: it is for trying out")


@rule("heartbeat-auth", "authkeys(5): crc is no authentication", SHOWN_BY_LINK_LOSS)
def authentication(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Anybody may speak for a node."""
    for one in config.authkeys:
        for line, words in one.lines:
            if len(words) == 2 and words[1] in ("md5", "sha1") and words[0].isdigit():
                yield diagnostic_at(one.at(line), message=f"{words[1]} without a key: heartbeat does not start")
            if len(words) > 1 and words[1] == "crc":
                yield diagnostic_at(one.at(line), message="crc: whoever is on the network may speak for a node", is_note=True)


@rule("cman-not-fenced", "Red Hat, Cluster Administration (RHEL 6), Fencing: a fence method for each node", SHOWN_BY_PARTITION)
def cman_not_fenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node of cman's that nobody can fence: fenced waits for ever, or an administrator lies to it."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    agents = {one.get("name"): one.get("agent") for one in root.walk() if one.tag == "fencedevice"}
    missing = [one for one in root.walk() if one.tag == "clusternode" and not any(
        agents.get(device.get("name"), "") not in ("", "fence_manual") for device in one.walk()
        if device.tag == "device")]
    if missing:
        named = {device.get("name") for one in missing for device in one.walk() if device.tag == "device"}
        manual = [one for one in root.walk() if one.get("agent") == "fence_manual" and one.get("name") in named]
        yield diagnostic_at(*(source.at(one.line) for one in (*missing, *manual)),
                 message=f"{' and '.join(one.get('name') for one in missing)}: "
                 "no device fences it: when it is lost, its services are taken over by nobody")


@rule("cman-no-delay", "Red Hat, Cluster Administration (RHEL 6), two-node clusters: delay of a fence device", SHOWN_BY_PARTITION)
def cman_no_delay(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two nodes of cman, and nobody who waits: they shoot each other."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    members = [one for one in root.walk() if one.tag == "clusternode"]
    toys_ = {one.get("name") for one in root.walk() if one.get("agent") == "fence_manual"}
    devices = [one for one in root.walk() if one.tag in ("device", "fencedevice") and one.get("name") not in toys_]
    if len(members) == 2 and any(one.get("two_node") == "1" for one in root.all("cman")) and not any(
            one.tag == "quorumd" for one in root.walk()) and any(one.tag == "device" for one in devices):
        shared = {one.get("name"): one.get("delay") for one in devices if one.tag == "fencedevice"}
        # the first device of each node: what fails there is tried later anyhow
        first = [next((one for one in node.walk() if one.tag == "device" and one in devices), None) for node in members]
        waits = [seconds(one.get("delay") or shared.get(one.get("name"), "")) or 0 for one in first if one is not None]
        if not any((seconds(one.get("delay")) or 0) > 0 for one in root.walk()):
            yield diagnostic_at(*(source.at(one.line) for one in devices if one.tag == "device"),
                     message="neither node's device has a delay: when the two lose each other, both are shot")
        elif len(waits) == 2 and waits[0] == waits[1] > 0:
            yield diagnostic_at(*(source.at(one.line) for one in first if one is not None),
                     message=f"both nodes' devices wait {waits[0]:g} s: when the two lose each other, both are shot")


@rule("cman-supplies-apart", "Red Hat, Cluster Administration (RHEL 6), dual power supplies: all outlets off, then all "
      "on", SHOWN_BY_NOTHING)
def cman_supplies(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Outlets of one node that are switched in turn: it is never off, and fenced believes that it was."""
    source, root = config.cluster_conf or (None, None)
    agents = {one.get("name"): one for one in root.walk() if one.tag == "fencedevice"} if root else {}
    for method in (one for one in root.walk() if one.tag == "method") if root else ():
        outlets: dict[tuple[str, str], list[Element]] = {}
        for one in method.all("device"):
            if one.get("name") in agents and is_pdu(agents[one.get("name")].get("agent")):
                outlets.setdefault((one.get("name"), one.get("port") or one.get("plug")), []).append(one)
        devices = [one for told in outlets.values() for one in told]
        is_on = [_switches(one, agents[one.get("name")]) for one in sorted(devices, key=lambda one: one.line)]
        count = is_on.count("off")
        all_off = count >= len({name for name, _ in outlets}) and is_on[:count] == ["off"] * count
        if len(outlets) > 1 and not all_off:
            yield diagnostic_at(*(source.at(one.line) for one in devices),
                     message=f"the outlets {', '.join(' '.join(one) for one in outlets)} of a node are switched in turn: "
                          "the other supply goes on, and the node that is taken for dead runs")


def _switches(device: Element, unit: Element) -> str:
    told = (one.get(word) for one in (device, unit) for word in ("action", "option"))
    return next(filter(None, told), "reboot").lower()


@rule("cman-clean-start", "fenced(8): clean_start is for who is certain that all nodes are down", SHOWN_BY_PARTITION)
def cman_clean_start(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Nodes that were never seen are taken for dead."""
    source, root = config.cluster_conf or (None, None)
    for one in root.walk() if root else ():
        if one.tag == "fence_daemon" and one.get("clean_start") == "1":
            yield diagnostic_at(source.at(one.line), message="clean_start is on: at a start a node that nobody has seen is not "
                                               "fenced, and its services are started while they may run there")


@rule("cman-unknown-domain", "Red Hat, Cluster Administration (RHEL 6), failover domains", SHOWN_BY_NOTHING)
def cman_unknown_domain(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service whose failover domain is called otherwise."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    domains = {one.get("name"): one for one in root.walk() if one.tag == "failoverdomain"}
    for one in root.walk():
        if one.tag in ("service", "vm") and one.get("domain") and one.get("domain") not in domains:
            yield diagnostic_at(source.at(one.line), message=f"{one.get('name')}: there is no failover domain {one.get('domain')} "
                                               f"(but {', '.join(domains) or 'none'}): it prefers no node, and may run "
                                               "on any")
    known = {one.get("name") for one in root.walk() if one.tag == "clusternode"}
    for one in domains.values() if known else ():
        for node in one.all("failoverdomainnode") if one.get("restricted") != "1" else ():  # of the others another rule
            if node.get("name") not in known:
                yield diagnostic_at(source.at(node.line), message=f"{one.get('name')}: there is no node {node.get('name')} (but "
                                                    f"{', '.join(sorted(known))}): nothing prefers it")


@rule("cman-one-node", "Red Hat, Cluster Administration (RHEL 6), failover domains: restricted", SHOWN_BY_POWER_LOSS)
def cman_one_node(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service that only one node may run. Each node with one of its own kind is meant so."""
    source, root = config.cluster_conf or (None, None)
    if root is None or len(config.members) < 2:
        return
    fit = {one.get("name"): {node.get("name") for node in one.all("failoverdomainnode")} & set(config.members)
           for one in root.walk() if one.tag == "failoverdomain" and one.get("restricted") == "1"}
    alone = [one for one in root.walk() if one.tag in ("service", "vm") and len(fit.get(one.get("domain"), "??")) < 2]
    kinds = {id(one): sorted(part.tag for part in one.walk()) for one in alone}
    for one in alone:
        where = fit[one.get("domain")]
        if not any(kinds[id(one)] == kinds[id(other)] and fit[other.get("domain")] != where for other in alone):
            strange = [node for domain in root.walk() if domain.get("name") == one.get("domain")
                       for node in domain.all("failoverdomainnode") if node.get("name") not in config.members]
            domain = [block for block in root.walk() if block.tag == "failoverdomain" and block.get("name") == one.get(
                "domain")]
            yield diagnostic_at(*(source.at(node.line) for node in (*strange, one, *domain)),
                     message=f"{one.get('name')} may run on {' '.join(where) or 'no node'} only, as "
                                               f"the domain {one.get('domain')} is restricted: when that is lost, it "
                                               "runs nowhere")
