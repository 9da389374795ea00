"""Convert ha.cf, haresources and authkeys to a topology; see ha.cf(5).

In a note, "not expressed" means that the topology leaves the setting out.
"""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import FileKind, Files, register_file_kind
from fenceline.config.convert.pacemaker.fence_devices import stronger_fencing_remark
from fenceline.config.formats.cib.fencing import DUMMY_AGENTS
from fenceline.config.formats.ha_cf import IRRELEVANT_DIRECTIVES, MEDIA, TIMES, HaCfLine, parse_ha_cf, runs_pacemaker
from fenceline.config.formats.names import identifier, is_address
from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError
from fenceline.model import booleans
from fenceline.model.addressing import CLIENT_NAME
from fenceline.model.units import format_duration

_MIN_KEEPALIVE_S = 0.05  # the shortest keepalive that a topology accepts
_KNOWN_DIRECTIVES = frozenset(
    {
        *TIMES,
        "node",
        "udpport",
        "ucast",
        "mcast",
        "bcast",
        "serial",
        "ping",
        "ping_group",
        "respawn",
        "auto_failback",
        "nice_failback",
        "stonith",
        "stonith_host",
        "crm",
    }
)
_MAX_LINKS = 8
#: An address in haresources with its interface: IPaddr::192.168.50.200/24/eth0:1
_ADDRESS_WITH_INTERFACE = re.compile(r"(?:^|::)([\d.]+)/(?:\d+/)?([A-Za-z][\w.]*)")


def import_heartbeat(draft: Draft, ha_cf: Source, haresources: Source, authkeys: Source | None = None) -> Draft:
    """Convert the Heartbeat files into ``draft``.

    Raises:
        FencelineError: If they do not have two nodes and a service, or a value is invalid.
    """
    settings = parse_ha_cf(ha_cf)
    for line in settings.get("node", ()):
        for node in line.text.split():
            draft.node(node, line.location)
    lines = _resource_lines(haresources)
    if not draft.cluster_nodes:
        raise FencelineError(
            f"{ha_cf.name} names no node: there must be `node` directives (autojoin can't be imported)"
        )
    if len(draft.cluster_nodes) != 2:
        raise FencelineError(
            f"{settings['node'][0].location}: haresources are for two nodes, and there are "
            f"{len(draft.cluster_nodes)}: {', '.join(draft.cluster_nodes)}"
        )
    if not lines:
        raise FencelineError(f"{haresources.name} names no service")
    links = _count_links(draft, settings, lines)
    draft.raw["stack"] = _convert_stack(draft, ha_cf, settings)
    _import_authkeys(draft, authkeys)
    _import_fencing(draft, settings)
    failback = _fails_back(settings)
    for location, preferred_node, entries in lines:
        if draft.known_node(preferred_node) is None:
            draft.note(location, f"{preferred_node} is not a node of {ha_cf.name}: its line is left out")
            continue
        name = "service" if len(lines) == 1 else f"service-{len(draft.raw['services']) + 1}"
        group: list[dict[str, Any]] = []
        promoted: list[str] = []
        volume_groups: set[str] = set()
        for entry in entries:
            script, *arguments = entry.split("::")
            volume_groups |= set(arguments[:1]) if script == "LVM" else set()
            device = arguments[0] if script == "Filesystem" and arguments else None
            is_unknown_device = device is not None and device not in draft.drbd_devices
            if promoted and is_unknown_device and _may_be_on_drbd(arguments[0], volume_groups):
                # Without drbd.conf, assume that the device is on a DRBD resource promoted earlier in the line.
                if len(promoted) > 1:
                    draft.note(
                        location,
                        f"it is not known which DRBD resource {arguments[0]} is, of {', '.join(promoted)}: they are "
                        "matched in order (give drbd.conf as well)",
                    )
                draft.drbd_devices[arguments[0]] = promoted[0]
            mounted = draft.drbd_devices.get(device) if device is not None else None
            promoted = [drbd_name for drbd_name in promoted if drbd_name != mounted]
            resource = _convert_resource(draft, entry, location, group)
            promoted += [draft.drbd_devices[entry]] if entry in draft.drbd_devices else []
            if resource:
                group.append(resource)
        first = draft.known_node(preferred_node)
        order = [first, *(node for node in draft.cluster_nodes if node != first)]
        draft.service(name, location, group, {"nodes": order, "failback": failback})
    if not draft.raw["services"]:
        raise draft.error_with_notes(f"{haresources.name}: none of its services can be converted")
    return draft.finish(links)


