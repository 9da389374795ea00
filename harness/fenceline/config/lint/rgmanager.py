"""cluster.conf: what cman refuses, whose BMC is asked, and what rgmanager never starts again."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.config.adopt.cman import on_pacemaker
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.lint.diagnostic import SHOWN_BY_COLD_START, SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, SHOWN_BY_NOTHING, SHOWN_BY_PARTITION, RULES, Diagnostic, diagnostic_at, rule
from fenceline.config.source.haresources_cib import with_haresources_cib
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.rhcs import resources_of
from fenceline.config.formats.xml_tree import Element
from fenceline.config.lint.devices import BMCS, is_pdu

_LONGEST = 15  # characters of a cluster's name


@rule("cman-refuses", "cluster.conf(5): name, nodeid", SHOWN_BY_NOTHING)
def refused(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two nodes of one number, one without, and a name that is too long."""
    source, root = config.cluster_conf or (None, None)
    if root and len(root.get("name")) > _LONGEST:
        yield diagnostic_at(source.at(root.line), message=f"the name {root.get('name')} is longer than {_LONGEST} characters: "
                                            "cman does not start")
    nodes = [one for one in root.walk() if one.tag == "clusternode"] if root else []
    for one in nodes:
        if not one.get("nodeid") and any(other.get("nodeid") for other in nodes):
            yield diagnostic_at(source.at(one.line), message=f"{one.get('name')} has no nodeid: cman does not start there")
    names: dict[str, Element] = {}
    for one in root.walk() if root else ():
        if one.tag == "clusternode" and names.setdefault(one.get("name"), one) is not one:
            yield diagnostic_at(source.at(one.line), source.at(names[one.get("name")].line),
                     message=f"two nodes are called {one.get('name')}: cman does not start")
    seen: dict[str, Element] = {}
    for one in root.walk() if root else ():
        if one.tag == "clusternode" and one.get("nodeid"):
            first = seen.setdefault(one.get("nodeid"), one)
            if first is not one:
                yield diagnostic_at(source.at(one.line), source.at(first.line),
                         message=f"{one.get('name')} and {first.get('name')} have the same nodeid {one.get('nodeid')}: "
                              "cman does not start")


#: How agents call what they switch.
_PLUGS = ("port", "plug", "blade", "domain", "nodename")
#: Rules about Pacemaker's CIB that hold for cman's services as well.
_ALIKE = ("address-twice", "disk-mounted-twice", "delay-wrong-way", "folder-twice", "fences-another",
          "volume-group-other", "order-in-a-circle")
#: The same, of services on one node at a time, heartbeat's too, and what their own files say.
_OF_GROUPS = ("not-on-its-disk", "pages-elsewhere", "volume-group-at-boot", "alias-unknown", "port-twice",
              "listens-at-another")


