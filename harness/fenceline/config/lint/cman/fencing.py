"""Rules for the fence devices and the fence daemon in cluster.conf."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.formats.cib.fencing import MANUAL_AGENTS
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_COLD_START,
    SHOWN_BY_PARTITION,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.pacemaker.fencing.devices import BMC_AGENTS, is_pdu
from fenceline.config.source.source_config import SourceConfig

#: The attributes by which fence agents select an outlet or a machine.
_OUTLET_ATTRIBUTES = ("port", "plug", "blade", "domain", "nodename")
#: A post_join_delay below this leaves no time for a node that boots slightly later.
_MIN_POST_JOIN_DELAY_S = 3


@rule(
    "cman-not-fenced",
    "Red Hat, Cluster Administration (RHEL 6), Fencing: a fence method for each node",
    SHOWN_BY_PARTITION,
)
def cman_not_fenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A cman node has no working fence device, so fenced waits for ever or for a manual acknowledgement."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    agents = {element.get("name"): element.get("agent") for element in root.walk() if element.tag == "fencedevice"}
    unfenced = [
        node
        for node in root.walk()
        if node.tag == "clusternode"
        and not any(
            agents.get(device.get("name"), "") not in ("", *MANUAL_AGENTS)
            for device in node.walk()
            if device.tag == "device"
        )
    ]
    if unfenced:
        device_names = {device.get("name") for node in unfenced for device in node.walk() if device.tag == "device"}
        manual = [
            element
            for element in root.walk()
            if element.get("agent") in MANUAL_AGENTS and element.get("name") in device_names
        ]
        yield diagnostic_at(
            *(source.at(element.line) for element in (*unfenced, *manual)),
            message=(
                f"{' and '.join(node.get('name') for node in unfenced)} has no fence device: when it is lost, no "
                "node takes over its services"
            ),
        )


@rule(
    "cman-no-fencing-delay",
    "Red Hat, Cluster Administration (RHEL 6), two-node clusters: delay of a fence device",
    SHOWN_BY_PARTITION,
)
def check_fencing_delay(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The fence devices of a two-node cman cluster have no delay or equal delays, so the nodes fence each other."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    members = [element for element in root.walk() if element.tag == "clusternode"]
    manual_devices = {element.get("name") for element in root.walk() if element.get("agent") in MANUAL_AGENTS}
    devices = [
        element
        for element in root.walk()
        if element.tag in ("device", "fencedevice") and element.get("name") not in manual_devices
    ]
    is_two_node = len(members) == 2 and any(element.get("two_node") == "1" for element in root.all("cman"))
    has_quorum_disk = any(element.tag == "quorumd" for element in root.walk())
    if is_two_node and not has_quorum_disk and any(element.tag == "device" for element in devices):
        definition_delays = {
            element.get("name"): element.get("delay") for element in devices if element.tag == "fencedevice"
        }
        # Only the first device of each node takes part in the fence race.
        first_devices = [
            next((element for element in node.walk() if element.tag == "device" and element in devices), None)
            for node in members
        ]
        delays_s = [
            parse_seconds(element.get("delay") or definition_delays.get(element.get("name"), "")) or 0
            for element in first_devices
            if element is not None
        ]
        if not any((parse_seconds(element.get("delay")) or 0) > 0 for element in root.walk()):
            yield diagnostic_at(
                *(source.at(element.line) for element in devices if element.tag == "device"),
                message="neither node's fence device has a delay: when the nodes lose contact, they fence each other",
            )
        elif len(delays_s) == 2 and delays_s[0] == delays_s[1] > 0:
            yield diagnostic_at(
                *(source.at(element.line) for element in first_devices if element is not None),
                message=(
                    f"both nodes' fence devices have a delay of {delays_s[0]:g} s: when the nodes lose contact, they "
                    "fence each other"
                ),
            )


@rule(
    "cman-clean-start",
    "fenced(8): clean_start is safe only if all other nodes are known to be down",
    SHOWN_BY_PARTITION,
)
def cman_clean_start(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """clean_start is on, so nodes that were never seen at startup are not fenced."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    for element in root.walk():
        if element.tag == "fence_daemon" and element.get("clean_start") == "1":
            yield diagnostic_at(
                source.at(element.line),
                message=(
                    "clean_start is on: a node that is not seen at startup is not fenced, and its services are "
                    "started although they may still run there"
                ),
            )


