"""Checks that a member has the redundancy that the topology declares: votes, Corosync links and SBD.

crm_mon shows none of these, so a cluster without them looks healthy until its first failure.
"""

from __future__ import annotations

import re
from itertools import product
from xml.etree import ElementTree as ET

from fenceline.core.errors import UnreadableOutput
from fenceline.model.fencing import SBD
from fenceline.model.topology import Topology
from fenceline.stacks.pacemaker.cib import promotable_id
from fenceline.stacks.pacemaker.corosync import node_id
from fenceline.stacks.status_sections import split_sections


def command(topology: Topology) -> str:
    """Return the shell command that prints a member's status. It always succeeds."""
    commands = ["corosync-quorumtool -s"]
    if len(topology.networks_with("heartbeat")) > 1:  # the membership shows whether a single link works
        commands.append("echo -- links; corosync-cfgtool -s")
    if SBD in topology.fencing.devices:
        commands.append("echo -- sbd; systemctl is-active sbd.service")
    return "; ".join(["echo", *commands, "true"])


def problems(topology: Topology, node: str, text: str) -> list[str]:
    """Return a message for each part that ``text``, the output of ``command`` on ``node``, does not show to work."""
    sections = split_sections(text)[1]
    messages = _vote_problems(topology, node, text)
    if len(topology.networks_with("heartbeat")) > 1:
        messages += _link_problems(topology, node, sections.get("links", []))
    if SBD in topology.fencing.devices and sections.get("sbd") != ["active"]:
        messages.append(f"the SBD daemon is not running on {node}")
    return messages


def _vote_problems(topology: Topology, node: str, text: str) -> list[str]:
    expected, total = (_number(rf"^{label} votes:\s*(\d{{1,9}})", text) for label in ("Expected", "Total"))
    if expected is None or total is None:
        return [f"{node} does not report its votes"]
    # The quorum device is listed as node 0, with the votes that it gives to this member. It is missing from the list
    # unless corosync-qdevice runs.
    if topology.device_votes and not _number(r"^\s*0\s+(\d{1,9})\s.*Qdevice", text):
        return [f"the quorum device {topology.stack.quorum.device} does not give its vote to {node}"]
    if expected == total == topology.expected_votes:
        return []
    return [f"{node} has {total} of {expected} expected votes, but the topology has {topology.expected_votes}"]


def _number(pattern: str, text: str) -> int | None:
    match = re.search(pattern, text, re.MULTILINE)
    return int(match[1]) if match else None


def _link_problems(topology: Topology, node: str, lines: list[str]) -> list[str]:
    connected, link = set(), None
    for line in lines:
        if match := re.match(r"LINK ID (\d+)", line):
            link = match[1]
        elif match := re.fullmatch(r"\s*nodeid:?\s+(\d+):\s+connected\s*", line):
            connected.add((link, match[1]))
    messages = []
    for number, network in enumerate(topology.networks_with("heartbeat")):
        peers = [
            peer
            for peer in topology.cluster_nodes
            if peer != node and (str(number), str(node_id(topology, peer))) not in connected
        ]
        if peers:
            messages.append(f"Corosync link {number} ({network}) is down from {node} to {', '.join(peers)}")
    return messages


def promotion_problems(topology: Topology, cib: str) -> list[str]:
    """Return a message for each member that cannot be promoted, because the agent gave it no positive score.

    Raises:
        UnreadableOutput: If ``cib`` is not XML.
    """
    try:
        root = ET.fromstring(cib)
    except ET.ParseError as error:
        raise UnreadableOutput(f"cibadmin gave no XML: {error}", cib[:500]) from error
    # A transient attribute, in the status section, overrides a permanent one.
    attributes = {
        (node.get("uname"), pair.get("name")): pair.get("value", "")
        for node in (*root.iterfind("configuration/nodes/node"), *root.iterfind("status/node_state"))
        for pair in node.iter("nvpair")
    }
    resources = [promotable_id(topology, name) for name, service in topology.services.items() if service.promotable]
    return [
        f"{node} cannot be promoted: its promotion score for {resource} is {score or 'not set'}"
        for resource, node in product(resources, topology.cluster_nodes)
        if (score := attributes.get((node, f"master-{resource}"), "")) in ("", "0") or score.startswith("-")
    ]