@rule("cman-services", "Red Hat, Cluster Administration (RHEL 6), HA services; fence device: delay", SHOWN_BY_POWER_LOSS)
def alike(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """What two services have at once, and a delay for the node that nobody prefers."""
    if config.cluster_conf is not None and config.cib is None:
        made = on_pacemaker(config, Dispositions())
        told = {place for one in RULES["cman-wrong-bmc"](config, budget) for place in one.locations}
        for name in _ALIKE:
            yield from (one for one in RULES[name](made, budget) if name != "fences-another" or not told)
        yield from _of_own_files(config, made, budget)


@rule("heartbeat-services", "heartbeat's documentation: what a line starts is on the disk of that line", SHOWN_BY_POWER_LOSS)
def of_lines(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """What the services' own files say, against the line of haresources that starts them."""
    if config.haresources and config.cib is None:
        yield from _of_own_files(config, with_haresources_cib(config), budget)


def _of_own_files(config: SourceConfig, made: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """What the rules about groups find in ``made``, the groups of ``original``; a folder that is only misspelt is
    told as that."""
    misspelt = {place for one in RULES["folder-misspelt"](config, budget) for place in one.locations}
    for name in _OF_GROUPS:
        yield from (one for one in RULES[name](made, budget) if not misspelt & set(one.locations))


@rule("cman-wrong-bmc", "fence_ipmilan(8), fence_ilo(8): a BMC switches the machine that it is in", SHOWN_BY_POWER_LOSS)
def wrong_bmc(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node that is fenced by another one's BMC."""
    source, root = config.cluster_conf or (None, None)
    devices = {one.get("name"): one for one in root.walk() if one.tag == "fencedevice"} if root else {}
    seen: dict[tuple[str, str], tuple[str, Element, Element]] = {}
    said: set[tuple[str, str, str]] = set()
    for node in (one for one in root.walk() if one.tag == "clusternode") if root else ():
        for one in (one for one in node.walk() if one.tag == "device" and one.get("name") in devices):
            unit = devices[one.get("name")]
            address = next((told for word in ("ipaddr", "ip", "hostname") for part in (one, unit)
                            if (told := part.get(word))), "")
            plug = "" if unit.get("agent") in BMCS else next(filter(None, map(one.get, _PLUGS)), "")
            if not address or (not plug and unit.get("agent") not in BMCS):
                continue
            name, first, its = seen.setdefault((address, plug), (node.get("name"), one, unit))
            if name != node.get("name") and (name, node.get("name"), plug) not in said:
                said.add((name, node.get("name"), plug))
                # two devices of one address, or one device in two places
                places = (one, first) if unit is its else (unit, its)
                what = f"outlet {plug} of {one.get('name')}" if plug else f"BMC ({address})"
                yield diagnostic_at(*(source.at(part.line) for part in places),
                         message=f"{node.get('name')} and {name} are fenced by the same {what}: one of them is switched "
                              "in the place of the other")


@rule("cman-unknown-resource", "Red Hat, Cluster Administration (RHEL 6), HA services: ref", SHOWN_BY_POWER_LOSS)
def unknown_resource(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service that lacks what it names."""
    source, root = config.cluster_conf or (None, None)
    for rm in root.all("rm") if root else ():
        known = resources_of(rm)
        for service in rm.all("service", "vm"):
            for one in service.walk():
                if one.get("ref") and (one.tag, one.get("ref")) not in known:
                    yield diagnostic_at(source.at(one.line),
                             message=f"{service.get('name')}: there is no <{one.tag}> {one.get('ref')} among the "
                                  "resources: the service runs without it, or not at all")


@rule("cman-no-multicast", "cluster.conf(5), multicast: addr", SHOWN_BY_PARTITION)
def multicast(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A group that is one machine's address."""
    source, root = config.cluster_conf or (None, None)
    for one in root.walk() if root else ():
        told = one.get("addr") if one.tag == "multicast" else one.get("mcast") if one.tag == "altname" else ""
        first = told.partition(".")[0]
        if first.isdigit() and not 224 <= int(first) <= 239:
            yield diagnostic_at(source.at(one.line), message=f"{told} is no multicast address (224.0.0.0 to 239.255.255.255): the "
                                               "nodes do not hear each other")


@rule("cman-left-down", "Red Hat, Cluster Administration (RHEL 6), HA services: recovery, autostart", SHOWN_BY_KILL)
def left_down(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service that waits for a person."""
    source, root = config.cluster_conf or (None, None)
    for one in (one for rm in root.all("rm") for one in rm.all("service", "vm")) if root else ():
        if one.get("recovery") == "disable":
            yield diagnostic_at(source.at(one.line), message=f"{one.get('name')}: recovery=disable: once it has failed it is "
                                               "stopped, and stays so on every node")
        if one.get("autostart") in ("0", "no"):
            yield diagnostic_at(source.at(one.line), is_note=True,
                     message=f"{one.get('name')}: autostart is off: after a start of the whole cluster somebody has to "
                          "start it")


@rule("cman-incomplete", "cluster.conf(5): fencedevice, altname", SHOWN_BY_POWER_LOSS)
def incomplete(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A device that is defined nowhere, a second link that one node lacks."""
    source, root = config.cluster_conf or (None, None)
    nodes = [one for one in root.walk() if one.tag == "clusternode"] if root else []
    known = {one.get("name") for one in root.walk() if one.tag == "fencedevice"} if root else set()
    for node in nodes:
        for one in (one for one in node.walk() if one.tag == "device"):
            if one.get("name") not in known:
                yield diagnostic_at(source.at(one.line), message=f"{node.get('name')}: there is no fence device {one.get('name')} "
                                                   f"(but {', '.join(sorted(known)) or 'none'}): this method always "
                                                   "fails")
            agent = next((unit.get("agent") for unit in root.walk() if unit.tag == "fencedevice"
                          and unit.get("name") == one.get("name")), "")
            if is_pdu(agent) and not any(one.get(word) for word in ("port", "plug", "nodename", "outlet")):
                yield diagnostic_at(source.at(one.line), message=f"{node.get('name')}: {one.get('name')} ({agent}) is not told which "
                                                   "outlet (port): this method always fails")
    for unit in (one for one in root.walk() if one.tag == "fencedevice") if root else ():
        if not unit.get("agent"):
            yield diagnostic_at(source.at(unit.line), message=f"{unit.get('name')} has no agent: who is to be fenced by it never is")
    linked = [one for one in nodes if any(True for _ in one.all("altname"))]
    for one in nodes if linked else ():
        if one not in linked:
            yield diagnostic_at(source.at(one.line), message=f"{one.get('name')} has no altname, and others have: a second link must "
                                               "be on all nodes, and cman does not start")


@rule("cman-fences-at-boot", "fenced(8): post_join_delay", SHOWN_BY_COLD_START)
def at_boot(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Who boots first shoots who boots a moment later."""
    source, root = config.cluster_conf or (None, None)
    for one in root.walk() if root else ():
        wait = one.get("post_join_delay")
        if one.tag == "fence_daemon" and wait.isdigit() and int(wait) < 3:
            yield diagnostic_at(source.at(one.line), message=f"post_join_delay is {wait} s: at a start of the whole cluster a node "
                                               "that boots a little later is fenced; 20 s and more are usual")


@rule("cman-listens-elsewhere", "Red Hat, Cluster Administration (RHEL 6), HA resource parameters: listen_address",
      SHOWN_BY_POWER_LOSS)
def elsewhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A daemon that listens on the address of another service."""
    source, root = config.cluster_conf or (None, None)
    for block, service in ((rm, one) for rm in root.all("rm") for one in rm.all("service")) if root else ():
        known = resources_of(block)
        parts = [one for one in service.walk() if one.tag == "ip"]
        mine = {(one.get("ref") or one.get("address")).partition("/")[0] for one in parts}
        if any(one.get("ref") and ("ip", one.get("ref")) not in known for one in parts):
            continue  # that is told
        for one in service.walk():
            address = one.get("listen_address")
            if address and mine and address not in mine and address != "0.0.0.0":
                yield diagnostic_at(source.at(one.line), message=f"{one.get('name')}: listen_address {address} is not of this "
                                                   f"service ({', '.join(sorted(mine))}): it does not start")
