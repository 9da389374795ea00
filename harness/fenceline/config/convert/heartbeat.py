"""ha.cf, haresources and authkeys as a topology; see ha.cf(5)."""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.formats.cib.values import FALSE, TRUE
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.fencedevices import PRETENDERS, but_safe
from fenceline.config.convert.hacf import MEDIA, SILENT, Line, directives_of, runs_pacemaker
from fenceline.config.convert.file_kinds import FileKind, Files, register_file_kind
from fenceline.config.formats.names import identifier, is_address
from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError
from fenceline.model.addressing import CLIENT_NAME
from fenceline.model.units import format_duration

_QUICKEST = 0.05  # the shortest keepalive that a topology takes (s)
TIMES = ("keepalive", "warntime", "deadtime", "initdead", "deadping")
_READ = frozenset({*TIMES, "node", "udpport", "ucast", "mcast", "bcast", "serial", "ping", "ping_group", "respawn",
                   "auto_failback", "nice_failback", "stonith", "stonith_host", "crm"})
_MOST_LINKS = 8
#: An address of haresources with the card that it is on: IPaddr::192.168.50.200/24/eth0:1
_ON_CARD = re.compile(r"(?:^|::)([\d.]+)/(?:\d+/)?([A-Za-z][\w.]*)")


def import_heartbeat(draft: Draft, ha_cf: Source, haresources: Source, authkeys: Source | None = None) -> Draft:
    """Fills ``draft`` with what the files describe.

    Raises:
        FencelineError: there are no nodes or no services in them, or an argument is none.
    """
    settings = directives_of(ha_cf)
    for line in settings.get("node", ()):
        for node in line.text.split():
            draft.node(node, line.place)
    lines = _resource_lines(haresources)
    if not draft.cluster_nodes:
        raise FencelineError(f"{ha_cf.name} names no node: there must be `node` directives (autojoin can't be "
                             "imported)")
    if len(draft.cluster_nodes) != 2:
        raise FencelineError(f"{settings['node'][0].place}: haresources are for two nodes, and there are "
                             f"{len(draft.cluster_nodes)}: {', '.join(draft.cluster_nodes)}")
    if not lines:
        raise FencelineError(f"{haresources.name} names no service")
    links = _links(draft, settings, lines)
    draft.raw["stack"] = _stack(draft, ha_cf, settings)
    _authkeys(draft, authkeys)
    _fencing(draft, settings)
    failback = _fails_back(settings)
    for place, home, words in lines:
        if draft.known_node(home) is None:
            draft.note(place, f"{home} is no node of {ha_cf.name}: its line is left out")
            continue
        name = "service" if len(lines) == 1 else f"service-{len(draft.raw['services']) + 1}"
        group: list[dict[str, Any]] = []
        mirrors: list[str] = []
        groups: set[str] = set()
        for word in words:
            script, *arguments = word.split("::")
            groups |= set(arguments[:1]) if script == "LVM" else set()
            if script == "Filesystem" and mirrors and arguments and arguments[0] not in draft.drbd_devices and (
                    arguments[0].startswith("/dev/drbd") or groups & set(arguments[0].split("/"))):
                # no drbd.conf says so: one that was promoted before, or a volume on it
                if len(mirrors) > 1:
                    draft.note(place, f"nothing says which DRBD resource {arguments[0]} is, of {', '.join(mirrors)}: "
                                      "taken in their order (give drbd.conf along)")
                draft.drbd_devices[arguments[0]] = mirrors[0]
            mounted = draft.drbd_devices.get(arguments[0]) if script == "Filesystem" and arguments else None
            mirrors = [one for one in mirrors if one != mounted]
            part = _part(draft, word, place, group)
            mirrors += [draft.drbd_devices[word]] if word in draft.drbd_devices else []
            if part:
                group.append(part)
        first = draft.known_node(home)
        order = [first, *(node for node in draft.cluster_nodes if node != first)]
        draft.service(name, place, group, {"nodes": order, "failback": failback})
    if not draft.raw["services"]:
        raise draft.error_with_notes(f"{haresources.name}: nothing of its services can be expressed")
    return draft.finish(links)