def _may_be_on_drbd(device: str, volume_groups: set[str]) -> bool:
    """Return whether ``device`` is a DRBD device, or a logical volume in one of ``volume_groups``."""
    return device.startswith("/dev/drbd") or bool(volume_groups & set(device.split("/")))


def _fails_back(settings: dict[str, list[HaCfLine]]) -> bool:
    """Return whether resources fail back. ``auto_failback legacy`` counts as on."""
    return _is_legacy(settings) or any(
        booleans.HEARTBEAT.is_true(line.text) for line in settings.get("auto_failback", ())[-1:]
    )


def _is_legacy(settings: dict[str, list[HaCfLine]]) -> bool:
    """Return whether ``auto_failback`` is ``legacy``. That is the default, unless the older ``nice_failback`` is on."""
    if "auto_failback" in settings:
        return settings["auto_failback"][-1].text.lower() == "legacy"
    return not any(booleans.HEARTBEAT.is_true(line.text) for line in settings.get("nice_failback", ())[-1:])


def _resource_lines(source: Source) -> list[tuple[str, str, list[str]]]:
    """Return (location, preferred node, resources) for each line of haresources, joining continuations."""
    lines = []
    words: list[str] = []
    start_line = 0
    for number, line in enumerate([*source.text.splitlines(), ""], 1):
        text = line.partition("#")[0].rstrip()
        if not words:
            start_line = number
        words += text.rstrip("\\").split()
        if words and not text.endswith("\\"):
            lines.append((source.at(start_line), words[0], words[1:]))
            words = []
    return lines


def _count_links(draft: Draft, settings: dict[str, list[HaCfLine]], lines: list[tuple[str, str, list[str]]]) -> int:
    """Return the number of heartbeat networks: one for each interface, whatever its medium.

    Also record the addresses that are in those networks, in ``draft.link_addresses``.
    """
    devices: dict[str, str] = {}
    for medium in MEDIA:
        for line in settings.get(medium, ()):
            words = line.text.split()
            # bcast takes several interfaces. ucast has a line for each node, all in one shared file.
            for device in words if medium == "bcast" else words[:1]:
                devices.setdefault(device, line.location)
            if medium == "ucast" and words and is_address(words[-1]):
                draft.link_addresses[words[-1]] = line.location
    # An address on the interface of a link is in that link's network.
    draft.link_addresses |= {
        match[1]: devices[match[2]]
        for _, _, resources in lines
        for resource in resources
        if (match := _ADDRESS_WITH_INTERFACE.search(resource)) and match[2] in devices
    }
    if len(devices) > _MAX_LINKS:
        draft.note(list(devices.values())[_MAX_LINKS], f"{len(devices)} links: only {_MAX_LINKS} are kept")
    return max(1, min(len(devices), _MAX_LINKS))


def _convert_stack(draft: Draft, source: Source, settings: dict[str, list[HaCfLine]]) -> dict[str, Any]:
    stack: dict[str, Any] = {"kind": "heartbeat"}
    for key in TIMES:
        if key in settings:
            stack[key] = format_duration(draft.parse_seconds(settings[key][-1].text, settings[key][-1].location))
    _fill_default_times(draft, source, stack)
    if draft.parse_seconds(stack["keepalive"], source.name) < _MIN_KEEPALIVE_S:
        draft.note(
            settings["keepalive"][-1].location,
            f"keepalive {settings['keepalive'][-1].text}: the minimum in a topology is "
            f"{format_duration(_MIN_KEEPALIVE_S)}",
        )
        stack["keepalive"] = format_duration(_MIN_KEEPALIVE_S)
    if "udpport" in settings:
        stack["udpport"] = draft.parse_number(settings["udpport"][-1].text, settings["udpport"][-1].location)
    media = _import_media(draft, settings, stack)
    _import_pings(draft, settings, stack)
    _import_respawns(draft, settings, stack)
    for line in settings.get("crm", ()):
        if not booleans.HEARTBEAT.is_false(line.text):
            draft.note(
                line.location,
                f"crm {line.text}: with a resource manager, heartbeat ignores haresources; imported without the "
                "resource manager",
            )
    for line in settings.get("autojoin", ()):
        if line.text.lower() != "none":
            draft.note(line.location, f"autojoin {line.text}: the topology has only the listed nodes")
    if not media and "serial" not in settings:
        draft.note(
            source.name,
            "the file names no link (bcast, ucast, mcast), so heartbeat refuses to start: the topology has one link",
        )
    for directive, lines in settings.items():
        if directive not in _KNOWN_DIRECTIVES and directive not in IRRELEVANT_DIRECTIVES:
            for line in lines:
                draft.note(line.location, f"{directive} {line.text}".rstrip() + ": not expressed")
    return stack