@rule(
    "cman-wrong-bmc", "fence_ipmilan(8), fence_ilo(8): a BMC controls the power of its own machine", SHOWN_BY_POWER_LOSS
)
def cman_wrong_bmc(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two cman nodes are fenced through the same BMC or the same outlet."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    devices = {element.get("name"): element for element in root.walk() if element.tag == "fencedevice"}
    # {(address, outlet): (node name, its <device>, the <fencedevice> that it refers to)}
    seen: dict[tuple[str, str], tuple[str, Element, Element]] = {}
    reported: set[tuple[str, str, str]] = set()
    for node in (element for element in root.walk() if element.tag == "clusternode"):
        for device in (device for device in node.walk() if device.tag == "device" and device.get("name") in devices):
            definition = devices[device.get("name")]
            address = next(
                (
                    value
                    for attribute in ("ipaddr", "ip", "hostname")
                    for element in (device, definition)
                    if (value := element.get(attribute))
                ),
                "",
            )
            plug = (
                ""
                if definition.get("agent") in BMC_AGENTS
                else next(filter(None, map(device.get, _OUTLET_ATTRIBUTES)), "")
            )
            if not address or (not plug and definition.get("agent") not in BMC_AGENTS):
                continue
            first_node, first, first_definition = seen.setdefault(
                (address, plug), (node.get("name"), device, definition)
            )
            if first_node != node.get("name") and (first_node, node.get("name"), plug) not in reported:
                reported.add((first_node, node.get("name"), plug))
                # Either one fence device is used twice, or two fence devices have the same address.
                culprits = (device, first) if definition is first_definition else (definition, first_definition)
                switch = f"outlet {plug} of {device.get('name')}" if plug else f"BMC ({address})"
                yield diagnostic_at(
                    *(source.at(element.line) for element in culprits),
                    message=(
                        f"{node.get('name')} and {first_node} are fenced by the same {switch}: fencing one of them "
                        "powers off the other"
                    ),
                )


@rule("cman-incomplete-fencing-or-link", "cluster.conf(5): fencedevice, altname", SHOWN_BY_POWER_LOSS)
def check_fence_devices_and_links(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A fence device is undefined or lacks its agent or outlet, or a node lacks the second link."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    nodes = [element for element in root.walk() if element.tag == "clusternode"]
    known = {element.get("name") for element in root.walk() if element.tag == "fencedevice"}
    for node in nodes:
        for device in (device for device in node.walk() if device.tag == "device"):
            if device.get("name") not in known:
                yield diagnostic_at(
                    source.at(device.line),
                    message=(
                        f"{node.get('name')}: there is no fence device {device.get('name')} (defined: "
                        f"{', '.join(sorted(known)) or 'none'}): this method always fails"
                    ),
                )
            agent = next(
                (
                    definition.get("agent")
                    for definition in root.walk()
                    if definition.tag == "fencedevice" and definition.get("name") == device.get("name")
                ),
                "",
            )
            if is_pdu(agent) and not any(device.get(attribute) for attribute in ("port", "plug", "nodename", "outlet")):
                yield diagnostic_at(
                    source.at(device.line),
                    message=(
                        f"{node.get('name')}: {device.get('name')} ({agent}) has no outlet (port): this method "
                        "always fails"
                    ),
                )
    for definition in (element for element in root.walk() if element.tag == "fencedevice"):
        if not definition.get("agent"):
            yield diagnostic_at(
                source.at(definition.line), message=f"{definition.get('name')} has no agent: it cannot fence any node"
            )
    linked = [element for element in nodes if any(True for _ in element.all("altname"))]
    if not linked:
        return
    for node in nodes:
        if node not in linked:
            yield diagnostic_at(
                source.at(node.line),
                message=(
                    f"{node.get('name')} has no altname, but other nodes do: all nodes need the second link, or "
                    "cman does not start"
                ),
            )


@rule("cman-fences-at-boot", "fenced(8): post_join_delay", SHOWN_BY_COLD_START)
def cman_fences_at_boot(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """post_join_delay is so short that the first node to boot fences the slower ones."""
    if config.cluster_conf is None:
        return
    source, root = config.cluster_conf
    for element in root.walk():
        delay = element.get("post_join_delay")
        if element.tag == "fence_daemon" and delay.isdecimal() and int(delay) < _MIN_POST_JOIN_DELAY_S:
            yield diagnostic_at(
                source.at(element.line),
                message=(
                    f"post_join_delay is {delay} s: when the whole cluster starts, a node that boots slightly later "
                    "is fenced. 20 s or more is usual"
                ),
            )