def _fails_back(settings: dict[str, list[Line]]) -> bool:
    """``legacy`` is as good as on."""
    return _is_legacy(settings) or any(line.text.lower() in TRUE for line in settings.get("auto_failback", ())[-1:])


def _is_legacy(settings: dict[str, list[Line]]) -> bool:
    """Whether auto_failback is ``legacy``, its default; nice_failback, its forerunner, switched it off."""
    if "auto_failback" in settings:
        return settings["auto_failback"][-1].text.lower() == "legacy"
    return not any(line.text.lower() in TRUE for line in settings.get("nice_failback", ())[-1:])


def _resource_lines(source: Source) -> list[tuple[str, str, list[str]]]:
    """[(place, preferred node, resources)], continued lines joined."""
    found, words, begun = [], [], 0
    for number, line in enumerate([*source.text.splitlines(), ""], 1):
        text = line.partition("#")[0].rstrip()
        if not words:
            begun = number
        words += text.rstrip("\\").split()
        if words and not text.endswith("\\"):
            found.append((source.at(begun), words[0], words[1:]))
            words = []
    return found


def _links(draft: Draft, settings: dict[str, list[Line]], lines: list[tuple[str, str, list[str]]]) -> int:
    """The number of networks that carry heartbeats: a device each, whatever the medium on it."""
    devices: dict[str, str] = {}
    for word in MEDIA:
        for line in settings.get(word, ()):
            words = line.text.split()
            # bcast takes several devices; of ucast each node has its line, and reads its own too
            for device in words if word == "bcast" else words[:1]:
                devices.setdefault(device, line.place)
            if word == "ucast" and is_address(words[-1]):
                draft.link_addresses[words[-1]] = line.place
    # an address on the card of a link is in its network
    draft.link_addresses |= {match[1]: devices[match[2]] for _, _, resources in lines for one in resources
                    if (match := _ON_CARD.search(one)) and match[2] in devices}
    if len(devices) > _MOST_LINKS:
        draft.note(list(devices.values())[_MOST_LINKS], f"{len(devices)} links: {_MOST_LINKS} of them are here")
    return max(1, min(len(devices), _MOST_LINKS))


def _stack(draft: Draft, source: Source, settings: dict[str, list[Line]]) -> dict[str, Any]:
    stack: dict[str, Any] = {"kind": "heartbeat"}
    for key in TIMES:
        if key in settings:
            stack[key] = format_duration(draft.parse_seconds(settings[key][-1].text, settings[key][-1].place))
    _missing_times(draft, source, stack)
    if draft.parse_seconds(stack["keepalive"], source.name) < _QUICKEST:
        draft.note(settings["keepalive"][-1].place, f"keepalive {settings['keepalive'][-1].text}: "
                                                    f"{format_duration(_QUICKEST)} is the quickest here")
        stack["keepalive"] = format_duration(_QUICKEST)
    if "udpport" in settings:
        stack["udpport"] = draft.parse_number(settings["udpport"][-1].text, settings["udpport"][-1].place)
    media = [word for word in settings if word in MEDIA]
    if media:
        stack["media"] = media[0]
        if media[0] == "mcast":
            words = settings["mcast"][0].text.split()
            if len(words) < 2:
                raise FencelineError(f"{settings['mcast'][0].place}: mcast has no group: mcast DEVICE GROUP PORT TTL "
                                     "LOOP")
            if not is_address(words[1]):
                raise FencelineError(f"{settings['mcast'][0].place}: mcast: {words[1]} is no address of a group")
            stack["mcast_group"] = words[1]
            if len(words) > 2:
                stack["udpport"] = draft.parse_number(words[2], settings["mcast"][0].place)
    for word in media[1:]:
        for line in settings[word]:
            draft.note(line.place, f"{word} {line.text}: heartbeats travel by {media[0]} there, as on the first link")
    for line in settings.get("serial", ()):
        draft.note(line.place, f"serial {line.text}: there are no serial lines between the machines")
    _pings(draft, settings, stack)
    for line in settings.get("respawn", ()):
        is_ipfail = any(word.endswith("/ipfail") for word in line.text.split()[1:2])
        if is_ipfail and not {"ping", "ping_group"} & stack.keys():
            draft.note(line.place, "ipfail: left out: without a ping node it does nothing")
        elif is_ipfail and _is_legacy(settings):
            draft.note(line.place, "ipfail: left out: it ends at once where auto_failback is legacy, as it is where "
                                   "nothing is said")
        elif is_ipfail:
            stack["ipfail"] = True
        else:
            draft.note(line.place, f"respawn {line.text}: left out")
    for line in settings.get("crm", ()):
        if line.text.lower() not in FALSE:
            draft.note(line.place, f"crm {line.text}: with a resource manager heartbeat has no haresources; imported "
                                   "without")
    for line in settings.get("autojoin", ()):
        if line.text.lower() != "none":
            draft.note(line.place, f"autojoin {line.text}: others may join there: here the nodes are those that are "
                                   "listed")
    if not media and "serial" not in settings:
        draft.note(source.name, "it names no link (bcast, ucast, mcast), and heartbeat does not start so: here it has "
                                "one")
    for word, lines in settings.items():
        if word not in _READ and word not in SILENT:
            for line in lines:
                draft.note(line.place, f"{word} {line.text}".rstrip() + ": not expressed")
    return stack


