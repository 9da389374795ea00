"""Rules for the nodes, fence devices and rgmanager services in cluster.conf."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.adopt.cman import on_pacemaker
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.lint.diagnostic import SHOWN_BY_COLD_START, SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, SHOWN_BY_NOTHING, SHOWN_BY_PARTITION, RULES, Diagnostic, diagnostic_at, rule
from fenceline.config.source.haresources_cib import with_haresources_cib
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.rhcs import resources_of
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.pacemaker.fencing.devices import BMC_AGENTS, is_pdu

_MAX_NAME_LENGTH = 15  # of a cluster name


@rule("cman-refuses", "cluster.conf(5): name, nodeid", SHOWN_BY_NOTHING)
def cman_refuses(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """cman rejects cluster.conf: a node name or nodeid is duplicated or missing, or the cluster name is too long."""
    source, root = config.cluster_conf or (None, None)
    if root and len(root.get("name")) > _MAX_NAME_LENGTH:
        yield diagnostic_at(source.at(root.line), message=f"the name {root.get('name')} is longer than {_MAX_NAME_LENGTH} characters: "
                                            "cman does not start")
    nodes = [element for element in root.walk() if element.tag == "clusternode"] if root else []
    for element in nodes:
        if not element.get("nodeid") and any(other.get("nodeid") for other in nodes):
            yield diagnostic_at(source.at(element.line), message=f"{element.get('name')} has no nodeid: cman does not start on that node")
    names: dict[str, Element] = {}
    for element in root.walk() if root else ():
        if element.tag == "clusternode" and names.setdefault(element.get("name"), element) is not element:
            yield diagnostic_at(source.at(element.line), source.at(names[element.get("name")].line),
                     message=f"two nodes are named {element.get('name')}: cman does not start")
    seen: dict[str, Element] = {}
    for element in root.walk() if root else ():
        if element.tag == "clusternode" and element.get("nodeid"):
            first = seen.setdefault(element.get("nodeid"), element)
            if first is not element:
                yield diagnostic_at(source.at(element.line), source.at(first.line),
                         message=f"{element.get('name')} and {first.get('name')} have the same nodeid {element.get('nodeid')}: "
                              "cman does not start")


#: The attributes by which fence agents select an outlet or a machine.
_OUTLET_ATTRIBUTES = ("port", "plug", "blade", "domain", "nodename")
#: Pacemaker rules that also apply to rgmanager services.
_CIB_RULES = ("address-twice", "disk-mounted-twice", "delay-wrong-way", "folder-twice", "fences-another",
          "volume-group-other", "order-in-a-circle")
#: Pacemaker rules that compare a group with its applications' files. They apply to rgmanager and Heartbeat services.
_GROUP_RULES = ("not-on-its-disk", "pages-elsewhere", "volume-group-at-boot", "alias-unknown", "port-twice",
              "listens-at-another")


@rule("cman-services", "Red Hat, Cluster Administration (RHEL 6), HA services; fence device: delay", SHOWN_BY_POWER_LOSS)
def cman_services(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """An rgmanager service has a problem that a Pacemaker rule detects, such as a shared address or disk.

    The rule translates cluster.conf to a CIB and runs the applicable Pacemaker rules on it.
    """
    if config.cluster_conf is not None and config.cib is None:
        translated = on_pacemaker(config, Dispositions())
        wrong_bmc_locations = {location for diagnostic in RULES["cman-wrong-bmc"](config, budget) for location in diagnostic.locations}
        for name in _CIB_RULES:
            yield from (diagnostic for diagnostic in RULES[name](translated, budget) if name != "fences-another" or not wrong_bmc_locations)
        yield from run_group_rules(config, translated, budget)


@rule("heartbeat-services", "Heartbeat's documentation: a service keeps its data on the disk of its haresources line", SHOWN_BY_POWER_LOSS)
def heartbeat_services(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """An application's own files do not match the haresources line that starts it."""
    if config.haresources and config.cib is None:
        yield from run_group_rules(config, with_haresources_cib(config), budget)