def _import_media(draft: Draft, settings: dict[str, list[HaCfLine]], stack: dict[str, Any]) -> list[str]:
    """Convert the medium of the first link, and return the network media that ha.cf names."""
    media = [medium for medium in settings if medium in MEDIA]
    if media:
        stack["media"] = media[0]
        if media[0] == "mcast":
            words = settings["mcast"][0].text.split()
            if len(words) < 2:
                raise FencelineError(
                    f"{settings['mcast'][0].location}: mcast has no group: mcast DEVICE GROUP PORT TTL LOOP"
                )
            if not is_address(words[1]):
                raise FencelineError(f"{settings['mcast'][0].location}: mcast: {words[1]} is not a group address")
            stack["mcast_group"] = words[1]
            if len(words) > 2:
                stack["udpport"] = draft.parse_number(words[2], settings["mcast"][0].location)
    for medium in media[1:]:
        for line in settings[medium]:
            draft.note(line.location, f"{medium} {line.text}: the topology uses {media[0]}, as on the first link")
    for line in settings.get("serial", ()):
        draft.note(line.location, f"serial {line.text}: there are no serial lines between the machines")
    return media


def _import_respawns(draft: Draft, settings: dict[str, list[HaCfLine]], stack: dict[str, Any]) -> None:
    """Convert the respawn lines, of which only ipfail is supported. Call ``_import_pings`` first."""
    for line in settings.get("respawn", ()):
        is_ipfail = any(word.endswith("/ipfail") for word in line.text.split()[1:2])
        if is_ipfail and not {"ping", "ping_group"} & stack.keys():
            draft.note(line.location, "ipfail: left out: without a ping node it does nothing")
        elif is_ipfail and _is_legacy(settings):
            draft.note(
                line.location, "ipfail: left out: it exits at once when auto_failback is legacy, which is the default"
            )
        elif is_ipfail:
            stack["ipfail"] = True
        else:
            draft.note(line.location, f"respawn {line.text}: left out")


def _import_pings(draft: Draft, settings: dict[str, list[HaCfLine]], stack: dict[str, Any]) -> None:
    """Replace all ping nodes with the probing client."""
    for line in settings.get("ping", ()):
        stack["ping"] = [CLIENT_NAME]
        draft.note(line.location, f"ping {line.text}: replaced by Fenceline's own address on the service network")
    for line in settings.get("ping_group", ()):
        group, _, addresses = line.text.partition(" ")
        stack.setdefault("ping_group", {})[identifier(group, "group")] = [CLIENT_NAME]
        draft.note(
            line.location,
            f"ping_group {group} ({addresses}): replaced by Fenceline's own address on the service network",
        )


def _fill_default_times(draft: Draft, source: Source, stack: dict[str, Any]) -> None:
    """Fill in the times that ha.cf omits with Heartbeat's defaults (from its config.c)."""
    seconds = {key: draft.parse_seconds(stack[key], source.name) for key in TIMES if key in stack}
    seconds.setdefault("keepalive", 1.0)
    deadtime = seconds.setdefault("deadtime", 30.0)
    seconds.setdefault("warntime", deadtime / 2)
    # If deadtime is above 10 s, Heartbeat's default initdead equals it, but a topology requires a longer one.
    seconds.setdefault("initdead", deadtime + 1 if deadtime > 10 else max(12.0, 2 * deadtime))
    for key, value in seconds.items():
        if key not in stack:
            stack[key] = format_duration(value)
            draft.note(source.name, f"{key} is not set: {stack[key]}, heartbeat's default")


def _import_authkeys(draft: Draft, source: Source | None) -> None:
    """Convert the method that ``auth N`` selects. The secret is not copied: every cluster gets a new one."""
    if source is None:
        return
    lines = parse_ha_cf(source)
    if "auth" not in lines:
        draft.note(source.name, "no line selects a key (auth 1), so heartbeat refuses to start: replaced by sha1")
        return
    chosen = lines["auth"][-1].text
    if chosen not in lines:
        draft.note(
            lines["auth"][-1].location,
            f"auth {chosen}: there is no such key, so heartbeat refuses to start: replaced by sha1",
        )
        return
    method = lines[chosen][-1]
    algorithm = (method.text.split() or [""])[0]
    if algorithm not in ("crc", "md5", "sha1"):
        raise FencelineError(
            f"{method.location}: auth {chosen} chooses {algorithm or 'nothing'}: it must be crc, md5 or sha1"
        )
    draft.raw["stack"]["auth"] = algorithm


