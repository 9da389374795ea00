"""Convert a CIB (``cibadmin --query``), with or without its corosync.conf, to a topology; see Pacemaker Explained."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from fenceline.config.convert.cman import convert_cman_under_pacemaker
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import FileKind, Files, register_file_kind
from fenceline.config.convert.pacemaker.corosync import import_corosync
from fenceline.config.convert.pacemaker.operations import DEFAULT_SETTINGS
from fenceline.config.convert.pacemaker.standalone import StandaloneConverter
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.fencing import fence_targets
from fenceline.config.formats.cib.tags import expand_tags
from fenceline.config.formats.cib.upgrade import upgrade_cib
from fenceline.config.formats.cib.values import (
    NODE_STATES,
    Settings,
    canonical_property,
    convert_duration,
    is_default,
    is_true,
    merged_section,
    node_attribute_note,
    parse_score,
    parse_seconds,
    read_settings,
    resolve_references,
)
from fenceline.config.formats.cib.view import Cib
from fenceline.config.formats.corosync import are_listed_by_address, nodelist_nodes, parse_corosync
from fenceline.config.formats.ha_cf import as_corosync_conf
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.core.errors import FencelineError

_HANDLED_PROPERTIES = frozenset(
    {
        "cluster-infrastructure",
        "cluster-name",
        "dc-version",
        "have-watchdog",
        "last-lrm-refresh",
        "symmetric-cluster",
        "stonith-enabled",
        "stonith-action",
        "default-resource-stickiness",
        "expected-quorum-votes",
        "priority-fencing-delay",
    }
)
#: Pacemaker's default property values, which need no note.
_DEFAULTS = {
    ("startup-fencing", "true"),
    ("stop-all-resources", "false"),
    ("stop-orphan-resources", "true"),
    ("stop-orphan-actions", "true"),
    ("remove-after-stop", "false"),
    ("placement-strategy", "default"),
    ("enable-acl", "false"),
    ("batch-limit", "0"),
    ("node-health-strategy", "none"),
    ("stonith-watchdog-timeout", "0"),
}
_SECTIONS = ("crm_config", "nodes", "resources", "constraints", "fencing-topology", "rsc_defaults", "op_defaults")


def import_cib(draft: Draft, source: Source, root: Element, corosync: tuple[Source, Directive] | None = None) -> Draft:
    """Convert the CIB ``root``, parsed from ``source``, into ``draft``.

    A setting that the topology cannot represent is dropped, with a note that says "not expressed".

    Raises:
        FencelineError: If it has no nodes or no usable resources, or a value is invalid.
    """
    configuration = root if root.tag == "configuration" else root.first("configuration")
    if configuration is None:
        raise FencelineError(f"{source.name} has no <configuration>: it is not a complete CIB")
    draft.raw["stack"] = {"kind": "pacemaker"}
    used_tags = expand_tags(configuration)
    resolve_references(draft, source, configuration)
    _drop_redefinitions(draft, source, configuration)
    cib = Cib(source, configuration, corrects_typos=False)
    ids = _import_nodes(draft, source, configuration)
    listed = nodelist_nodes(corosync[1]) if corosync else []
    if not draft.cluster_nodes and (not listed or are_listed_by_address(listed)):
        evidence, names = infer_members(cib, draft.drbd_hosts, len(listed))
        for name, line in names.items():
            draft.note(source.name, f"the CIB lists no node: using the nodes that {evidence} name: {', '.join(names)}")
            draft.node(name, source.at(line) if line else source.name)
    for name, key, value, line in transient_node_states(root):
        draft.note(
            source.at(line),
            f"attribute {key}={value} of the node {name}, until it restarts: not expressed: {NODE_STATES[key]} in "
            "the source, but not in the topology",
        )
    links = import_corosync(draft, *corosync, ids) if corosync else 1
    if not draft.cluster_nodes:
        raise draft.error_with_notes(
            f"{source.name} names no node: export it from a running cluster (cibadmin --query), or also give a "
            "corosync.conf with a nodelist"
        )
    raw_properties = read_settings(draft, source, merged_section(configuration, "crm_config"), "cluster_property_set")
    spelling = {canonical_property(name): name for name in raw_properties}
    properties = {key: raw_properties[name] for key, name in spelling.items()}
    defaults = {
        name.replace("_", "-"): setting
        for name, setting in read_settings(
            draft, source, merged_section(configuration, "rsc_defaults"), "meta_attributes"
        ).items()
    }
    _import_properties(draft, properties, defaults, spelling)
    if corosync is None:
        quorum = draft.raw["stack"].setdefault("quorum", {})
        quorum["policy"] = "two_node" if len(draft.cluster_nodes) == 2 else "majority"
        draft.note(
            source.name,
            f"a CIB does not define votes, timing and links: quorum {quorum['policy']}, token 1s, one heartbeat "
            "network (also give corosync.conf)",
        )
    StandaloneConverter(draft, cib).convert()
    if not draft.raw["services"]:
        raise draft.error_with_notes(f"{source.name}: none of its resources can be converted")
    for section in configuration.children:
        if section.tag not in _SECTIONS:
            for element in (
                element for element in section.children if element.tag != "tag" or element.get("id") not in used_tags
            ):
                draft.note(
                    source.at(element.line), f"<{section.tag}>: {element.get('id') or element.tag}: not expressed"
                )
    for name, (value, location) in read_settings(
        draft, source, merged_section(configuration, "op_defaults"), "meta_attributes"
    ).items():
        if not is_default(DEFAULT_SETTINGS, name, value):
            draft.note(location, f"op_defaults {name}={value}: not expressed: operations use Fenceline's defaults")
    return draft.finish(links)


def _drop_redefinitions(draft: Draft, source: Source, configuration: Element) -> None:
    """Remove each top-level resource whose id an earlier one has."""
    seen: set[str] = set()
    for block in configuration.all("resources"):
        unique = []
        for element in block.children:
            if element.get("id") in seen:
                draft.note(
                    source.at(element.line),
                    f"{element.get('id')} is defined twice, which Pacemaker rejects: the first definition is used",
                )
            else:
                unique.append(element)
            seen.add(element.get("id"))
        block.children = unique


def _import_nodes(draft: Draft, source: Source, configuration: Element) -> dict[str, str]:
    """Add the cluster members to ``draft``, and return {node id: node}."""
    ids = {}
    # Attributes that rules test are converted to the services' placement.
    tested_by_rules = {
        element.get("attribute")
        for block in configuration.all("constraints")
        for element in block.walk()
        if element.tag == "expression"
    }
    for node in (element for block in configuration.all("nodes") for element in block.all("node")):
        name = node.get("uname")
        if node.get("type") in ("remote", "ping"):
            draft.note(source.at(node.line), f"{name} is a {node.get('type')} node: not expressed")
        elif name:
            ids[node.get("id")] = draft.node(name, source.at(node.line))
            for key, (value, location) in read_settings(draft, source, node, "instance_attributes").items():
                if key not in tested_by_rules and (note := node_attribute_note(name, key, value)):
                    draft.note(location, note)
            for element in node.all("utilization"):
                draft.note(source.at(element.line), f"utilization of the node {name}: not expressed")
    ids.pop("", None)
    return ids


def infer_members(cib: Cib, hosts: Iterable[str], expected_count: int = 0) -> tuple[str, dict[str, int]]:
    """Infer the members of a cluster whose configuration does not list them.

    The candidates are, in order: the ``hosts`` in the DRBD files, and the nodes in constraints, fence devices and
    database replica lists. The first with exactly ``expected_count`` names is used, or with at least two if that is 0.

    Returns:
        (a description of the evidence, {name: its line, or 0}), or ("", {}).
    """
    constrained = {
        name: element.line
        for block in cib.root.all("constraints")
        for element in block.walk()
        for name in (element.get("node"), element.get("value") if element.get("attribute") == "#uname" else "")
        if name
    }
    fenced = {name: device.element.line for device in cib.devices for name in fence_targets(device)}
    replicas = {
        name: element.line
        for block in cib.root.all("resources")
        for element in block.walk()
        if element.tag == "nvpair" and element.get("name") == "node_list"
        for name in element.get("value").split()
    }
    for evidence, candidates in (
        ("DRBD's files", dict.fromkeys(hosts, 0)),
        ("its constraints", constrained),
        ("its fencing devices", fenced),
        ("its databases", replicas),
    ):
        if len(candidates) == expected_count if expected_count else len(candidates) > 1:
            return evidence, dict(sorted(candidates.items())) if expected_count else candidates
    return "", {}


def transient_node_states(root: Element) -> Iterator[tuple[str, str, str, int]]:
    """Yield (node, "standby" or "maintenance", value, line) for the transient node states in the status section."""
    for state in (state for block in root.all("status") for state in block.all("node_state")):
        for element in state.walk():
            if (
                element.tag == "nvpair"
                and element.get("name") in NODE_STATES
                and is_true({"it": (element.get("value"), "")}, "it", False)
            ):
                yield state.get("uname"), element.get("name"), element.get("value"), element.line


def _import_properties(draft: Draft, properties: Settings, defaults: Settings, spelling: dict[str, str]) -> None:
    stack = draft.raw["stack"]
    for name, (value, location) in properties.items():
        if name == "no-quorum-policy":
            key = "suicide" if value.lower() == "fence" else value.lower()
            if key not in ("stop", "freeze", "ignore", "suicide"):
                draft.note(location, f"no-quorum-policy {value}: replaced by stop")
            else:
                stack.setdefault("quorum", {})["without_quorum"] = key
        elif name == "stonith-timeout":
            if not parse_seconds(value):
                draft.note(location, f"{value!r} is not a valid timeout: replaced by Pacemaker's default")
        elif name == "dc-deadtime":
            stack["dc_deadtime"] = convert_duration(draft, value, location)
        elif name == "start-failure-is-fatal":
            stack["start_failure_is_fatal"] = is_true(properties, name, True)
        elif name == "maintenance-mode":
            if is_true(properties, name, False):
                draft.note(location, "maintenance-mode: the topology's cluster starts without it")
        elif name not in _HANDLED_PROPERTIES and not is_default(_DEFAULTS, name, value):
            draft.note(location, f"{spelling[name]}={value}: not expressed")
    _import_resource_defaults(draft, properties, defaults)


def _import_resource_defaults(draft: Draft, properties: Settings, defaults: Settings) -> None:
    stack = draft.raw["stack"]
    for name, (value, location) in defaults.items():
        if name == "migration-threshold":
            stack["migration_threshold"] = (
                0 if value.upper().endswith("INFINITY") else draft.parse_number(value, location)
            )
            if value.strip() == "0":
                draft.note(
                    location,
                    "migration-threshold=0: a failed start is retried on the same node forever: the topology retries "
                    "on another node",
                )
        elif (name, value.lower()) == ("target-role", "stopped"):
            draft.note(
                location, "rsc_defaults: resources are stopped by default (target-role): the topology starts them"
            )
        elif name == "resource-stickiness" or (name == "priority" and "priority-fencing-delay" in properties):
            parse_score(draft, value, location)  # refuses a value that is not a score
        elif not is_default(DEFAULT_SETTINGS, name, value):
            draft.note(location, f"rsc_defaults {name}={value}: not expressed")


def find_corosync_conf(draft: Draft, files: Files) -> tuple[Source, Directive] | None:
    """Return the parsed corosync.conf among ``files``, or its equivalent from ha.cf or cluster.conf, or None."""
    for source in files.get("corosync.conf", ()):
        return source, parse_corosync(source)
    for source in files.get("ha.cf", ()):
        return source, as_corosync_conf(draft, source)
    for source in files.get("cluster.conf", ()):
        return source, convert_cman_under_pacemaker(draft, source)
    return None


#: The file kinds that may accompany a Pacemaker configuration in any format.
COMPANION_KINDS = frozenset({"corosync.conf", "drbd.conf", "ha.cf", "authkeys", "cluster.conf"})


def _convert_files(draft: Draft, files: Files) -> None:
    source, corosync = files["cib"][0], find_corosync_conf(draft, files)
    import_cib(draft, source, upgrade_cib(parse_xml(source)), corosync)


register_file_kind(
    FileKind(
        name="cib",
        order=60,
        label="a CIB (cibadmin --query)",
        tags=("cib", "configuration"),
        read=_convert_files,
        companions=COMPANION_KINDS,
    )
)
