"""Translate a cluster.conf to a CIB with the same failover domains, recovery, fencing levels and start order.

Current distributions have neither cman nor rgmanager, so ``fenceline adopt`` and ``lint`` both work on this
CIB. Every element keeps the number of the cluster.conf line that it came from.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator

from fenceline.config.formats.cib.builder import CibBuilder, Word, add_element, add_operation, add_pairs
from fenceline.config.formats.cib.fencing import CONNECTION_PARAMETERS, MANUAL_AGENTS
from fenceline.config.formats.cib.values import format_pair, parse_seconds
from fenceline.config.formats.cluster_conf import (
    by_name,
    common_fence_action,
    domain_priority,
    is_flag_set,
    section_items,
    service_resources,
    shared_resources,
)
from fenceline.config.formats.xml_tree import Element
from fenceline.model import booleans

#: Higher than any domain preference (at most 1000), and lower than the INFINITY that `crm_resource --move` sets.
_NO_FAILBACK_STICKINESS = "10000"
#: The ocf:heartbeat agent for each rgmanager resource type that has one.
_AGENTS = {
    "ip": "IPaddr2",
    "fs": "Filesystem",
    "netfs": "Filesystem",
    "clusterfs": "Filesystem",
    "lvm": "LVM",
    "vm": "VirtualDomain",
    "nfsexport": "exportfs",
    "nfsclient": "exportfs",
}
_FILESYSTEM_ATTRIBUTES = {
    "name",
    "ref",
    "device",
    "mountpoint",
    "fstype",
    "options",
    "fsid",
    "force_unmount",
    "self_fence",
}
#: By element: the attributes that are translated, or that have no effect on failover.
KNOWN_ATTRIBUTES = {
    "cluster": {"name", "config_version", "alias"},
    "cman": {"expected_votes", "two_node"},
    "totem": {"token", "consensus"},
    "clusternode": {"name", "nodeid", "votes"},
    "altname": {"name"},
    "method": {"name"},
    "device": {"name", "delay", "action", "option", *CONNECTION_PARAMETERS},
    "rm": {"log_level", "log_facility"},
    "failoverdomain": {"name", "ordered", "restricted", "nofailback"},
    "failoverdomainnode": {"name", "priority"},
    "service": {"name", "domain", "autostart", "recovery", "max_restarts", "restart_expire_time", "depend"},
    "ip": {"address", "ref"},
    "action": {"name", "interval"},
    "fence_daemon": {"post_fail_delay", "clean_start"},
    "fs": _FILESYSTEM_ATTRIBUTES,
    "clusterfs": _FILESYSTEM_ATTRIBUTES,
    "netfs": {"name", "ref", "host", "export", "mountpoint", "fstype", "options", "force_unmount"},
    "script": {"name", "ref", "file"},
    "drbd": {"name", "ref", "resource"},
    "lvm": {"name", "ref", "vg_name", "lv_name", "self_fence"},
}
#: Elements whose attributes are never reported as untranslated.
_UNCHECKED_ELEMENTS = (
    "logging",
    "logging_daemon",
    "fence",
    "clusternodes",
    "fencedevices",
    "failoverdomains",
    "resources",
    "fencedevice",
)


class CibTranslation:
    """The CIB for the cluster.conf ``root``. Fence devices that need an operator are left out.

    Attributes:
        configuration: The CIB's ``configuration`` element.
    """

    def __init__(self, root: Element) -> None:
        self._builder = CibBuilder()
        self.configuration = self._builder.root
        self._members = by_name(root, "clusternodes", "clusternode")
        for name, node in self._members.items():
            add_element(self._builder.section("nodes"), "node", node.line, id=node.get("nodeid"), uname=name)
        has_cluster_filesystem = any(element.tag == "clusterfs" for element in root.walk())
        add_pairs(
            self._builder.section("crm_config"),
            "cluster_property_set",
            [
                ("stonith-enabled", "true"),
                ("stonith-timeout", "120s"),
                ("cluster-name", root.get("name", "cman")),
                ("no-quorum-policy", "freeze" if has_cluster_filesystem else "stop"),
                *([("stonith-action", "off")] if common_fence_action(root) == "off" else []),
            ],
            root.line,
        )
        devices = {
            device.get("name"): device
            for device in section_items(root, "fencedevices", "fencedevice")
            if device.get("agent") not in MANUAL_AGENTS
        }
        methods = {name: section_items(node, "fence", "method") for name, node in self._members.items()}
        self._add_fencing_levels(methods, devices)
        for name, device in devices.items():
            uses = [
                (host, use)
                for host in methods
                for method in methods[host]
                for use in method.all("device")
                if use.get("name") == name
            ]
            if uses:
                self._add_fence_device(device, uses)
        rm = root.first("rm") or Element("rm", {}, 1)
        self._shared = shared_resources(rm)
        self._reference_counts = Counter((element.tag, element.get("ref")) for element in rm.walk())
        domains = {name.lower(): domain for name, domain in by_name(rm, "failoverdomains", "failoverdomain").items()}
        for service in rm.all("service", "vm"):
            self._add_service(service, domains.get(service.get("domain").lower()))

    def _add_fencing_levels(self, methods: dict[str, list[Element]], devices: Collection[str]) -> None:
        """Add a level for each fence method, unless every node has just one method with one device."""

        def device_names(method: Element) -> list[str]:
            return list(dict.fromkeys(use.get("name") for use in method.all("device")))

        if not any(
            len(node_methods) > 1 or any(len(device_names(method)) > 1 for method in node_methods)
            for node_methods in methods.values()
        ):
            return
        for host, node_methods in methods.items():
            for index, method in enumerate(node_methods, 1):
                if ids := dict.fromkeys(_cib_id(name) for name in device_names(method) if name in devices):
                    add_element(
                        self._builder.section("fencing-topology"),
                        "fencing-level",
                        method.line,
                        index=str(index),
                        target=host,
                        devices=",".join(ids),
                    )

    def _add_fence_device(self, device: Element, uses: list[tuple[str, Element]]) -> None:
        """Add a ``<fencedevice>``. ``uses`` has (node name, ``<device>``) for each reference to it."""
        ports: dict[str, list[str]] = {}
        delays: dict[str, str] = {}
        line = uses[0][1].line
        for host, use in uses:
            host_ports, port = ports.setdefault(host, []), use.get("port") or use.get("plug")
            if port and port not in host_ports:
                host_ports.append(port)
            if use.get("delay"):
                delays[host], line = use.get("delay"), use.line
        pairs = [(name, value) for name, value in device.attributes.items() if name not in ("name", "agent", "delay")]
        if any(ports.values()):
            pairs.append((Word("pcmk_host_map", line), ";".join(f"{host}:{','.join(ports[host])}" for host in ports)))
        else:
            pairs.append((Word("pcmk_host_list", line), " ".join(ports)))
        if delays:
            pairs.append(
                (Word("pcmk_delay_base", line), ";".join(f"{host}:{delays.get(host, '0')}s" for host in ports))
            )
        elif device.get("delay"):
            pairs.append(("pcmk_delay_base", f"{device.get('delay')}s"))
        primitive = add_element(
            self._builder.section("resources"),
            "primitive",
            device.line,
            id=_cib_id(device.get("name")),
            **{"class": "stonith"},
            type=device.get("agent"),
        )
        add_pairs(primitive, "instance_attributes", pairs, device.line)
        add_operation(primitive, ["monitor", "interval=60s", "timeout=60s"], device.line)

    def _add_service(self, service: Element, domain: Element | None) -> None:
        """Add a group for the service, and the constraints for its domain and its dependency."""
        group_id = _cib_id(service.get("name") or "service")
        resources = service_resources(service, self._shared) if service.tag == "service" else [(service, service)]
        added = {self._add_primitive(service, group_id, *resource): resource[0] for resource in resources}
        mirrors = {name: self._add_drbd_clone(name, added[name].line) for name in added if added[name].tag == "drbd"}
        group = self._builder.wrap([name for name in added if name not in mirrors], "group", group_id, service.line)
        if group is None:
            return
        for name, clone in mirrors.items():
            constraint, line = self._builder.constraint, added[name].line
            primary = {"with_rsc": clone, "with_rsc_role": "Promoted"}
            constraint("rsc_colocation", f"{clone}-with", line, rsc=group_id, score="INFINITY", **primary)
            promotion = {"first": clone, "first_action": "promote"}
            constraint("rsc_order", f"{clone}-first", line, then=group_id, then_action="start", **promotion)
        add_pairs(group, "meta_attributes", _meta_attributes(service, domain), service.line)
        if domain is not None:
            self._add_locations(group_id, domain)
        if service.get("depend"):
            self._builder.constraint(
                "rsc_order",
                f"{group_id}-depends",
                service.line,
                then=group_id,
                first=_cib_id(service.get("depend").rpartition(":")[2]),
            )

    def _add_drbd_clone(self, name: str, line: int) -> str:
        """Put the primitive ``name`` into a promotable clone, which ocf:linbit:drbd needs, and return that one's id."""
        clone = self._builder.wrap([name], "clone", f"{name}-clone", line)
        assert clone is not None
        add_pairs(clone, "meta_attributes", [("promotable", "true"), ("notify", "true"), ("clone-max", "2")], line)
        return clone.get("id")

    def _add_primitive(self, service: Element, group_id: str, element: Element, definition: Element) -> str:
        """Add one resource of ``service``, and return its id."""
        name = definition.get("name") or definition.get("address").split("/")[0] or definition.tag
        primitive_id = f"{group_id}-{_cib_id(name)}"
        while self._builder.find(primitive_id):
            primitive_id += "-x"
        primitive = add_element(
            self._builder.section("resources"), "primitive", element.line, id=primitive_id, **_agent(definition)
        )
        # If several services share a definition, a diagnostic must point at each reference.
        line = definition.line if self._reference_counts[element.tag, element.get("ref")] == 1 else element.line
        add_pairs(
            primitive,
            "instance_attributes",
            ((Word(key, line), value) for key, value in _parameters(definition)),
            element.line,
        )
        status = status_action(element, definition)
        default_interval_s = 20 if definition.tag == "ip" else 30
        interval_s = parse_seconds(status.get("interval")) if status else default_interval_s
        on_fail = ["on-fail=stop"] if service.get("recovery") in ("disable", "restart-disable") else []
        for action in ("start", "stop"):
            add_operation(primitive, [action, "interval=0s", "timeout=120s"], element.line)
        add_operation(primitive, ["monitor", f"interval={interval_s:g}s", "timeout=120s", *on_fail], element.line)
        if definition.tag == "drbd":  # each role needs a monitor with an interval of its own
            monitor = ["monitor", f"interval={(interval_s or 0) + 1:g}s", "role=Promoted", "timeout=120s", *on_fail]
            add_operation(primitive, monitor, element.line)
        return primitive_id

    def _add_locations(self, group_id: str, domain: Element) -> None:
        entries = {entry.get("name"): entry for entry in domain.all("failoverdomainnode")}
        for node in self._members:
            entry = entries.get(node) or entries.get(node.partition(".")[0])
            if entry is not None:
                # Even the last member ranks before the nodes outside the domain, whose score is 0.
                score = str(max(1, 1000 - 10 * domain_priority(entry)) if is_flag_set(domain, "ordered") else 1000)
            elif is_flag_set(domain, "restricted"):
                score = "-INFINITY"
            else:
                continue
            self._builder.constraint(
                "rsc_location",
                f"{group_id}-on-{_cib_id(node)}",
                (entry or domain).line,
                rsc=group_id,
                node=node,
                score=score,
            )


