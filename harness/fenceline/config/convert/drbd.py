"""Convert drbd.conf and *.res files (DRBD 8.3 and 8.4 syntax) to the storage of a topology; see drbd.conf(5).

They are read before the cluster's main file (such as a CIB or haresources), so that the DRBD devices that it mounts are
known. Settings that depend on the cluster (its members, whether it fences) are checked afterwards. A note that says
"not expressed" tells the user that the topology has no equivalent for a setting, which is dropped.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import FileKind, register_file_kind
from fenceline.config.formats.blocks import Directive, parse_blocks
from fenceline.config.formats.drbd import device_paths, section_device_paths
from fenceline.config.formats.names import identifier
from fenceline.config.formats.source import Source, find_included
from fenceline.core.errors import FencelineError
from fenceline.model import booleans
from fenceline.model.units import format_duration, parse_size

_SPLIT_BRAIN_POLICIES = {
    "after-sb-0pri": (
        "disconnect",
        "discard-younger-primary",
        "discard-older-primary",
        "discard-zero-changes",
        "discard-least-changes",
        "discard-local",
        "discard-remote",
    ),
    "after-sb-1pri": ("disconnect", "consensus", "violently-as0p", "discard-secondary", "call-pri-lost-after-sb"),
    "after-sb-2pri": ("disconnect", "violently-as0p", "call-pri-lost-after-sb"),
}
_FENCING_POLICIES = ("dont-care", "resource-only", "resource-and-stonith")
#: {option: (topology field, seconds per unit, minimum, maximum)}
_TIME_OPTIONS = {
    "timeout": ("timeout", 0.1, 0.1, 60.0),
    "connect-int": ("connect_int", 1.0, 1.0, 120.0),
    "ping-int": ("ping_int", 1.0, 1.0, 120.0),
}
#: Options that are irrelevant to a topology, such as device paths and addresses.
_IRRELEVANT_OPTIONS = frozenset(
    {
        "floating",
        "device",
        "disk",
        "meta-disk",
        "flexible-meta-disk",
        "address",
        "node-id",
        "usage-count",
        "become-primary-on",
    }
)
#: Handlers that Fenceline configures itself.
_BUILT_IN_HANDLERS = ("crm-fence-peer", "crm-unfence-peer")
_SECTIONS = ("net", "disk", "syncer", "options", "startup", "handlers")
#: DRBD 9 sections for a pair of hosts. A topology has only one pair.
_CONNECTIONS = ("connection", "connection-mesh")


@dataclass
class DrbdFiles:
    """The hosts and the resources in the DRBD files, each with its location."""

    hosts: dict[str, str] = field(default_factory=dict)
    resource_locations: dict[str, str] = field(default_factory=dict)
    #: The hosts that have a disk for some resource.
    replicas: set[str] = field(default_factory=set)

    def reconcile(self, draft: Draft) -> None:
        """Check the resources against the converted cluster, and adjust their fencing policy."""
        raw = draft.raw
        for host, host_location in self.hosts.items():
            if draft.known_node(host) is None and (host in self.replicas or not self.replicas):
                draft.note(host_location, f"{host} is not a node of the cluster: another node holds its replica")
        used = {mount.get("drbd") for service in raw["services"].values() for mount in service["group"]}
        for resource in raw.get("storage", {}).get("drbd", ()):
            location = self.resource_locations.get(resource["name"])
            if location is None:
                continue  # only the cluster's main file names it
            if resource["name"] not in used:
                draft.note(location, f"the resource {resource['name']} is mounted by no service")
            wanted = resource.get("fencing", "dont-care")
            if wanted != "dont-care" and raw["stack"]["kind"] != "pacemaker":
                resource["fencing"] = "dont-care"
                draft.note(
                    location,
                    f"fencing {wanted}: dont-care, because {raw['stack']['kind']} cannot keep an outdated replica "
                    "from being promoted",
                )
            elif wanted == "resource-and-stonith" and raw["fencing"]["method"] == "none":
                resource["fencing"] = "resource-only"
                draft.note(location, f"fencing {wanted}: resource-only, because the cluster has no fencing")


def import_drbd(draft: Draft, sources: Sequence[Source]) -> DrbdFiles:
    """Add the resources of all DRBD files to the storage of ``draft``.

    Raises:
        FencelineError: If a value is invalid.
    """
    drbd = DrbdFiles()
    parsed = [(source, parse_blocks(source, "#", by_line=False)) for source in sources]
    commons = [(source, directive) for source, root in parsed for directive in root.all("common")]
    resources = [
        (source, directive)
        for source, root in parsed
        for directive in root.all("resource")
        if directive.body is not None and len(directive.words) > 1
    ]
    for source, root in parsed:
        for directive in root.children:
            if directive.name == "include" and not find_included(directive.value, source, sources):
                draft.note(source.at(directive.line), f"include {directive.value}: not read: give those files as well")
            elif directive.name not in ("common", "resource", "global", "include"):
                draft.note(source.at(directive.line), f"{' '.join(directive.words)}: not expressed")
    for source, directive in commons:
        _note_unknown_options(draft, source, directive)
    for source, directive in resources:
        if lower := directive.last("stacked-on-top-of"):
            draft.note(
                source.at(directive.line),
                f"{directive.value} is stacked on {lower.value}, to replicate to a third site: the topology has no "
                f"third site, and uses {lower.value} directly",
            )
        else:
            _import_resource(draft, source, directive, commons, drbd)
    for _, directive in resources:
        if (lower := directive.last("stacked-on-top-of")) and (
            name := draft.drbd_devices.get(f"drbddisk::{lower.value}")
        ):
            draft.drbd_devices |= dict.fromkeys((*device_paths(directive), f"drbddisk::{directive.value}"), name)
    if not drbd.resource_locations:
        draft.note(sources[0].name, "the file defines no resource: give the *.res files as well")
    draft.drbd_hosts = drbd.hosts
    return drbd


def _build_default_cluster(draft: Draft, drbd: DrbdFiles) -> None:
    """Build a Pacemaker cluster that mounts each resource, for when only DRBD files were given."""
    with_disk = {host: location for host, location in drbd.hosts.items() if host in drbd.replicas}
    hosts = with_disk if len(with_disk) == 2 else drbd.hosts
    if not hosts:
        raise draft.error_with_notes("no resource names its hosts (on HOST { ... }): give the complete drbd.conf")
    for host, location in hosts.items():
        draft.node(host, location)
    draft.raw["stack"] = {
        "kind": "pacemaker",
        "quorum": {"policy": "two_node" if len(draft.cluster_nodes) == 2 else "majority"},
    }
    draft.raw["fencing"] = {"method": "ipmi"}
    for name, location in drbd.resource_locations.items():
        draft.note(
            location, f"no cluster configuration was given: Pacemaker promotes {name}, and mounts it on /srv/{name}"
        )
        draft.service(
            name, location, [{"kind": "filesystem", "drbd": name, "mountpoint": f"/srv/{name}"}], {"ordered": False}
        )


def _import_resource(
    draft: Draft, source: Source, block: Directive, commons: Iterable[tuple[Source, Directive]], drbd: DrbdFiles
) -> None:
    resource_name = block.words[1]
    hosts = [directive for directive in block.all("on") if directive.body is not None]
    for directive in hosts:
        for host in directive.words[1:]:
            drbd.hosts.setdefault(host, source.at(directive.line))
    for directive in block.all("floating"):
        drbd.hosts.setdefault(
            directive.words[1].rpartition(":")[0] if len(directive.words) > 1 else resource_name,
            source.at(directive.line),
        )
    if not hosts and not any(block.all("floating")):
        draft.note(
            source.at(block.line),
            f"the resource {resource_name} names no host (`on`): the cluster's two nodes are used",
        )
    settings = _convert_options(draft, [*commons, (source, block)])
    for directive in hosts:
        if any(
            inner.value == "none" for section in (directive, *directive.all("volume")) for inner in section.all("disk")
        ):
            draft.note(
                source.at(directive.line),
                f"{directive.value} has no disk for {resource_name}: a diskless tie breaker is not expressed",
            )
        else:
            drbd.replicas |= set(directive.words[1:])
    volume_blocks = [
        directive for section in (block, *hosts) for directive in section.all("volume") if directive.body is not None
    ]
    volumes = list(dict.fromkeys(directive.words[1] for directive in volume_blocks if len(directive.words) > 1))
    names = {
        number: identifier(resource_name if len(volumes) < 2 else f"{resource_name}-{number}", "resource")
        for number in volumes or ["0"]
    }
    existing = {
        name for path, name in draft.drbd_devices.items() if path.startswith(f"/dev/drbd/by-res/{resource_name}/")
    }
    if existing - set(names.values()):
        raise FencelineError(
            f"{source.at(block.line)}: the resource {resource_name} is defined twice, with different volumes: give "
            "only one definition"
        )
    for number, name in names.items():
        sections = [block, *hosts, *(directive for directive in volume_blocks if directive.words[1:] == (number,))]
        for device in sorted({device for directive in sections for device in section_device_paths(directive)}):
            draft.drbd_devices[device] = name
        if number == "0":
            draft.drbd_devices[f"drbddisk::{resource_name}"] = name
            draft.drbd_devices[f"/dev/drbd/by-res/{resource_name}"] = name
        draft.drbd_devices[f"/dev/drbd/by-res/{resource_name}/{number}"] = name
        if name not in drbd.resource_locations:
            drbd.resource_locations[name] = draft.drbd_locations[name] = source.at(block.line)
            draft.raw["storage"].setdefault("drbd", []).append({"name": name, **settings})
    if len(volumes) > 1:
        draft.note(
            source.at(block.line),
            f"{resource_name} has {len(volumes)} volumes: each becomes a separate resource, and is promoted separately",
        )
    _note_unknown_options(draft, source, block)


def _convert_options(draft: Draft, blocks: Iterable[tuple[Source, Directive]]) -> dict[str, Any]:
    """Convert the options in ``blocks`` to topology fields. Later blocks override earlier ones."""
    fields: dict[str, Any] = {"shared_secret": False}
    for source, block in blocks:
        connection_nets = [directive for connection in block.all(*_CONNECTIONS) for directive in connection.all("net")]
        for directive in (block, *block.all("net", "disk", "syncer"), *connection_nets):
            for option in directive.body or ():
                if option.body is None:
                    fields.update(
                        _convert_option(draft, source, directive.name if directive is not block else "", option)
                    )
    return fields


def _convert_option(draft: Draft, source: Source, section: str, option: Directive) -> dict[str, Any]:
    location, value = source.at(option.line), option.value
    if option.name == "protocol" and section in ("", "net"):
        if value not in ("A", "B", "C"):
            raise FencelineError(f"{location}: protocol {value}: it must be A, B or C")
        return {"protocol": value}
    if option.name == "allow-two-primaries":
        return {"dual_primary": booleans.DRBD.is_true(value)}
    if option.name == "shared-secret":
        return {"shared_secret": True}
    if option.name == "fencing" and section in ("disk", "net") and value in _FENCING_POLICIES:
        return {"fencing": value}
    arguments = option.words[1:]
    if option.name in _SPLIT_BRAIN_POLICIES and arguments and arguments[0] in _SPLIT_BRAIN_POLICIES[option.name]:
        return {option.name.replace("-", "_"): arguments[0]}
    if option.name in _TIME_OPTIONS:
        name, unit, minimum, maximum = _TIME_OPTIONS[option.name]
        seconds = draft.parse_number(value, location) * unit
        if not minimum <= seconds <= maximum:
            draft.note(location, f"{option.name} {value}: replaced by {min(max(seconds, minimum), maximum):g} s")
        return {name: format_duration(min(max(seconds, minimum), maximum))}
    if option.name == "resync-rate" or (option.name == "rate" and section == "syncer"):
        match = re.fullmatch(r"(\d{1,9})([kKmMgG]?)", value)
        if not match or not int(match[1]):
            raise FencelineError(f"{location}: {option.name} {value}: it must be a number with K, M or G")
        # DRBD's default unit is KiB.
        return {"resync_rate": parse_size(f"{match[1]}{match[2] or 'K'}".upper())}
    return {}


def _note_unknown_options(draft: Draft, source: Source, block: Directive) -> None:
    """Add a note for each option of a resource or ``common`` section that the topology does not have."""
    connections = list(block.all(*_CONNECTIONS))
    for section in (
        block,
        *block.all(*_SECTIONS, "on", "volume"),
        *connections,
        *(directive for connection in connections for directive in connection.all("net")),
    ):
        name = "" if section is block else section.name
        for directive in section.body or ():
            if name in _CONNECTIONS and directive.name in ("host", "hosts", "net"):
                continue
            if directive.body is not None and (name == "" or directive.name == "volume"):
                if directive.name not in (*_SECTIONS, *_CONNECTIONS, "on", "volume"):
                    draft.note(source.at(directive.line), f"{' '.join(directive.words)}: not expressed")
                continue
            is_irrelevant = (
                directive.name in _IRRELEVANT_OPTIONS
                and name in ("", "on", "volume", "startup")
                and directive.value != "both"  # become-primary-on both
            )
            if name == "handlers" and any(handler in directive.value for handler in _BUILT_IN_HANDLERS):
                continue
            if not is_irrelevant and not _option_is_known(name, directive):
                text = directive.name if directive.name == "shared-secret" else " ".join(directive.words)
                draft.note(source.at(directive.line), f"{name + ': ' if name else ''}{text}: not expressed")


def _option_is_known(section: str, option: Directive) -> bool:
    arguments = option.words[1:]
    if option.name in _SPLIT_BRAIN_POLICIES:
        return bool(arguments) and arguments[0] in _SPLIT_BRAIN_POLICIES[option.name] and len(arguments) == 1
    if option.name == "fencing":
        return option.value in _FENCING_POLICIES
    if option.name == "cram-hmac-alg":
        return option.value == "sha1"
    if option.name == "rate":
        return section == "syncer"
    return section in ("", "net", "disk") and option.name in (
        "protocol",
        "allow-two-primaries",
        "shared-secret",
        "resync-rate",
        *_TIME_OPTIONS,
    )


def _read_before(draft: Draft, sources: Sequence[Source]) -> Callable[[Draft], None]:
    return import_drbd(draft, sources).reconcile


def _read_alone(draft: Draft, sources: Sequence[Source]) -> None:
    drbd = import_drbd(draft, sources)
    if not drbd.resource_locations:
        raise FencelineError(f"{sources[0].name} defines no resource: give the *.res files as well")
    _build_default_cluster(draft, drbd)
    drbd.reconcile(draft)
    draft.finish()


register_file_kind(
    FileKind(
        name="drbd.conf",
        order=50,
        label="drbd.conf (or *.res)",
        allows_several=True,
        read_before=_read_before,
        read_alone=_read_alone,
        # Exclude lvm.conf, which has such blocks but with equals signs, and nginx, which includes *.conf.
        pattern=re.compile(
            r'^\s*((resource[ \t]+"?[\w.@:-]+"?|common|global)[ \t]*(#[^\n]*)?\s*\{(?!\s*[\w./]+\s*=)|'
            r'include\s+"?[^;\n]*(\.res|(drbd|global_common)[^;\n/]*\.conf)"?\s*;)',
            re.MULTILINE,
        ),
    )
)
