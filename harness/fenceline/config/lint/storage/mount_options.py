"""Rules for mounts that can lose writes or deadlock."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import Diagnostic, diagnostic_at, rule
from fenceline.config.lint.mounts import haresources_tokens
from fenceline.config.source.source_config import SourceConfig


@rule(
    "mount-loses-writes",
    "mount(8), nfs(5): soft; ext4(5), xfs(5): barrier",
    "the active node loses its power while records are written",
)
def check_unsafe_mount_options(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A mount option (nobarrier or soft) can silently lose writes."""
    mounted = [
        (resource.location_of("options"), resource.value("fstype"), resource.value("options"))
        for resource in config.resources
        if resource.type == "Filesystem" and "options" in resource.parameters
    ]
    mounted += [
        (location, fstype, mount_options)
        for location, token in haresources_tokens(config)
        if token.startswith("Filesystem::")
        for _, _, _, fstype, mount_options, *_ in [[*token.split("::"), "", "", ""]]
    ]
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        mounted += [
            (source.at(element.line), element.get("fstype") or element.tag, element.get("options"))
            for element in root.walk()
            if element.tag in ("fs", "netfs", "clusterfs")
        ]
    for location, fstype, text in mounted:
        flags = text.split(",")
        if {"nobarrier", "barrier=0"} & set(flags):
            yield diagnostic_at(
                location,
                message=(
                    f"{text}: without barriers, a power cut loses acknowledged writes unless the disk cache is "
                    "battery-backed"
                ),
            )
        if "soft" in flags and "ro" not in flags and fstype.startswith(("nfs", "netfs")):
            yield diagnostic_at(
                location,
                message=(
                    f"{text}: a soft mount abandons writes when the server is briefly down, for example during its "
                    "own failover, which corrupts files"
                ),
            )