def status_action(element: Element, definition: Element) -> Element | None:
    """Return the ``<action>`` that sets a resource's monitor interval, if it has one."""
    return next(
        (
            action
            for action in (*element.all("action"), *definition.all("action"))
            if action.get("name") in ("status", "monitor") and parse_seconds(action.get("interval"))
        ),
        None,
    )


def untranslated_attributes(root: Element) -> Iterator[tuple[Element, list[str]]]:
    """Yield each element that has attributes without an equivalent in the CIB, with those as ``name=value``."""
    for element in root.walk():
        known = KNOWN_ATTRIBUTES.get(element.tag, {"name", "ref"})
        pairs = [format_pair(name, value) for name, value in element.attributes.items() if name not in known]
        if pairs and element.tag not in _UNCHECKED_ELEMENTS:
            yield element, pairs


def _agent(resource: Element) -> dict[str, str]:
    """Return the class, provider and type. A resource without an equivalent agent gets ``ocf:rgmanager:TYPE``."""
    if resource.tag == "script":
        script = resource.get("file", resource.get("name")).rpartition("/")[2]
        return {"class": "lsb", "type": re.sub(r"\.\w+$", "", script)}
    if resource.tag == "drbd":
        return {"class": "ocf", "provider": "linbit", "type": "drbd"}
    agent = _AGENTS.get(resource.tag)
    return {"class": "ocf", "provider": "heartbeat" if agent else "rgmanager", "type": agent or resource.tag}