def _import_fencing(draft: Draft, settings: dict[str, list[HaCfLine]]) -> None:
    # (directive, position of the device type among its arguments, line)
    devices = [("stonith_host", 1, line) for line in settings.get("stonith_host", ())]
    devices += [("stonith", 0, line) for line in settings.get("stonith", ())]
    from_hosts = [line for _, type_index, line in devices if type_index]
    hosts = {draft.known_node(line.text.partition(" ")[0]) for line in from_hosts}
    if len(hosts) == 1 and hosts != {None} and len(devices) == len(from_hosts):
        draft.note(from_hosts[0].location, f"only {hosts.pop()} can fence: in the topology both nodes can")
    kinds = [[*line.text.split(), "nothing", "nothing"][type_index] for _, type_index, line in devices]
    for (directive, _, line), kind in zip(devices, kinds, strict=True):
        if set(kinds) <= set(DUMMY_AGENTS):
            draft.note(
                line.location,
                f"{directive}: {kind} reports a node as off without switching it off: the topology has no fencing "
                "either",
            )
            continue
        draft.raw["fencing"] = {"method": "ipmi"}
        if "ipmi" not in kind:
            draft.note(
                line.location,
                f"{directive}: STONITH by {kind}: replaced by a virtual BMC and external/ipmi"
                + stronger_fencing_remark(kind),
            )


def _convert_resource(draft: Draft, entry: str, location: str, group: list[dict[str, Any]]) -> dict[str, Any] | None:
    """Convert one resource of haresources, or return None with a note."""
    script, *arguments = entry.split("::")
    if script == "drbddisk" and arguments:
        draft.drbd_resource(arguments[0], location)
        return None  # promoted where its file system is mounted
    if script == "drbddisk":
        draft.note(
            location,
            "drbddisk without a name promotes every DRBD resource: the topology promotes each where its file system "
            "is mounted",
        )
        return None
    if re.fullmatch(r"\d+\.\d+\.\d+\.\d+(/.*)?", script):
        script, arguments = "IPaddr", [script]
    if script == "IPv6addr":  # an IPv6 address contains the separator
        return draft.vip(entry.partition("::")[2], location, group)
    if script in ("IPaddr", "IPaddr2") and arguments:
        return draft.vip(arguments[0], location, group)
    if script == "Filesystem" and len(arguments) >= 2:
        return draft.filesystem(
            arguments[0],
            arguments[1],
            arguments[2] if len(arguments) > 2 else "",
            arguments[3] if len(arguments) > 3 else "",
            location,
            group,
        )
    if script == "OCF" and arguments:
        script = arguments[0]
    elif script in ("Filesystem", "LVM", "MailTo", "portblock"):
        draft.note(location, f"{entry}: not expressed")
        return None
    application = draft.daemon(script, location, group)
    if application and (extra_arguments := arguments[1:] if entry.startswith("OCF::") else arguments):
        draft.note(location, f"{entry}: its arguments are not expressed: {' '.join(extra_arguments)}")
    return application


def _convert_files(draft: Draft, files: Files) -> None:
    import_heartbeat(draft, files["ha.cf"][0], files["haresources"][0], next(iter(files.get("authkeys", ())), None))


_REQUIRED_FILES = "ha.cf and haresources"
register_file_kind(
    FileKind(
        name="ha.cf",
        order=10,
        read=_convert_files,
        needs=frozenset({"haresources"}),
        required_files=lambda source: (
            "a CIB (cibadmin --query) and ha.cf" if runs_pacemaker(source) else _REQUIRED_FILES
        ),
        companions=frozenset({"haresources", "authkeys", "drbd.conf"}),
        pattern=re.compile(
            r"^\s*(node|keepalive|deadtime|warntime|initdead|deadping|udpport|ucast|mcast|bcast|auto_failback|"
            r"ping|ping_group|respawn|stonith|stonith_host|use_logd|logfacility|debugfile|logfile|"
            r"crm(?=[ \t]+(?:on|off|yes|no|y|n|true|false|0|1|respawn|manual)\b)|"
            r"baud|serial|autojoin|watchdog)(?![\w.-])",
            re.MULTILINE,
        ),
    )
)
register_file_kind(
    FileKind(
        name="haresources",
        order=20,
        required_files=_REQUIRED_FILES,
        precedence=-1,  # other files easily match this pattern
        pattern=re.compile(r"^\s*(?:\$\(?)?[A-Za-z0-9][\w.)-]*[ \t].*(::|\d+\.\d+\.\d+\.\d+)", re.MULTILINE),
    )
)
register_file_kind(
    FileKind(
        name="authkeys",
        order=30,
        required_files=_REQUIRED_FILES,
        pattern=re.compile(r"^\s*auth[ \t]+\d+[ \t]*(#.*)?$", re.MULTILINE),
    )
)