def _pings(draft: Draft, settings: dict[str, list[Line]], stack: dict[str, Any]) -> None:
    for line in settings.get("ping", ()):
        stack["ping"] = [CLIENT_NAME]
        draft.note(line.place, f"ping {line.text}: in its place Fenceline's own address among the clients is pinged")
    for line in settings.get("ping_group", ()):
        group, _, addresses = line.text.partition(" ")
        stack.setdefault("ping_group", {})[identifier(group, "group")] = [CLIENT_NAME]
        draft.note(line.place, f"ping_group {group} ({addresses}): Fenceline's own address among the clients is "
                               "pinged in their place")


def _missing_times(draft: Draft, source: Source, stack: dict[str, Any]) -> None:
    """ha.cf may leave times out; heartbeat takes these then (its config.c)."""
    seconds = {key: draft.parse_seconds(stack[key], source.name) for key in TIMES if key in stack}
    seconds.setdefault("keepalive", 1.0)
    deadtime = seconds.setdefault("deadtime", 30.0)
    seconds.setdefault("warntime", deadtime / 2)
    # as long as deadtime above 10 s; a topology wants it longer
    seconds.setdefault("initdead", deadtime + 1 if deadtime > 10 else max(12.0, 2 * deadtime))
    for key, value in seconds.items():
        if key not in stack:
            stack[key] = format_duration(value)
            draft.note(source.name, f"{key} is not there: {stack[key]}, as heartbeat takes it")


def _authkeys(draft: Draft, source: Source | None) -> None:
    """The method that ``auth N`` chooses; the secret is a new one for every cluster."""
    if source is None:
        return
    lines = directives_of(source)
    if "auth" not in lines:
        draft.note(source.name, "no line says which key is used (auth 1), and heartbeat does not start: sha1 in its "
                                "place")
        return
    chosen = lines["auth"][-1].text
    if chosen not in lines:
        draft.note(lines["auth"][-1].place, f"auth {chosen}: there is no such key, and heartbeat does not start "
                                            "with it: sha1 in its place")
        return
    method = lines[chosen][-1]
    word = (method.text.split() or [""])[0]
    if word not in ("crc", "md5", "sha1"):
        raise FencelineError(f"{method.place}: auth {chosen} chooses {word or 'nothing'}: it must be crc, md5 or sha1")
    draft.raw["stack"]["auth"] = word


