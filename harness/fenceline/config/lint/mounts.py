"""Helpers that list the file systems that a Pacemaker, Heartbeat or cman cluster mounts."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.source.source_config import SourceConfig


def mounted_devices(config: SourceConfig) -> Iterator[tuple[str, str, str]]:
    """Yield (device, file system type, ``file:line``) for each file system that Pacemaker or Heartbeat mounts."""
    if config.cib:
        for resource in config.cib.resources:
            if resource.type == "Filesystem":
                yield (
                    resource.value("device"),
                    resource.value("fstype").lower(),
                    resource.location_of("device"),
                )
    for location, token in haresources_tokens(config):
        if token.startswith("Filesystem::"):
            # The syntax is Filesystem::DEVICE::DIRECTORY::TYPE, and fields may be missing.
            _, device, _, fstype, *_ = [*token.split("::"), "", "", ""]
            yield device, fstype, location


def haresources_tokens(config: SourceConfig) -> Iterator[tuple[str, str]]:
    """Return (``file:line``, token) for each token of each haresources file."""
    return (
        (file.at_word(line, token), token)
        for file in config.haresources
        for line, tokens in file.lines
        for token in tokens
    )
