"""Rules for keepalived's notify scripts and tracking scripts."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.keepalived.vrrp_instances import instances
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig

_TRACK_KEYWORDS = ("track_script", "track_process", "track_file")


def _tracked(block: Directive, *keywords: str) -> set[str]:
    """Return the names that an instance or sync group tracks with any of ``keywords``."""
    return {entry.name for entry in block.inside(*keywords)}


def untracked_proxy_binds(config: SourceConfig) -> dict[str, str]:
    """Return {floating address: the location at which HAProxy binds it}, for the instances that track nothing."""
    binds = {
        match[1].strip("*") or "0.0.0.0": source.at(number)
        for source, number, line in numbered_lines(config.service_files)
        if "haproxy" in source.name and (match := re.match(r"\s*bind\s+([\d.*]*):\d", line))
    }
    if any(True for file in config.keepalived for _ in file.root.all("vrrp_script", "vrrp_track_process")):
        return {}
    return {
        address: location
        for peers in instances(config).values()
        for instance in peers
        if not _tracked(instance.block, *_TRACK_KEYWORDS)
        for address in (entry.name.partition("/")[0] for entry in instance.block.inside("virtual_ipaddress"))
        if (location := binds.get(address) or binds.get("0.0.0.0"))
    }


@rule(
    "keepalived-proxy-not-tracked", "keepalived.conf(5): track_script, track_process", SHOWN_BY_KILL, severity="warning"
)
def check_untracked_proxy(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """HAProxy serves a floating address, but keepalived has no check of it."""
    if binds := untracked_proxy_binds(config):
        yield diagnostic_at(
            *binds.values(),
            message=(
                f"HAProxy serves {' and '.join(binds)}, but no instance tracks it: when it dies, the address stays "
                "where nothing answers. Add a vrrp_track_process or a vrrp_script"
            ),
        )


@rule("keepalived-check-not-tracked", "keepalived.conf(5): track_script, track_process", SHOWN_BY_KILL)
def check_untracked_scripts(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A VRRP instance does not track a check that its sibling tracks, or no instance tracks any check."""
    all_instances = [instance for peers in instances(config).values() for instance in peers]
    tracked = {
        name
        for instance in all_instances
        for block in (instance.block, instance.sync_group or instance.block)
        for name in _tracked(block, *_TRACK_KEYWORDS)
    }
    for instance in all_instances:
        # Siblings are the instances in the same file and on the same interface.
        siblings = [
            other
            for other in all_instances
            if other.file is instance.file and other.option("interface") == instance.option("interface")
        ]
        tracking = [other for other in siblings if any(any(other.block.all(keyword)) for keyword in _TRACK_KEYWORDS)]
        # If the instance has checks, keep only the siblings that track all of them and also another process. A sibling
        # with different checks may belong to a different service.
        tracking = [
            other
            for other in tracking
            if instance not in tracking
            or (
                _tracked(other.block, *_TRACK_KEYWORDS) > _tracked(instance.block, *_TRACK_KEYWORDS)
                and _tracked(other.block, "track_process") > _tracked(instance.block, "track_process")
            )
        ]
        if instance.sync_group is None and tracking and all(other.sync_group is None for other in tracking):
            untracked = " ".join(
                sorted(_tracked(tracking[0].block, *_TRACK_KEYWORDS) - _tracked(instance.block, *_TRACK_KEYWORDS))
            )
            yield diagnostic_at(
                instance.file.at(instance.block),
                instance.at(*_TRACK_KEYWORDS),
                message=(
                    f"{instance.block.words[1]} does not track {untracked}, although {tracking[0].block.words[1]} "
                    "does: when the service dies, the VIPs stay on a node that does not answer"
                ),
            )
    if tracked:
        return
    for file in config.keepalived:
        for block in file.root.all("vrrp_script", "vrrp_track_process"):
            yield diagnostic_at(
                file.at(block),
                message=f"no instance tracks {' '.join(block.words)}: when it fails, the VIPs do not move",
            )
