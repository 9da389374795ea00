"""Parser for the output of ``crm_mon --output-as=xml``."""

from __future__ import annotations

from html import unescape
from xml.etree import ElementTree as ET

from fenceline.core.errors import ClusterError, UnreadableOutput
from fenceline.stacks.state import ClusterState, MemberState, ResourceState

#: Roles of a resource with a pending action. crm_mon reports it as active, but a start may still fail.
TRANSITIONAL_ROLES = frozenset({"Starting", "Stopping", "Promoting", "Demoting", "Migrating"})
COMMAND = ("crm_mon", "-1", "--output-as=xml", "--fence-history=2", "--inactive")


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
        resources=tuple(resources),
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
            for event in root.findall("fence_history/fence_event")
        ),
        maintenance=options is not None and options.get("maintenance-mode") == "true",
        versions={"pacemaker": dc.get("version", "")} if dc.get("version") else {},
    )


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