def _fencing(draft: Draft, settings: dict[str, list[Line]]) -> None:
    devices = [("stonith_host", 1, line) for line in settings.get("stonith_host", ())]
    devices += [("stonith", 0, line) for line in settings.get("stonith", ())]
    from_hosts = [line for _, place_of_type, line in devices if place_of_type]
    hosts = {draft.known_node(line.text.partition(" ")[0]) for line in from_hosts}
    if len(hosts) == 1 and hosts != {None} and len(devices) == len(from_hosts):
        draft.note(from_hosts[0].place, f"only {hosts.pop()} can fence: here both nodes can")
    kinds = [[*line.text.split(), "nothing", "nothing"][place_of_type] for _, place_of_type, line in devices]
    for (directive, _, line), kind in zip(devices, kinds, strict=True):
        if set(kinds) <= set(PRETENDERS):
            draft.note(line.place, f"{directive}: {kind} says that a node is off, and switches nothing: nobody is "
                                   "fenced, here neither")
            continue
        draft.raw["fencing"] = {"method": "ipmi"}
        if "ipmi" not in kind:
            draft.note(line.place, f"{directive}: STONITH by {kind}: in its place a virtual BMC and external/ipmi"
                                   + but_safe(kind))


def _part(draft: Draft, word: str, place: str, group: list[dict[str, Any]]) -> dict[str, Any] | None:
    """One resource of haresources, or None with a note."""
    script, *arguments = word.split("::")
    if script == "drbddisk" and arguments:
        draft.drbd_resource(arguments[0], place)
        return None  # promoted where its file system is mounted
    if script == "drbddisk":
        draft.note(place, "drbddisk without a name promotes every DRBD resource: here each where its file system is "
                          "mounted")
        return None
    if re.fullmatch(r"\d+\.\d+\.\d+\.\d+(/.*)?", script):
        script, arguments = "IPaddr", [script]
    if script == "IPv6addr":  # its address has the separator in it
        return draft.vip(word.partition("::")[2], place, group)
    if script in ("IPaddr", "IPaddr2") and arguments:
        return draft.vip(arguments[0], place, group)
    if script == "Filesystem" and len(arguments) >= 2:
        return draft.filesystem(arguments[0], arguments[1], arguments[2] if len(arguments) > 2 else "",
                                arguments[3] if len(arguments) > 3 else "", place, group)
    if script == "OCF" and arguments:
        script = arguments[0]
    elif script in ("Filesystem", "LVM", "MailTo", "portblock"):
        draft.note(place, f"{word}: not expressed")
        return None
    part = draft.daemon(script, place, group)
    if part and (told := arguments[1:] if word.startswith("OCF::") else arguments):
        draft.note(place, f"{word}: its arguments are not expressed: {' '.join(told)}")
    return part


def _read(draft: Draft, files: Files) -> None:
    import_heartbeat(draft, files["ha.cf"][0], files["haresources"][0], next(iter(files.get("authkeys", ())), None))


_TOGETHER = "ha.cf and haresources"
register_file_kind(FileKind(
    name="ha.cf", order=10, read=_read, needs=frozenset({"haresources"}),
    required_files=lambda source: "a CIB (cibadmin --query) and ha.cf" if runs_pacemaker(source) else _TOGETHER,
    companions=frozenset({"haresources", "authkeys", "drbd.conf"}),
    pattern=re.compile(r"^\s*(node|keepalive|deadtime|warntime|initdead|deadping|udpport|ucast|mcast|bcast|auto_failback|"
                     r"ping|ping_group|respawn|stonith|stonith_host|use_logd|logfacility|debugfile|logfile|"
                     r"crm(?=[ \t]+(?:on|off|yes|no|y|n|true|false|0|1|respawn|manual)\b)|"
                     r"baud|serial|autojoin|watchdog)(?![\w.-])", re.MULTILINE)))
register_file_kind(FileKind(
    name="haresources", order=20, required_files=_TOGETHER, precedence=-1,  # the words of others look like it
    pattern=re.compile(r"^\s*(?:\$\(?)?[A-Za-z0-9][\w.)-]*[ \t].*(::|\d+\.\d+\.\d+\.\d+)", re.MULTILINE)))
register_file_kind(FileKind(
    name="authkeys", order=30, required_files=_TOGETHER,
    pattern=re.compile(r"^\s*auth[ \t]+\d+[ \t]*(#.*)?$", re.MULTILINE)))
