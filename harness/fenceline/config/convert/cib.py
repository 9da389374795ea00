"""A CIB (cibadmin --query), with or without its corosync.conf, as a topology; see Pacemaker Explained."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.values import (
    NODE_STATES,
    Settings,
    node_attribute_note,
    convert_duration,
    is_true,
    resolve_references,
    is_default,
    read_settings,
)
from fenceline.config.convert.cman import below_pacemaker
from fenceline.config.convert.pacemaker.corosync import are_listed_by_address, import_corosync, nodelist_nodes, parse_corosync
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.fencedevices import hosts_of
from fenceline.config.formats.ha_cf import as_corosync_conf
from fenceline.config.convert.file_kinds import FileKind, Files, register_file_kind
from fenceline.config.formats.cib.upgrade import upgrade_cib
from fenceline.config.convert.operations import USUAL
from fenceline.config.convert.resources import Resources
from fenceline.config.formats.source import Source
from fenceline.config.formats.cib.tags import expand_tags
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.core.errors import FencelineError

_SILENT = frozenset({"cluster-infrastructure", "cluster-name", "dc-version", "have-watchdog", "last-lrm-refresh",
                     "symmetric-cluster", "stonith-enabled", "default-resource-stickiness", "expected-quorum-votes",
                     "priority-fencing-delay"})
#: What Pacemaker does anyway: to say so says nothing.
_DEFAULTS = {("startup-fencing", "true"), ("stop-all-resources", "false"), ("stop-orphan-resources", "true"),
             ("stop-orphan-actions", "true"), ("remove-after-stop", "false"), ("placement-strategy", "default"),
             ("enable-acl", "false"), ("batch-limit", "0"), ("node-health-strategy", "none"),
             ("stonith-watchdog-timeout", "0")}
_SECTIONS = ("crm_config", "nodes", "resources", "constraints", "rsc_defaults", "op_defaults")


def import_cib(draft: Draft, source: Source, root: Element,
               corosync: tuple[Source, Directive] | None = None) -> Draft:
    """Fills ``draft`` with what the CIB ``root`` of ``source`` describes.

    Raises:
        FencelineError: there are no nodes or no resources in it, or a value is none.
    """
    found = root if root.tag == "configuration" else root.first("configuration")
    if found is None:
        raise FencelineError(f"{source.name} has no <configuration>: it is no whole CIB")
    draft.raw["stack"] = {"kind": "pacemaker"}
    named = expand_tags(found)
    resolve_references(draft, source, found)
    ids = _nodes(draft, source, found)
    listed = nodelist_nodes(corosync[1]) if corosync else []
    if not draft.cluster_nodes and (not listed or are_listed_by_address(listed)):
        who, names = mentioned(found, draft.drbd_hosts, len(listed))
        for name, line in names.items():
            draft.note(source.name, f"it lists no node: here they are those that {who} name: {', '.join(names)}")
            draft.node(name, source.at(line) if line else source.name)
    for name, word, value, line in until_restart(root):
        draft.note(source.at(line), f"attribute {word}={value} of the node {name}, until it restarts: not expressed: "
                                    f"{NODE_STATES[word]} there, here it is")
    links = import_corosync(draft, *corosync, ids) if corosync else 1
    if not draft.cluster_nodes:
        raise draft.error_with_notes(f"{source.name} names no node: take it from a cluster that runs (cibadmin --query), or "
                            "give a corosync.conf with a nodelist along")
    told = read_settings(draft, source, _gathered(found, "crm_config"), "cluster_property_set")
    called = {_property(name): name for name in told}
    properties = {word: told[name] for word, name in called.items()}
    defaults = {name.replace("_", "-"): told for name, told in read_settings(
        draft, source, _gathered(found, "rsc_defaults"), "meta_attributes").items()}
    _properties(draft, properties, defaults, called)
    if corosync is None:
        quorum = draft.raw["stack"].setdefault("quorum", {})
        quorum["policy"] = "two_node" if len(draft.cluster_nodes) == 2 else "majority"
        draft.note(source.name, f"a CIB says nothing of votes, timing and links: quorum {quorum['policy']}, token 1s, "
                                "one heartbeat network (give corosync.conf along)")
    Resources(draft, source, found, defaults, properties).services()
    if not draft.raw["services"]:
        raise draft.error_with_notes(f"{source.name}: nothing of its resources can be expressed")
    for section in found.children:
        is_said = section.tag == "fencing-topology" and draft.raw["fencing"]["method"] == "levels"
        if section.tag not in _SECTIONS and not is_said:
            for one in (one for one in section.children if one.tag != "tag" or one.get("id") not in named):
                draft.note(source.at(one.line), f"<{section.tag}>: {_called(one)}: not expressed")
    for name, (value, place) in read_settings(draft, source, _gathered(found, "op_defaults"), "meta_attributes").items():
        if not is_default(USUAL, name, value):
            draft.note(place, f"op_defaults {name}={value}: not expressed: operations have Fenceline's own")
    return draft.finish(links)


def _called(one: Element) -> str:
    """What to call an element of a section that is not read."""
    if one.tag != "fencing-level":
        return one.get("id") or one.tag
    nodes = one.get("target") or one.get("target-pattern") or f"{one.get('target-attribute')}={one.get('target-value')}"
    return f"level {one.get('index')} of {nodes}: {one.get('devices')}"


def _gathered(configuration: Element, tag: str) -> Element:
    """All sections ``tag`` as one."""
    return Element(tag, {}, 1, [one for block in configuration.all(tag) for one in block.children])


def _nodes(draft: Draft, source: Source, configuration: Element) -> dict[str, str]:
    """Makes the members; {id of a node: its machine}."""
    ids = {}
    # what a rule asks for is said by where services may run
    asked = {one.get("attribute") for block in configuration.all("constraints") for one in block.walk()
             if one.tag == "expression"}
    for node in (one for block in configuration.all("nodes") for one in block.all("node")):
        name = node.get("uname")
        if node.get("type") in ("remote", "ping"):
            draft.note(source.at(node.line), f"{name} is a {node.get('type')} node: not expressed")
        elif name:
            ids[node.get("id")] = draft.node(name, source.at(node.line))
            for word, (value, place) in read_settings(draft, source, node, "instance_attributes").items():
                if word not in asked and (told := node_attribute_note(name, word, value)):
                    draft.note(place, told)
            for one in node.all("utilization"):
                draft.note(source.at(one.line), f"utilization of the node {name}: not expressed")
    ids.pop("", None)
    return ids


def mentioned(configuration: Element, hosts: Iterable[str], listed: int = 0) -> tuple[str, dict[str, int]]:
    """The members where nobody names them, as (who names them, {name: line, or 0}): the ``hosts`` of DRBD's files, or
    the nodes of the constraints, those that fencing devices are for, or the replicas of a database, if they are more
    than one, and as many as are ``listed`` by their addresses, if any are."""
    named = {name: one.line for block in configuration.all("constraints") for one in block.walk() for name in (
        one.get("node"), one.get("value") if one.get("attribute") == "#uname" else "") if name}
    fenced = {name: one.line for block in configuration.all("resources") for one in block.walk()
              if one.tag == "primitive" and one.get("class") == "stonith" for name in hosts_of(one)}
    replicas = {name: one.line for block in configuration.all("resources") for one in block.walk()
                if one.tag == "nvpair" and one.get("name") == "node_list" for name in one.get("value").split()}
    for who, found in (("DRBD's files", dict.fromkeys(hosts, 0)), ("its constraints", named),
                       ("its fencing devices", fenced), ("its databases", replicas)):
        if len(found) == listed if listed else len(found) > 1:
            return who, dict(sorted(found.items())) if listed else found
    return "", {}


def until_restart(root: Element) -> Iterator[tuple[str, str, str, int]]:
    """(node, standby or maintenance, its value, the line) of what is set in the status of a whole CIB."""
    for state in (state for block in root.all("status") for state in block.all("node_state")):
        for one in state.walk():
            if one.tag == "nvpair" and one.get("name") in NODE_STATES and is_true(
                    {"it": (one.get("value"), "")}, "it", False):
                yield state.get("uname"), one.get("name"), one.get("value"), one.line


def _property(name: str) -> str:
    """``name`` as it was called before Pacemaker 3, whatever version it is of."""
    word = name.replace("_", "-")
    return "stonith-" + word.removeprefix("fencing-") if word.startswith("fencing-") else word


def _properties(draft: Draft, properties: Settings, defaults: Settings, called: dict[str, str]) -> None:
    stack, fencing = draft.raw["stack"], draft.raw["fencing"]
    fencing["method"] = "ipmi" if is_true(properties, "stonith-enabled", True) else "none"
    for name, (value, place) in properties.items():
        if name == "no-quorum-policy":
            word = "suicide" if value.lower() == "fence" else value.lower()
            if word not in ("stop", "freeze", "ignore", "suicide"):
                draft.note(place, f"no-quorum-policy {value}: stop in its place")
            else:
                stack.setdefault("quorum", {})["without_quorum"] = word
        elif name == "stonith-action":
            fencing["action"] = "off" if value.lower() in ("off", "poweroff") else "reboot"
        elif name == "stonith-timeout":
            fencing["timeout"] = convert_duration(draft, value, place)
        elif name == "dc-deadtime":
            stack["dc_deadtime"] = convert_duration(draft, value, place)
        elif name == "start-failure-is-fatal":
            stack["start_failure_is_fatal"] = is_true(properties, name, True)
        elif name == "maintenance-mode":
            if is_true(properties, name, False):
                draft.note(place, "maintenance-mode: a cluster that comes up is not in it")
        elif name not in _SILENT and not is_default(_DEFAULTS, name, value):
            draft.note(place, f"{called[name]}={value}: not expressed")
    for name, (value, place) in defaults.items():
        if name == "migration-threshold":
            stack["migration_threshold"] = 0 if value.upper().endswith("INFINITY") else draft.parse_number(value, place)
            if value.strip() == "0":
                draft.note(place, "migration-threshold=0: there a start that fails is tried again on the same node for "
                                  "ever: here it is tried on another one")
        elif (name, value.lower()) == ("target-role", "stopped"):
            draft.note(place, "rsc_defaults: what says nothing else is stopped (target-role): here it starts")
        elif name != "resource-stickiness" and not is_default(USUAL, name, value) and not (
                name == "priority" and "priority-fencing-delay" in properties):
            draft.note(place, f"rsc_defaults {name}={value}: not expressed")


def corosync_of(draft: Draft, files: Files) -> tuple[Source, Directive] | None:
    """The corosync.conf among ``files``, or what heartbeat's ha.cf or cman's cluster.conf says in its place,
    read; None where there is none."""
    for one in files.get("corosync.conf", ()):
        return one, parse_corosync(one)
    for one in files.get("ha.cf", ()):
        return one, as_corosync_conf(draft, one)
    for one in files.get("cluster.conf", ()):
        return one, below_pacemaker(draft, one)
    return None


#: What is read beside a configuration of Pacemaker, whichever way that is written.
BESIDE = frozenset({"corosync.conf", "drbd.conf", "ha.cf", "authkeys", "cluster.conf"})


def _read(draft: Draft, files: Files) -> None:
    source, corosync = files["cib"][0], corosync_of(draft, files)
    import_cib(draft, source, upgrade_cib(parse_xml(source)), corosync)


register_file_kind(FileKind(name="cib", order=60, label="a CIB (cibadmin --query)", tags=("cib", "configuration"), read=_read,
                   companions=BESIDE))
