"""A resource of DRBD 9 in the syntax of the guests' DRBD 8.4. It keeps every option that both versions have."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.formats.blocks import Directive
from fenceline.config.lint.drbd.resource_view import DrbdResource
from fenceline.storage.drbd.resources import backing_disk

_SECTIONS = ("options", "disk", "syncer", "net", "handlers", "startup")
_QUORUM_OPTIONS = (
    "quorum",
    "on-no-quorum",
    "quorum-minimum-redundancy",
    "on-suspended-primary-outdated",
    "quorum-lost",
)
#: The other options that only DRBD 9 has (user/v9/config_flags.c in drbd-utils), and those about the real disks.
_OMITTED = re.compile(
    r"_.*|auto-promote.*|peer-ack-.*|twopc-.*|tls.*|rdma-.*|transport|load-balance-paths|allow-remote-read|bitmap|"
    r"block-size|discard-granularity|max-io-depth|disconnected|drbd8-api-compatibility|peer-tiebreaker|"
    r"resync-without-replication|size|resync-after"
)
#: The values of rr-conflict that only DRBD 9 has.
_RETRYING_POLICIES = ("retry-connect", "auto-discard")


def resource_text(resource: DrbdResource, mirror: Mapping[str, Any], endpoints: Mapping[str, str]) -> str:
    """Return the file for the topology's resource ``mirror``. ``endpoints`` has each machine's address and port."""
    sections: dict[str, dict[str, Directive]] = {name: {} for name in _SECTIONS}
    for section, _, option in _options(resource):
        if not _is_omitted(option):
            sections["disk" if option.name == "fencing" else section][option.name] = option
    lines = [
        f"resource {mirror['name']} {{",
        f"    device minor {mirror['minor']};",
        f"    disk {backing_disk(mirror['name'])};",
        "    meta-disk internal;",
    ]
    for section, options in sections.items():
        if options:
            lines += [f"    {section} {{", *(f"        {_statement(each)}" for each in options.values()), "    }"]
    lines += [f"    on {machine} {{ address {endpoint}; }}" for machine, endpoint in endpoints.items()]
    return "\n".join([*lines, "}", ""])


def record_omissions(resource: DrbdResource, members: list[str], dispositions: Dispositions) -> None:
    """Record what ``resource_text`` omits. ``members`` are the names of the hosts that run the resource."""
    effective = {option.name: (location, option) for _, location, option in _options(resource)}
    for location, option in effective.values():
        if _is_omitted(option):
            dispositions.record(location, "left out", f"{option.name}: the guests have DRBD 8.4, and their own disks")
    untested: dict[str, str] = {}
    if "quorum" in effective and effective["quorum"][1].value != "off":
        untested = {name: effective[name][0] for name in _QUORUM_OPTIONS if name in effective}
    if "rr-conflict" in effective and effective["rr-conflict"][1].value == "auto-discard":
        untested["rr-conflict"] = effective["rr-conflict"][0]
    hosts = list(resource.block.all("on", "floating"))
    hosts.sort(key=lambda host: host.value not in members)
    for host in hosts[2:]:
        untested[f"the further node {host.value}"] = resource.file.at(host)
        dispositions.record(resource.file.at(host), "left out", "DRBD 8.4 has only two nodes")
    if untested:
        change = f"DRBD runs without {', '.join(untested)}, because the guests have DRBD 8.4. Test it with attach"
        dispositions.record_alteration(next(iter(untested.values())), change, "member-loss", "replica-loss")


def _options(resource: DrbdResource) -> Iterator[tuple[str, str, Directive]]:
    """Yield (section, location, option) for all options of ``resource``. A later one overrides an earlier one."""
    inner = resource.block.all("volume", "connection-mesh", "connection")
    for file, block in (*resource.common, *((resource.file, own) for own in (resource.block, *inner))):
        for option in block.all("protocol"):
            yield "net", file.at(option), option
        for section in block.all(*_SECTIONS):
            for option in section.body or ():
                yield section.name, file.at(option), option


def _is_omitted(option: Directive) -> bool:
    is_new_policy = option.name == "rr-conflict" and option.value in _RETRYING_POLICIES
    return is_new_policy or option.name in _QUORUM_OPTIONS or bool(_OMITTED.fullmatch(option.name))


def _statement(option: Directive) -> str:
    words = (word if re.fullmatch(r"[\w-]+", word) else f'"{word}"' for word in option.words)
    return f"{' '.join(words)};"
