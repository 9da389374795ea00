"""Rules for Heartbeat's haresources, node names, ipfail and authkeys."""

from __future__ import annotations

import re
from collections.abc import Iterator
from difflib import get_close_matches

from fenceline.config.formats.drbd import device_paths
from fenceline.config.formats.lvm_paths import parse_lvm_path
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.agent_catalog import CLUSTER_FILESYSTEMS
from fenceline.config.source.line_files import LineFile
from fenceline.config.source.source_config import SourceConfig

_ADDRESS = re.compile(r"(?:IPaddr2?::)?(\d+\.\d+\.\d+\.\d+)(?:/|::|$)")
#: Resources that need no file system, or that exist to provide one.
_INFRASTRUCTURE = re.compile(
    r"(Filesystem|LVM|drbddisk|drbdupper|IPaddr2?|IPv6addr|IPsrcaddr|MailTo|portblock|SendArp|"
    r"Raid1|WinPopup|AudibleAlarm|Delay)(::|$)|\d+\.\d+\.\d+\.\d+|.*(iscsi|multipath|nfs-common|rpc|portmap)"
)


def _node_names(config: SourceConfig) -> tuple[set[str], list[set[str]]]:
    """Return the node names in ha.cf, and the names from each other source.

    The other sources are the stonith_host lines, the names of the per-node folders that hold the copies of ha.cf,
    DRBD's ``on`` sections and haresources.
    """
    known = {name for file in config.ha_cf for _, tokens in file.all("node") for name in tokens}
    return known, [
        {
            tokens[2]
            for file in config.ha_cf
            for _, tokens in file.all("stonith_host")
            if tokens[1:2] == ("external/ipmi",) and len(tokens) > 2
        },
        {file.node for file in config.ha_cf if file.node},
        {
            name
            for file in config.drbd
            for block in file.root.all("resource")
            for on in block.all("on")
            for name in on.words[1:]
        },
        {tokens[0] for file in config.haresources for _, tokens in file.lines},
    ]


def misspelled_nodes(config: SourceConfig) -> dict[str, str]:
    """Return the intended name for each node in ha.cf that at least two other sources spell differently."""
    known, others = _node_names(config)
    intended = {}
    for name in known - set().union(*others):
        similar = {match for names in others for match in get_close_matches(name, names - known, n=1, cutoff=0.6)}
        if len(similar) == 1 and sum(similar <= names for names in others) > 1:
            intended[name] = similar.pop()
    return intended


def _resource_lines(config: SourceConfig) -> Iterator[tuple[LineFile, int, list[str]]]:
    """Yield the file, the line number and the resources, in start order, of each haresources line."""
    for file in config.haresources:
        for line, tokens in file.lines:
            yield file, line, list(tokens[1:])


