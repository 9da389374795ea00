"""Rules for the cluster name, the nodes and the multicast address in cluster.conf."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import SHOWN_BY_NOTHING, SHOWN_BY_PARTITION, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import SourceConfig

_MAX_CLUSTER_NAME_LENGTH = 15


@rule("cman-invalid-name-or-nodeid", "cluster.conf(5): name, nodeid", SHOWN_BY_NOTHING)
def check_cman_node_list(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """cman rejects cluster.conf: a node name or nodeid is duplicated or missing, or the cluster name is too long."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    if len(root.get("name")) > _MAX_CLUSTER_NAME_LENGTH:
        yield diagnostic_at(
            source.at(root.line),
            message=(
                f"the name {root.get('name')} is longer than {_MAX_CLUSTER_NAME_LENGTH} characters: cman does not start"
            ),
        )
    nodes = [element for element in root.walk() if element.tag == "clusternode"]
    for element in nodes:
        if not element.get("nodeid") and any(other.get("nodeid") for other in nodes):
            yield diagnostic_at(
                source.at(element.line),
                message=f"{element.get('name')} has no nodeid: cman does not start on that node",
            )
    names: dict[str, Element] = {}
    for element in root.walk():
        if element.tag == "clusternode" and names.setdefault(element.get("name"), element) is not element:
            yield diagnostic_at(
                source.at(element.line),
                source.at(names[element.get("name")].line),
                message=f"two nodes are named {element.get('name')}: cman does not start",
            )
    seen: dict[str, Element] = {}
    for element in root.walk():
        if element.tag == "clusternode" and element.get("nodeid"):
            first = seen.setdefault(element.get("nodeid"), element)
            if first is not element:
                yield diagnostic_at(
                    source.at(element.line),
                    source.at(first.line),
                    message=f"{element.get('name')} and {first.get('name')} have the same nodeid "
                    f"{element.get('nodeid')}: "
                    "cman does not start",
                )


@rule("cman-invalid-multicast-address", "cluster.conf(5), multicast: addr", SHOWN_BY_PARTITION)
def check_multicast_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """cman's multicast address is not a multicast group."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    for element in root.walk():
        attribute = {"multicast": "addr", "altname": "mcast"}.get(element.tag)
        address = element.get(attribute) if attribute else ""
        first_octet = address.partition(".")[0]
        if first_octet.isdecimal() and not 224 <= int(first_octet) <= 239:
            yield diagnostic_at(
                source.at(element.line),
                message=(
                    f"{address} is not a multicast address (224.0.0.0 to 239.255.255.255): the nodes cannot hear "
                    "each other"
                ),
            )
