"""Rule for missing attributes in cluster.conf."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cluster_conf import is_flag_set
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig

_ATTRIBUTE_ALIASES = {"ipaddr": "hostname"}
#: The required attributes of each cluster.conf resource.
_REQUIRED_ATTRIBUTES = {
    "script": ("file",),
    "fs": ("device", "mountpoint"),
    "clusterfs": ("device", "mountpoint"),
    "netfs": ("host", "export", "mountpoint"),
    "ip": ("address",),
    "lvm": ("vg_name",),
    "nfsclient": ("target",),
}


@rule("cman-missing-attribute", "cluster.conf(5); the agents' metadata: required parameters", SHOWN_BY_POWER_LOSS)
def check_required_attributes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource or fence device in cluster.conf lacks a required attribute, or has force_unmount off."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    elements = list(root.walk())
    devices = [element for element in elements if element.tag == "fencedevice"]
    for element in elements:
        missing = (
            [attribute for attribute in _REQUIRED_ATTRIBUTES.get(element.tag, ()) if not element.get(attribute)]
            if not element.get("ref")
            else []
        )
        peers = [other for other in devices if other is not element and other.get("agent") == element.get("agent")]
        if element in devices and peers:
            missing += [
                attribute
                for attribute in ("ipaddr", "login", "passwd", "lanplus", "secure")
                if not any(
                    element.get(name)
                    for name in (attribute, f"{attribute}_script", _ATTRIBUTE_ALIASES.get(attribute, ""))
                )
                and all(other.get(attribute) for other in peers)
            ]
        if missing:
            yield diagnostic_at(
                source.at(element.line),
                message=(
                    f"{element.tag} {element.get('name')} has no "
                    f"{', '.join(missing)}{', unlike the other devices' if element in devices else ''}: it does not "
                    "work"
                ),
            )
        disables_force_unmount = element.get("force_unmount") and not is_flag_set(element, "force_unmount")
        if element.tag == "fs" and disables_force_unmount and not is_flag_set(element, "self_fence"):
            yield diagnostic_at(
                source.at(element.line),
                is_note=True,
                message=(
                    f"{element.get('name')}: force_unmount is off: a process with an open file on it prevents the "
                    "service from leaving its node"
                ),
            )