@rule(
    "haresources-order",
    "heartbeat's documentation: a line of haresources is started from left to right",
    SHOWN_BY_POWER_LOSS,
)
def check_start_order(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A haresources line starts a resource before the storage that it needs."""
    for file, line, tokens in _resource_lines(config):
        for index, token in enumerate(tokens):
            device = token.split("::")[1] if token.startswith("Filesystem::") else ""
            later_provider = next((other for other in tokens[index:] if device and _provides(other, device)), None)
            is_promoted = any(other.startswith("drbddisk") for other in tokens[:index])
            if later_provider is not None and not is_promoted:
                yield diagnostic_at(
                    file.at_word(line, token), message=f"{device} is mounted before {later_provider}, which provides it"
                )
            elif device.startswith("/dev/drbd") and not is_promoted:
                yield diagnostic_at(
                    file.at_word(line, token),
                    message=f"{device} is mounted, and no drbddisk promotes it: the mount fails",
                )
            elif device.startswith("/dev/drbd") and (owner := _drbd_resource_of(config, device)):
                promotes_owner = {"drbddisk", f"drbddisk::{owner}"} & set(tokens[:index])
                promoted = {other.partition("::")[2] for other in tokens if other.startswith("drbddisk::")}
                if promotes_owner or not promoted <= _drbd_resources(config):
                    continue  # Another rule reports an undefined resource.
                yield diagnostic_at(
                    file.at_word(line, token),
                    message=(
                        f"{device} belongs to the DRBD resource {owner}, but another resource is promoted: the mount "
                        "fails"
                    ),
                )
        mounts = [index for index, token in enumerate(tokens) if token.startswith("Filesystem::")]
        services = [index for index, token in enumerate(tokens) if not _INFRASTRUCTURE.match(token)]
        if mounts and services and services[-1] < mounts[0]:
            yield diagnostic_at(
                file.at_word(line, tokens[services[-1]]),
                message=(
                    f"{' and '.join(tokens[index] for index in services)} starts before "
                    f"{tokens[mounts[0]].split('::')[1]} is mounted, and no application starts after the mount"
                ),
            )


def _provides(token: str, device: str) -> bool:
    """Return whether the haresources entry ``token`` makes ``device`` available."""
    if device.startswith("/dev/drbd"):
        return token.startswith("drbddisk")
    return token.startswith("LVM::") and token.removeprefix("LVM::") in device.split("/")


def _drbd_resources(config: SourceConfig) -> set[str]:
    return {block.value for file in config.drbd for block in file.root.all("resource")}


def _drbd_resource_of(config: SourceConfig, device: str) -> str:
    """Return the name of the DRBD resource that provides ``device``, or ""."""
    return next(
        (
            block.words[1]
            for file in config.drbd
            for block in file.root.all("resource")
            if len(block.words) > 1 and device in device_paths(block)
        ),
        "",
    )


@rule(
    "haresources-duplicate-address",
    "heartbeat's documentation: each resource is in exactly one line of haresources",
    SHOWN_BY_POWER_LOSS,
)
def check_duplicate_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An address is in two haresources lines, or is a node's fixed address."""
    seen: dict[tuple[int, str], int] = {}
    fixed = {tokens[1] for file in config.ha_cf for _, tokens in file.all("ucast") if len(tokens) > 1}
    for file, line, tokens in _resource_lines(config):
        for address in sorted({match[1] for token in tokens if (match := _ADDRESS.match(token))}):
            if address in fixed:
                yield diagnostic_at(
                    file.at_word(line, address),
                    message=(
                        f"{address} is a node's fixed address (ucast): both nodes hold it when the service runs on "
                        "the other node"
                    ),
                )
            first = seen.setdefault((id(file), address), line)
            if first != line:
                yield diagnostic_at(
                    file.at(line), file.at(first), message=f"{address} is in two lines: two nodes have it at once"
                )


@rule(
    "haresources-duplicate-resource",
    "heartbeat's documentation: each resource is in exactly one line of haresources",
    SHOWN_BY_POWER_LOSS,
)
def check_duplicate_resource(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An application, device or mount point is in two haresources lines."""
    seen: dict[tuple[int, str], int] = {}
    for file, line, tokens in _resource_lines(config):
        messages = {
            token: f"{token} is in two lines: when one of them moves it is stopped for the other as well"
            for token in tokens
            if not _INFRASTRUCTURE.match(token)
        }
        for token in tokens:
            agent, device, folder, fstype, *_ = [*token.split("::"), "", "", "", ""]
            if agent == "Filesystem" and not fstype.startswith("nfs") and fstype not in CLUSTER_FILESYSTEMS:
                messages[device] = f"{device} is in two lines: two nodes mount it at once and corrupt it"
                messages[folder] = f"two file systems are mounted on {folder}: the later one hides the first"
        for key, text in messages.items():
            first = seen.setdefault((id(file), key), line)
            if key and first != line:
                yield diagnostic_at(file.at_word(line, key), file.at_word(first, key), message=text)


@rule(
    "haresources-volume-group",
    "heartbeat's documentation: LVM::GROUP comes before the file systems on it",
    SHOWN_BY_POWER_LOSS,
)
def check_volume_group(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A haresources line mounts a logical volume without activating its volume group.

    The rule applies only if some line activates a volume group.
    """
    lines = list(_resource_lines(config))
    if not any(token.startswith("LVM::") for _, _, tokens in lines for token in tokens):
        return
    for file, line, tokens in lines:
        groups = {token.split("::")[1] for token in tokens if token.startswith("LVM::")}
        for token in tokens:
            device = token.split("::")[1] if token.startswith("Filesystem::") else ""
            name = parse_lvm_path(device)[0]
            if (
                name
                and name not in groups
                and not any(  # Another rule reports a device that is in two lines.
                    device in other for _, number, other_tokens in lines if number != line for other in other_tokens
                )
            ):
                yield diagnostic_at(
                    file.at_word(line, token),
                    message=(
                        f"{device} is mounted, but this line has no LVM::{name}: nothing activates the volume group"
                    ),
                )
