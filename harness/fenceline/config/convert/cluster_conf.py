"""Convert a cluster.conf of cman and rgmanager to a topology.

The file is translated to a CIB and a corosync.conf, as for ``adopt``, and the CIB converter does the rest. This module
reports what the translation drops, and passes on the few settings that a topology expresses better than that CIB.
In a note, "not expressed" means that the topology leaves the setting out.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from fenceline.config.convert.cluster_conf_cib import KNOWN_ATTRIBUTES, CibTranslation, TranslatedService, status_action
from fenceline.config.convert.cman import note_cman_settings, note_unknown_attributes
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import FileKind, register_file_kind
from fenceline.config.convert.pacemaker.cib import import_cib
from fenceline.config.formats.cib.builder import add_pairs, remove_pairs, set_pairs
from fenceline.config.formats.cluster_conf import (
    LOWEST_PRIORITY,
    by_name,
    cman_as_corosync_conf,
    differing_fence_actions,
    domain_priority,
    is_flag_set,
    section_items,
    service_resources,
    shared_resources,
)
from fenceline.config.formats.names import identifier
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.core.errors import FencelineError
from fenceline.model import booleans

_SECTIONS = ("cman", "clusternodes", "fencedevices", "fence_daemon", "totem", "quorumd", "rm", "logging", "fence_xvmd")
#: By element: the attributes that reach the topology, have no effect on failover, or get a note of their own.
_KNOWN = KNOWN_ATTRIBUTES | {
    "service": {"name", "domain", "recovery", "autostart", "exclusive", "depend", "depend_mode"},
    "nfsclient": {"name", "ref", "path", "options", "fsid"},
    "drbd": {"name", "ref", "resource"},
    **dict.fromkeys(("fs", "clusterfs"), KNOWN_ATTRIBUTES["fs"] | {"force_fsck"}),
}
_RECOVERY_POLICIES = ("restart", "relocate", "restart-disable", "disable")


def import_cluster_conf(draft: Draft, source: Source) -> Draft:
    """Fill ``draft`` from the cluster.conf ``source``.

    Raises:
        FencelineError: If the file has no nodes or no services, or a value is invalid.
    """
    root = parse_xml(source)
    _read_nodes(draft, source, root)
    rm = root.first("rm")
    if rm is None or not any(rm.all("service", "vm")):
        raise FencelineError(f"{source.name} has no service in <rm>")
    _note_cluster_settings(draft, source, root)
    _note_services(draft, source, rm)
    _normalise_domains(draft, source, root, rm)
    translation = CibTranslation(root, skipped_agents=())
    _remove_runtime_defaults(translation)
    _set_fencing(draft, source, root, translation.configuration)
    for service in translation.services:
        _adapt_storage_resources(draft, source, service)
    import_cib(draft, source, translation.configuration, (source, cman_as_corosync_conf(root)))
    _set_recovery(draft, source, translation.services)
    return draft


def _read_nodes(draft: Draft, source: Source, root: Element) -> None:
    """Add the members to ``draft``, and remove those without a name from ``root``."""
    for block in root.all("clusternodes"):
        block.children = [node for node in block.children if node.get("name")]
    nodes = section_items(root, "clusternodes", "clusternode")
    if not nodes:
        raise FencelineError(f"{source.name} names no clusternode")
    for index, node in enumerate(nodes):
        name = node.get("name")
        if any(earlier.get("name") == name for earlier in nodes[:index]):
            draft.note(source.at(node.line), f"the clusternode {name} is listed twice")
        note_unknown_attributes(draft, source, node, _KNOWN["clusternode"], name)
        for child in node.all("multicast"):
            draft.note(source.at(child.line), f"<multicast> of {name}: the topology uses knet for heartbeats")
        for child in node.all("altname"):
            note_unknown_attributes(draft, source, child, _KNOWN["altname"], f"<altname> of {name}")
        for child in node.all("unfence"):
            draft.note(source.at(child.line), f"<unfence> of {name}: not expressed")
    for name, node in by_name(root, "clusternodes", "clusternode").items():
        draft.node(name, source.at(node.line))


def _note_cluster_settings(draft: Draft, source: Source, root: Element) -> None:
    cman, totem, disk = root.first("cman"), root.first("totem"), root.first("quorumd")
    if totem is None or not totem.get("token"):
        draft.note(source.name, "totem has no token: cman's default of 10s is used")
    if cman is not None and cman.get("two_node", "0") not in ("0", "1"):
        draft.note(source.at(cman.line), f"cman two_node={cman.get('two_node')}: no effect: only 1 enables it")
    if disk is not None:
        draft.note(
            source.at(disk.line), f"quorum disk {disk.get('label') or disk.get('device')}: replaced by a quorum device"
        )
    note_cman_settings(draft, source, root)
    for section in root.children:
        if section.tag not in _SECTIONS:
            draft.note(source.at(section.line), f"<{section.tag}>: not expressed")


def _note_services(draft: Draft, source: Source, rm: Element) -> None:
    """Add a note for everything in ``<rm>`` that the translation drops."""
    note_unknown_attributes(draft, source, rm, _KNOWN["rm"], "rm")
    for child in rm.children:
        if child.tag == "service":
            _note_service(draft, source, rm, child)
        elif child.tag not in ("vm", "failoverdomains", "resources"):
            draft.note(source.at(child.line), f"<{child.tag}> {child.get('name')}: not expressed")
    referenced = {(element.tag, element.get("ref")) for element in rm.walk()}
    used_domains = {child.get("domain").lower() for child in rm.children}
    unused = [(resource, key[1]) for key, resource in shared_resources(rm).items() if key not in referenced]
    unused += [
        (domain, domain.get("name"))
        for domain in section_items(rm, "failoverdomains", "failoverdomain")
        if domain.get("name").lower() not in used_domains
    ]
    for element, name in unused:
        draft.note(source.at(element.line), f"<{element.tag}> {name}: no service uses it")


def _note_service(draft: Draft, source: Source, rm: Element, service: Element) -> None:
    location, name, shared = source.at(service.line), service.get("name") or "service", shared_resources(rm)
    note_unknown_attributes(draft, source, service, _KNOWN["service"], name)
    if not booleans.RGMANAGER.is_false(service.get("exclusive", "0")):
        draft.note(location, f"{name}: exclusive: not expressed: other services may run on the same node")
    if service.get("depend") and service.get("depend_mode", "hard") != "hard":
        draft.note(
            location,
            f"{name}: depend_mode={service.get('depend_mode')}: not expressed: it is stopped when "
            f"{service.get('depend').rpartition(':')[2]} stops",
        )
    for element in service.walk():
        if element.get("ref") and (element.tag, element.get("ref")) not in shared:
            draft.note(
                source.at(element.line), f"{name}: <{element.tag} ref={element.get('ref')!r}> is not defined; left out"
            )
    resources = service_resources(service, shared)
    if not resources:
        draft.note(location, f"{name} has no resources; left out")
    for element, definition in resources:
        if element is not definition:
            note_unknown_attributes(
                draft, source, element, {"ref"}, f"{name}: <{element.tag} ref={element.get('ref')}>"
            )
        _note_resource(draft, source, element, definition)


def _note_resource(draft: Draft, source: Source, element: Element, definition: Element) -> None:
    location, name = source.at(definition.line), definition.get("name") or definition.get("address") or definition.tag
    note_unknown_attributes(draft, source, definition, _KNOWN.get(definition.tag, {"name", "ref"}), name)
    if definition.tag == "clusterfs":
        draft.note(location, f"clusterfs {name}: mounted only where its service runs")
    if not booleans.RGMANAGER_AGENT.is_false(definition.get("self_fence", "0")):
        draft.note(location, f"{name}: self_fence: a node that cannot release it is fenced by the others instead")
    for action in (*element.all("action"), *definition.all("action")):
        known = _KNOWN["action"] if action is status_action(element, definition) else ()
        if dropped := [f"{key}={action.get(key)}" for key in sorted(action.attributes) if key not in known]:
            draft.note(source.at(action.line), f"{name}: action {' '.join(dropped)}: not expressed")


def _normalise_domains(draft: Draft, source: Source, root: Element, rm: Element) -> None:
    """Rewrite domain names, node names and priorities in ``rm`` to what rgmanager takes them for (fo_domain.c)."""
    domains = section_items(rm, "failoverdomains", "failoverdomain")
    members = {draft.known_node(name): name for name in by_name(root, "clusternodes", "clusternode")}
    used: dict[str, Element] = {}
    for service in rm.all("service"):
        name = service.get("domain")
        if domain := next((domain for domain in domains if name and domain.get("name").lower() == name.lower()), None):
            service.attributes["domain"] = domain.get("name")
            used[domain.get("name")] = domain
        elif name:
            draft.note(
                source.at(service.line), f"the failover domain {name} does not exist: the service may run on any node"
            )
    for name, domain in used.items():
        entries: dict[str, Element] = {}
        for entry in domain.all("failoverdomainnode"):
            if member := members.get(draft.known_node(entry.get("name"))):
                priority = _priority(draft, source, entry)
                entries.setdefault(member, Element(entry.tag, {"name": member, "priority": priority}, entry.line))
            else:
                draft.note(
                    source.at(entry.line), f"{entry.get('name')} in the failover domain {name} is not a clusternode"
                )
        domain.children = list(entries.values())
        if not entries:
            domain.attributes["restricted"] = "0"
        if is_flag_set(domain, "ordered") and len({entry.get("priority") for entry in domain.children}) < len(entries):
            draft.note(
                source.at(domain.line),
                f"the failover domain {name} has nodes with the same priority: in an ordered topology domain, the "
                "first of them is preferred",
            )


def _priority(draft: Draft, source: Source, entry: Element) -> str:
    text = entry.get("priority", "0")
    priority = str(domain_priority(entry))
    if text != priority and priority == "0":
        draft.note(
            source.at(entry.line),
            f"{entry.get('name')}: priority {text} is not between 1 and {LOWEST_PRIORITY}: rgmanager uses 0, which "
            "ranks before 1",
        )
    return priority


def _remove_runtime_defaults(translation: CibTranslation) -> None:
    """Remove the settings that the translation adds for Pacemaker's sake. They would get notes that match no input
    line."""
    for element in translation.configuration.walk():
        if element.tag == "crm_config":
            remove_pairs(element, "cluster_property_set", ["stonith-timeout"])
            add_pairs(element, "cluster_property_set", [("no-quorum-policy", "stop")], element.line)
        elif element.get("class") == "stonith":
            element.children = list(element.all("instance_attributes"))
        elif element.tag == "op":
            element.attributes = {key: element.get(key) for key in ("name", "interval")}
    for service in translation.services:
        remove_pairs(service.group, "meta_attributes", ["migration-threshold", "failure-timeout"])
        if any(pair.get("name") == "resource-stickiness" and pair.get("value") == "0" for pair in service.group.walk()):
            # rgmanager never moves a service just to spread the load. Stickiness 1 prevents that, but not failback.
            add_pairs(service.group.children[0], "meta_attributes", [("resource-stickiness", "1")], service.group.line)


def _set_fencing(draft: Draft, source: Source, root: Element, configuration: Element) -> None:
    """Set stonith-enabled, and add notes on the nodes' ``<device>`` elements."""
    devices = by_name(root, "fencedevices", "fencedevice")
    if not devices:
        draft.note(source.name, "there is no fencedevice: nodes are not fenced")
    used = set()
    for node in by_name(root, "clusternodes", "clusternode").values():
        methods = [list(method.all("device")) for method in section_items(node, "fence", "method")]
        for use in (use for method in methods for use in method):
            used.add(use.get("name"))
            note_unknown_attributes(draft, source, use, _KNOWN["device"], f"device {use.get('name')}")
            if devices and use.get("name") not in devices:
                draft.note(source.at(use.line), f"{use.get('name')} is not a fencedevice: replaced by a virtual BMC")
    for node, message in differing_fence_actions(root):
        draft.note(source.at(node.line), message)
    for name, device in devices.items():
        if name not in used:
            draft.note(source.at(device.line), f"<fencedevice> {name}: no node uses it")
    properties = {"stonith-enabled": "true" if devices else "false"}
    set_pairs(next(configuration.all("crm_config")), "cluster_property_set", properties.items(), root.line)
    for element in configuration.walk():
        if element.get("class") == "stonith":
            remove_pairs(element, "instance_attributes", ["action", "option"])


