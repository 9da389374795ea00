"""Rules for the quorum disk, fencing and services in cluster.conf."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cib.fencing import MANUAL_AGENTS
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_PARTITION,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.source.fence_devices import RESERVATION_AGENTS
from fenceline.config.source.source_config import SourceConfig

_MAX_POST_FAIL_DELAY_S = 30  # A node that is gone for this long does not return by itself.


def _elements(config: SourceConfig) -> tuple[Source, list[Element]]:
    """Return the source of cluster.conf and all its elements. The list is empty if there is no such file."""
    source, root = config.cluster_conf or (Source("", ""), None)
    return source, list(root.walk()) if root is not None else []


def _integer(element: Element, attribute: str, default: int) -> int:
    return int(element.get(attribute)) if element.get(attribute).isdecimal() else default


@rule("cman-fencing-late", "fenced(8): post_fail_delay", SHOWN_BY_POWER_LOSS)
def check_fencing_methods(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Fencing is delayed for a long time, waits for an operator first, or only powers the node on."""
    source, elements = _elements(config)
    manual = {element.get("name"): element for element in elements if element.get("agent") in MANUAL_AGENTS}
    for element in elements:
        if element.tag == "fence_daemon" and _integer(element, "post_fail_delay", 0) >= _MAX_POST_FAIL_DELAY_S:
            yield diagnostic_at(
                source.at(element.line),
                message=(
                    f"post_fail_delay is {element.get('post_fail_delay')} s: no node takes over from a lost node for "
                    "that long"
                ),
            )
        methods = list(element.all("method")) if element.tag == "fence" else []
        for method in methods:
            devices = list(method.all("device"))
            powering_off = {device.get("name") for device in devices if device.get("action") != "on"}
            for device in devices:
                if device.get("action") == "on" and device.get("name") not in powering_off:
                    yield diagnostic_at(
                        source.at(device.line),
                        message=(
                            f"{device.get('name')} only powers on: the lost node counts as fenced while it still runs"
                        ),
                    )
        for device in (device for method in methods[:-1] for device in method.all("device")):
            if device.get("name") in manual:
                yield diagnostic_at(
                    source.at(manual[device.get("name")].line),
                    source.at(device.line),
                    message=f"{device.get('name')} waits for an operator: the methods after it are never tried",
                )


@rule("cman-not-unfenced", "fence_scsi(8), fence_mpath(8); cluster.conf(5): unfence", SHOWN_BY_PARTITION)
def check_unfence_missing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that is fenced by SCSI reservations or by a fabric switch has no unfence section."""
    source, elements = _elements(config)
    reservation_devices = {
        element.get("name")
        for element in elements
        if element.tag == "fencedevice" and element.get("agent") in RESERVATION_AGENTS
    }
    # A device with which any node is unfenced is taken to be a fabric switch.
    unfence_devices = {
        element.get("name")
        for block in elements
        if block.tag == "unfence"
        for element in block.walk()
        if element.tag == "device"
    }
    missing = [
        element
        for element in elements
        if element.tag == "clusternode"
        and not any(element.all("unfence"))
        and any(
            device.tag == "device" and device.get("name") in reservation_devices | unfence_devices
            for device in element.walk()
        )
    ]
    if missing:
        yield diagnostic_at(
            *(source.at(node.line) for node in missing),
            message=f"{' and '.join(node.get('name') for node in missing)} without <unfence>: "
            + (
                "the node has no key on the disk, so it either cannot write or cannot be fenced"
                if reservation_devices
                else "once the node is fenced, its path to the disks stays closed"
            ),
        )
