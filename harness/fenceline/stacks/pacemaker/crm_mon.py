"""Parser for the output of ``crm_mon --output-as=xml``."""

from __future__ import annotations

import re
from dataclasses import replace
from html import unescape
from xml.etree import ElementTree as ET

from fenceline.core.errors import ClusterError, UnreadableOutput
from fenceline.stacks.state import ClusterState, MemberState, ResourceState

#: Roles of a resource with a pending action. crm_mon reports it as active, but a start may still fail.
TRANSITIONAL_ROLES = frozenset({"Starting", "Stopping", "Promoting", "Demoting", "Migrating"})
Version = tuple[int, ...]
#: The oldest release of Pacemaker that has all the options that Fenceline uses.
CURRENT: Version = (2, 1, 0)
VERSION_COMMAND = ("crm_mon", "--version")


def parse_version(output: str) -> Version:
    """Return the release in the ``output`` of ``VERSION_COMMAND``, or ``CURRENT`` if it names none."""
    match = re.search(r"Pacemaker (\d{1,4})\.(\d{1,4})\.(\d{1,4})", output)
    return tuple(map(int, match.groups())) if match else CURRENT


def command(version: Version = CURRENT, fence_history: int = 2) -> list[str]:
    """Return the command that prints the state as XML. The releases are from Pacemaker's tools/crm_mon.c."""
    history = [f"--fence-history={fence_history}"] if version >= (2, 0, 1) else []
    return ["crm_mon", "-1", "--output-as=xml" if version >= (2, 0, 3) else "--as-xml", *history, "--inactive"]


def parse(seen_by: str, xml: str) -> ClusterState:
    """Return the cluster state that the node ``seen_by`` reported in ``xml``.

    Raises:
        UnreadableOutput: If ``xml`` is not crm_mon's XML.
        ClusterError: If the XML says that crm_mon failed.
    """
    try:
        root = ET.fromstring(xml)
    except ET.ParseError as error:
        raise UnreadableOutput(f"{seen_by}: crm_mon gave no XML: {error}", xml[:500]) from error
    status = root.find("status")
    if root.tag not in ("pacemaker-result", "crm_mon") or (status is not None and status.get("code") != "0"):
        message = status.get("message", "?") if status is not None else root.tag
        raise ClusterError(f"{seen_by}: crm_mon failed: {message}")
    dc = root.find("summary/current_dc")
    if dc is None:
        raise UnreadableOutput(f"{seen_by}: crm_mon's XML has no summary of the DC")
    options = root.find("summary/cluster_options")
    in_bundles = _bundle_resources(root)
    members = tuple(
        MemberState(
            node.get("name", "?"),
            _is_true(node, "online"),
            _is_true(node, "standby"),
            _is_true(node, "pending"),
            _is_true(node, "unclean"),
            _is_true(node, "maintenance"),
        )
        for node in root.findall("nodes/node")
        if all(node.get("id_as_resource") != resource.name for resource in in_bundles)  # a container is no member
    )
    resources = [_resource(element, None) for element in root.findall("resources/resource")]
    resources += [
        _resource(element, group.get("id"))
        for group in root.findall("resources/group")
        for element in group.findall("resource")
    ]
    # The instances of a clone share a name, and each has its own role.
    resources += [
        _resource(element, None)
        for element in root.findall("resources/clone/resource")
        # A node beyond clone-max is listed with an orphaned instance, which is never meant to start.
        if _is_true(element, "active") or not _is_true(element, "orphaned")
    ]
    # Cloned groups are numbered: NAME:0, NAME:1.
    resources += [
        _resource(element, group.get("id", "?").partition(":")[0])
        for group in root.findall("resources/clone/group")
        for element in group.findall("resource")
    ]
    return ClusterState(
        seen_by=seen_by,
        quorate=dc.get("with_quorum") == "true",
        coordinator=dc.get("name") if dc.get("present") == "true" else None,
        members=members,
        resources=(*resources, *in_bundles),
        # crm_mon escapes the reason twice
        failures=tuple(
            f"{failure.get('op_key', '?')} on {failure.get('node', '?')}: {failure.get('exitstatus', '?')}"
            f"{': ' + unescape(failure.attrib['exitreason']) if failure.get('exitreason') else ''}"
            for failure in root.findall("failures/failure")
        ),
        fencing=tuple(
            {
                key: event.get(key, "")
                for key in ("action", "target", "client", "origin", "status", "delegate", "completed")
            }
            | {"status": event.get("status", event.get("state", ""))}  # "state" before Pacemaker 2.0.3
            for event in root.findall("fence_history/fence_event")
        ),
        maintenance=options is not None and options.get("maintenance-mode") == "true",
        versions={"pacemaker": dc.get("version", "")} if dc.get("version") else {},
    )


def _bundle_resources(root: ET.Element) -> list[ResourceState]:
    """Return the resources of all bundles, each as a group. One inside a container runs on the container's host."""
    resources = [
        _resource(element, bundle.get("id"))
        for bundle in root.findall("resources/bundle")
        for element in bundle.findall("replica/resource")
    ]
    hosts = {
        node.get("name"): container.nodes
        for node in root.findall("nodes/node")
        for container in resources
        if container.name == node.get("id_as_resource")
    }

    def on_host(resource: ResourceState) -> ResourceState:
        # The connection to a container has the name of its node, and any member may hold it.
        nodes = (resource.name,) if resource.name in hosts and resource.nodes else resource.nodes
        return replace(resource, nodes=tuple(host for node in nodes for host in hosts.get(node, (node,))))

    return list(map(on_host, resources))


def _resource(element: ET.Element, group: str | None) -> ResourceState:
    role = element.get("role", "?")
    return ResourceState(
        name=element.get("id", "?"),
        agent=element.get("resource_agent", "?"),
        role=role,
        nodes=tuple(node.get("name", "?") for node in element.findall("node")),
        active=_is_true(element, "active") and role not in TRANSITIONAL_ROLES,
        failed=_is_true(element, "failed"),
        managed=_is_true(element, "managed"),
        group=group,
    )


def _is_true(element: ET.Element, attribute: str) -> bool:
    return element.get(attribute) == "true"