def _adapt_storage_resources(draft: Draft, source: Source, service: TranslatedService) -> None:
    """Turn the translation's NFS and DRBD primitives into forms that the CIB converter knows."""
    definitions = service.definitions.values()
    mountpoint = next((resource.get("mountpoint") for resource in definitions if resource.get("mountpoint")), "")
    has_nfs_server = False
    for primitive in list(service.group.all("primitive")):
        resource = service.definitions[primitive.get("id")]
        if resource.tag == "drbd" or (resource.tag in ("nfsexport", "nfsserver") and has_nfs_server):
            service.group.children.remove(primitive)
        if resource.tag in ("nfsexport", "nfsserver"):
            primitive.attributes["type"], has_nfs_server = "nfsserver", True
        elif resource.tag == "nfsclient":
            set_pairs(
                primitive,
                "instance_attributes",
                [
                    ("directory", resource.get("path") or mountpoint),
                    ("fsid", resource.get("fsid")),
                    ("options", resource.get("options")),
                ],
                resource.line,
            )
        elif resource.tag == "drbd":
            _add_drbd_resource(draft, source, resource, list(definitions))


def _add_drbd_resource(draft: Draft, source: Source, drbd: Element, resources: Sequence[Element]) -> None:
    """Add a DRBD resource. Unless drbd.conf names its device, assume the next /dev/drbd* used in ``resources``."""
    # ``drbd_devices`` has the key "drbddisk::NAME" for each known resource, besides its device paths.
    is_in_drbd_conf = f"drbddisk::{drbd.get('resource')}" in draft.drbd_devices
    name = draft.drbd_resource(drbd.get("resource"), source.at(drbd.line))
    devices = [
        resource.get("device")
        for resource in resources[resources.index(drbd) :]
        if resource.get("device").startswith("/dev/drbd")
    ]
    if devices and not is_in_drbd_conf:
        draft.drbd_devices.setdefault(devices[0], name)


def _set_recovery(draft: Draft, source: Source, services: Sequence[TranslatedService]) -> None:
    """Copy each service's recovery policy. A topology has the same four policies as rgmanager."""
    names = [identifier(service.group.get("id"), "service") for service in services]
    counts = Counter(names)
    for service, name in zip(services, names, strict=True):
        recovery = service.source.get("recovery", "restart")
        if recovery == "restart" or name not in draft.raw["services"]:
            continue
        if recovery in _RECOVERY_POLICIES and counts[name] == 1:
            draft.raw["services"][name]["recovery"] = recovery
        else:
            draft.note(
                source.at(service.source.line),
                f"{service.source.get('name')}: recovery {recovery}: replaced by restart",
            )


register_file_kind(
    FileKind(
        name="cluster.conf",
        order=100,
        tags=("cluster",),
        companions=frozenset({"drbd.conf"}),
        read=lambda draft, files: import_cluster_conf(draft, files["cluster.conf"][0]),
    )
)
