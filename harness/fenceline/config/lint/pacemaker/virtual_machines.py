"""Rule for virtual machines that the cluster manages."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig


def _guests(config: SourceConfig) -> Iterator[tuple[str, str, str]]:
    """Yield (name, path of the definition file, file and line that set that path) for each virtual machine."""
    if config.cib:
        for resource in config.cib.resources:
            definition = resource.parameters.get("config") or resource.parameters.get("xmfile")
            if resource.type in ("VirtualDomain", "Xen") and definition:
                yield resource.id, *definition
    if config.cluster_conf is not None:
        source, root = config.cluster_conf
        yield from (
            (element.get("name"), element.get("xmlfile"), source.at(element.line))
            for element in root.walk()
            if element.tag == "vm" and element.get("xmlfile")
        )


@rule("vm-managed-twice", "ocf_heartbeat_VirtualDomain(7), config; cluster.conf(5), vm: xmlfile", SHOWN_BY_POWER_LOSS)
def check_duplicate_guest(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two resources manage the same virtual machine."""
    seen: dict[str, tuple[str, str]] = {}
    for name, path, location in _guests(config):
        first, first_location = seen.setdefault(path, (name, location))
        if first_location != location:
            yield diagnostic_at(
                location,
                first_location,
                message=(
                    f"{name} and {first} both use {path}: one virtual machine runs on two nodes and corrupts its disk"
                ),
            )