def run_group_rules(config: SourceConfig, translated: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """Run the rules for groups on ``translated``, the Pacemaker equivalent of ``config``.

    Skip the locations that folder-misspelt reports.
    """
    misspelled = {location for diagnostic in RULES["folder-misspelt"](config, budget) for location in diagnostic.locations}
    for name in _GROUP_RULES:
        yield from (diagnostic for diagnostic in RULES[name](translated, budget) if not misspelled & set(diagnostic.locations))


@rule("cman-wrong-bmc", "fence_ipmilan(8), fence_ilo(8): a BMC controls the power of its own machine", SHOWN_BY_POWER_LOSS)
def cman_wrong_bmc(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two cman nodes are fenced through the same BMC or the same outlet."""
    source, root = config.cluster_conf or (None, None)
    devices = {element.get("name"): element for element in root.walk() if element.tag == "fencedevice"} if root else {}
    seen: dict[tuple[str, str], tuple[str, Element, Element]] = {}
    reported: set[tuple[str, str, str]] = set()
    for node in (element for element in root.walk() if element.tag == "clusternode") if root else ():
        for device in (device for device in node.walk() if device.tag == "device" and device.get("name") in devices):
            unit = devices[device.get("name")]
            address = next((value for attribute in ("ipaddr", "ip", "hostname") for element in (device, unit)
                            if (value := element.get(attribute))), "")
            plug = "" if unit.get("agent") in BMC_AGENTS else next(filter(None, map(device.get, _OUTLET_ATTRIBUTES)), "")
            if not address or (not plug and unit.get("agent") not in BMC_AGENTS):
                continue
            first_node, first, first_unit = seen.setdefault((address, plug), (node.get("name"), device, unit))
            if first_node != node.get("name") and (first_node, node.get("name"), plug) not in reported:
                reported.add((first_node, node.get("name"), plug))
                # Either one fence device is used twice, or two fence devices have the same address.
                culprits = (device, first) if unit is first_unit else (unit, first_unit)
                switch = f"outlet {plug} of {device.get('name')}" if plug else f"BMC ({address})"
                yield diagnostic_at(*(source.at(element.line) for element in culprits),
                         message=f"{node.get('name')} and {first_node} are fenced by the same {switch}: fencing one of them powers off the other")


@rule("cman-unknown-resource", "Red Hat, Cluster Administration (RHEL 6), HA services: ref", SHOWN_BY_POWER_LOSS)
def cman_unknown_resource(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An rgmanager service refers to a resource that is not defined."""
    source, root = config.cluster_conf or (None, None)
    for rm in root.all("rm") if root else ():
        known = resources_of(rm)
        for service in rm.all("service", "vm"):
            for element in service.walk():
                if element.get("ref") and (element.tag, element.get("ref")) not in known:
                    yield diagnostic_at(source.at(element.line),
                             message=f"{service.get('name')}: <{element.tag}> {element.get('ref')} is not defined in the resources: the service runs without it, or not at all")


@rule("cman-no-multicast", "cluster.conf(5), multicast: addr", SHOWN_BY_PARTITION)
def cman_no_multicast(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """cman's multicast address is not a multicast group."""
    source, root = config.cluster_conf or (None, None)
    for element in root.walk() if root else ():
        address = element.get("addr") if element.tag == "multicast" else element.get("mcast") if element.tag == "altname" else ""
        first_octet = address.partition(".")[0]
        if first_octet.isdigit() and not 224 <= int(first_octet) <= 239:
            yield diagnostic_at(source.at(element.line), message=f"{address} is not a multicast address (224.0.0.0 to 239.255.255.255): the nodes cannot hear each other")


@rule("cman-left-down", "Red Hat, Cluster Administration (RHEL 6), HA services: recovery, autostart", SHOWN_BY_KILL)
def cman_left_down(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An rgmanager service is not recovered after a failure, or is not started with the cluster."""
    source, root = config.cluster_conf or (None, None)
    for service in (service for rm in root.all("rm") for service in rm.all("service", "vm")) if root else ():
        if service.get("recovery") == "disable":
            yield diagnostic_at(source.at(service.line), message=f"{service.get('name')}: recovery=disable: after a failure the service is stopped and stays down on all nodes")
        if service.get("autostart") in ("0", "no"):
            yield diagnostic_at(source.at(service.line), is_note=True,
                     message=f"{service.get('name')}: autostart is off: an administrator must start the service after the whole cluster starts")


@rule("cman-incomplete", "cluster.conf(5): fencedevice, altname", SHOWN_BY_POWER_LOSS)
def cman_incomplete(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A fence device is undefined or lacks its agent or outlet, or a node lacks the second link."""
    source, root = config.cluster_conf or (None, None)
    nodes = [element for element in root.walk() if element.tag == "clusternode"] if root else []
    known = {element.get("name") for element in root.walk() if element.tag == "fencedevice"} if root else set()
    for node in nodes:
        for device in (device for device in node.walk() if device.tag == "device"):
            if device.get("name") not in known:
                yield diagnostic_at(source.at(device.line), message=f"{node.get('name')}: there is no fence device {device.get('name')} (defined: {', '.join(sorted(known)) or 'none'}): this method always fails")
            agent = next((unit.get("agent") for unit in root.walk() if unit.tag == "fencedevice"
                          and unit.get("name") == device.get("name")), "")
            if is_pdu(agent) and not any(device.get(attribute) for attribute in ("port", "plug", "nodename", "outlet")):
                yield diagnostic_at(source.at(device.line), message=f"{node.get('name')}: {device.get('name')} ({agent}) has no outlet (port): this method always fails")
    for unit in (element for element in root.walk() if element.tag == "fencedevice") if root else ():
        if not unit.get("agent"):
            yield diagnostic_at(source.at(unit.line), message=f"{unit.get('name')} has no agent: it cannot fence any node")
    linked = [element for element in nodes if any(True for _ in element.all("altname"))]
    for device in nodes if linked else ():
        if device not in linked:
            yield diagnostic_at(source.at(device.line), message=f"{device.get('name')} has no altname, but other nodes do: all nodes need the second link, or cman does not start")


@rule("cman-fences-at-boot", "fenced(8): post_join_delay", SHOWN_BY_COLD_START)
def cman_fences_at_boot(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """post_join_delay is so short that the first node to boot fences the slower ones."""
    source, root = config.cluster_conf or (None, None)
    for element in root.walk() if root else ():
        delay = element.get("post_join_delay")
        if element.tag == "fence_daemon" and delay.isdigit() and int(delay) < 3:
            yield diagnostic_at(source.at(element.line), message=f"post_join_delay is {delay} s: when the whole cluster starts, a node that boots slightly later is fenced. 20 s or more is usual")


@rule("cman-listens-elsewhere", "Red Hat, Cluster Administration (RHEL 6), HA resource parameters: listen_address",
      SHOWN_BY_POWER_LOSS)
def cman_listens_elsewhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An rgmanager resource listens on an address that does not belong to its service."""
    source, root = config.cluster_conf or (None, None)
    for block, service in ((rm, element) for rm in root.all("rm") for element in rm.all("service")) if root else ():
        known = resources_of(block)
        ip_resources = [resource for resource in service.walk() if resource.tag == "ip"]
        service_addresses = {(resource.get("ref") or resource.get("address")).partition("/")[0] for resource in ip_resources}
        if any(resource.get("ref") and ("ip", resource.get("ref")) not in known for resource in ip_resources):
            continue  # cman-unknown-resource reports this
        for resource in service.walk():
            address = resource.get("listen_address")
            if address and service_addresses and address not in service_addresses and address != "0.0.0.0":
                yield diagnostic_at(source.at(resource.line), message=f"{resource.get('name')}: listen_address {address} is not an address of this service ({', '.join(sorted(service_addresses))}): it does not start")