def _parameters(resource: Element) -> list[tuple[str, str]]:
    if resource.tag == "ip":
        address, _, prefix = resource.get("address").partition("/")
        return [("ip", address), *([("cidr_netmask", prefix)] if prefix else [])]
    parameters = {}
    if resource.tag == "lvm":
        parameters = {"volgrpname": resource.get("vg_name")}
    elif resource.tag == "drbd":
        parameters = {"drbd_resource": resource.get("resource")}
    elif resource.tag in ("fs", "netfs", "clusterfs"):
        parameters = {
            "device": resource.get("device") or f"{resource.get('host')}:{resource.get('export')}",
            "directory": resource.get("mountpoint"),
            "options": resource.get("options"),
            "fstype": resource.get("fstype", "nfs" if resource.tag == "netfs" else "ext3"),
        }
    return [(name, value) for name, value in parameters.items() if value]


def _meta_attributes(service: Element, domain: Element | None) -> list[tuple[str, str]]:
    """Return the meta attributes that imitate rgmanager's failback, recovery and autostart."""
    fails_back = domain is not None and not is_flag_set(domain, "nofailback")
    meta = [("resource-stickiness", "0" if fails_back else _NO_FAILBACK_STICKINESS)]
    max_restarts = service.get("max_restarts", "0")
    if service.get("recovery") == "relocate":
        meta += [("migration-threshold", "1"), ("failure-timeout", "60s")]
    elif max_restarts != "0":
        meta += [
            ("migration-threshold", str(int(max_restarts) + 1 if max_restarts.isdecimal() else 1)),
            ("failure-timeout", f"{service.get('restart_expire_time', '0')}s"),
        ]
    if booleans.RGMANAGER.is_false(service.get("autostart", "1")):
        meta.append(("target-role", "Stopped"))
    return meta


def _cib_id(name: str) -> str:
    """Return ``name`` as a valid XML id."""
    text = re.sub(r"[^\w.-]", "-", name)
    return text if re.match(r"[A-Za-z_]", text) else f"x-{text}"
