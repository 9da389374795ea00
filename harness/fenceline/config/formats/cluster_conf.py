"""Queries on a parsed cluster.conf of cman and rgmanager; see cluster.conf(5) and rgmanager(8)."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.xml_tree import Element

LOWEST_PRIORITY = 100
#: The order in which rgmanager starts sibling resources of these types. Other types follow in file order.
_START_ORDER = ("lvm", "fs", "clusterfs", "netfs", "nfsexport", "nfsclient", "ip", "smb", "script")

#: The definitions in ``<resources>``, by (type, name or address).
SharedResources = Mapping[tuple[str, str], Element]


def section_items(parent: Element, section: str, tag: str) -> list[Element]:
    """Return the ``tag`` elements in all ``section`` children of ``parent``."""
    return [item for block in parent.all(section) for item in block.all(tag)]


def by_name(parent: Element, section: str, tag: str) -> dict[str, Element]:
    """Return the ``section_items`` by name. Of several with one name, the last counts."""
    return {item.get("name"): item for item in section_items(parent, section, tag)}


def has_services(root: Element) -> bool:
    """Return whether rgmanager runs any service or virtual machine."""
    return any(child.tag in ("service", "vm") for block in root.all("rm") for child in block.children)


def is_flag_set(domain: Element, flag: str) -> bool:
    """Return whether a flag of a failover domain is set. rgmanager reads it as a number (fo_domain.c)."""
    return re.match(r"\s*[+-]?0*[1-9]", domain.get(flag)) is not None


def domain_priority(entry: Element) -> int:
    """Return the priority of a ``<failoverdomainnode>``. An invalid one is 0, which ranks first (fo_domain.c)."""
    text = entry.get("priority")
    return int(text) if re.fullmatch(r"\d{1,3}", text) and int(text) <= LOWEST_PRIORITY else 0


def common_fence_action(root: Element) -> str:
    """Return "off" or "reboot": the action of the first fence method, which a topology uses for all."""
    return next((action for _, action in _fence_actions(root)), "reboot")


def differing_fence_actions(root: Element) -> Iterator[tuple[Element, str]]:
    """Yield each ``<clusternode>`` that has a method with another action than the common one, with a message."""
    common = common_fence_action(root)
    for node, action in _fence_actions(root):
        if action != common:
            yield (
                node,
                f"{node.get('name')} is fenced by {action} here, but the first method uses {common}: "
                f"the topology uses {common} for all",
            )


def _fence_actions(root: Element) -> Iterator[tuple[Element, str]]:
    devices = by_name(root, "fencedevices", "fencedevice")
    for node in by_name(root, "clusternodes", "clusternode").values():
        for method in section_items(node, "fence", "method"):
            if uses := list(method.all("device")):
                yield node, _fence_action(uses, devices)


def _fence_action(uses: Sequence[Element], devices: Mapping[str, Element]) -> str:
    """Return the net effect of one fence method: switching two power supplies off and then on is a reboot.

    Before RHEL 6, ``action`` was called ``option``.
    """
    actions = [
        action.lower()
        for use in uses
        for device in [devices.get(use.get("name"), use)]
        if (action := use.get("action") or use.get("option") or device.get("action") or device.get("option"))
    ]
    off = [index for index, action in enumerate(actions) if action in ("off", "poweroff", "powerdown")]
    return "off" if off and not any(action in ("on", "reboot", "cycle") for action in actions[off[0] :]) else "reboot"


def shared_resources(rm: Element) -> SharedResources:
    """Return the resources that services can refer to with ``ref``."""
    return {
        (resource.tag, resource.get("address") or resource.get("name")): resource
        for block in rm.all("resources")
        for resource in block.children
    }


def service_resources(service: Element, shared: SharedResources) -> list[tuple[Element, Element]]:
    """Return the resources of ``service`` in the order in which rgmanager starts them.

    Returns:
        (element in the service, its definition) pairs. The two are the same unless the first is a reference.
        A reference to a missing resource is skipped.
    """
    resolved = [
        (element, shared.get((element.tag, element.get("ref"))) if element.get("ref") else element)
        for element in _in_start_order(service)
        if element.tag != "action"
    ]
    return [(element, definition) for element, definition in resolved if definition is not None]


def _in_start_order(parent: Element) -> list[Element]:
    """Return the descendants of ``parent``: siblings ordered by type, and children after their parent."""

    def rank(element: Element) -> int:
        return _START_ORDER.index(element.tag) if element.tag in _START_ORDER else len(_START_ORDER)

    return [element for child in sorted(parent.children, key=rank) for element in (child, *_in_start_order(child))]


def quorum_device_votes(root: Element) -> int:
    """Return the votes of the quorum device that replaces the quorum disk.

    By default the disk has one vote less than there are nodes, so that a single node keeps quorum; see qdisk(5).
    A quorum device has either that many votes, or one.
    """
    max_votes = len(section_items(root, "clusternodes", "clusternode")) - 1
    votes = (root.first("quorumd") or root).get("votes", str(max_votes))
    return max_votes if votes.isdecimal() and int(votes) >= max_votes > 1 else 1


def cman_as_corosync_conf(root: Element) -> Directive:
    """Return a parsed corosync.conf with the same members, votes and timeouts. Line numbers refer to cluster.conf."""
    cman, totem = (root.first(tag) or Element(tag, {}, root.line) for tag in ("cman", "totem"))
    disk = root.first("quorumd")

    def settings(line: int, **values: str) -> list[Directive]:
        return [Directive((name, value), line) for name, value in values.items() if value]

    # Unlike Corosync, cman does not extend the token timeout for additional nodes.
    timing = settings(
        totem.line,
        version="2",
        cluster_name=root.get("name"),
        token=totem.get("token", "10000"),
        token_coefficient="0",
        consensus=totem.get("consensus"),
    )
    quorum = settings(cman.line, provider="corosync_votequorum")
    if disk is not None:
        algorithm = "lms" if quorum_device_votes(root) > 1 else "ffsplit"
        net = Directive(("net",), disk.line, settings(disk.line, host="quorum-disk", algorithm=algorithm))
        quorum.append(Directive(("device",), disk.line, [*settings(disk.line, model="net"), net]))
    elif cman.get("two_node") == "1":
        # With cman, a node that boots alone fences its peer and continues.
        quorum += settings(cman.line, two_node="1", wait_for_all="0")
    else:
        quorum += settings(cman.line, expected_votes=cman.get("expected_votes"))
    nodes = []
    for name, node in by_name(root, "clusternodes", "clusternode").items():
        rings = {f"ring{number}_addr": altname.get("name") for number, altname in enumerate(node.all("altname"), 1)}
        nodes.append(
            Directive(
                ("node",),
                node.line,
                settings(
                    node.line,
                    name=name,
                    nodeid=node.get("nodeid"),
                    ring0_addr=name,
                    quorum_votes=node.get("votes"),
                    **rings,
                ),
            )
        )
    return Directive(
        (),
        1,
        [
            Directive(("totem",), totem.line, timing),
            Directive(("quorum",), cman.line, quorum),
            Directive(("nodelist",), root.line, nodes),
        ],
    )
