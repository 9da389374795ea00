"""The test cluster for a CIB: its machines, networks and disks, and the software that runs for each resource.

A stub is a dummy that replaces software that the guests lack.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from fenceline.applications.address_responder import ADDRESS_PROBE_PORT
from fenceline.applications.nfs_server import NFS_SETUP
from fenceline.config.adopt.adoption import Adoption, with_files
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.network_layout import Layout
from fenceline.config.adopt.sbd import SbdDisks
from fenceline.config.adopt.software import lvm
from fenceline.config.adopt.software.recipe import OWN_PROGRAM, Recipe, Site
from fenceline.config.adopt.software.selection import assign_ports, real_software
from fenceline.config.adopt.stubs import MODELLED_PARAMETERS, Stub, registers_by_itself
from fenceline.config.adopt.volumes import NFS_HOST, STORAGE_HOST, Volumes
from fenceline.config.convert.validation import validate_topology
from fenceline.config.describe.applications import VOLUME_GROUP, may_listen
from fenceline.config.describe.fencing import uses_reservations, uses_sbd
from fenceline.config.describe.membership import QUORUM_HOST
from fenceline.config.describe.pacemaker import CibCluster
from fenceline.config.describe.resources import Resources, monitor_setting
from fenceline.config.describe.sections import Sections
from fenceline.config.describe.services import CLIENT
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.names import identifier
from fenceline.config.lint.diagnostic import SHOWN_BY_REJOIN, Diagnostic
from fenceline.config.source.agent_catalog import (
    GUEST_AGENTS,
    NFS_SERVERS,
)
from fenceline.config.source.guest_paths import is_guest_path, is_mountpoint
from fenceline.model.addressing import address
from fenceline.model.hardware import HARDWARE
from fenceline.model.installation import cib_changes as changes
from fenceline.model.topology import Topology


class CibTopology(Resources):
    """Builds the topology of the test cluster for ``cluster``, whose resources get a recipe or a stub.

    Args:
        name: The topology's name.
        dispositions: Receives what happened to each line of the input.
        forced_stubs: Ids of resources that get a stub even though their software could run.

    Attributes:
        raw: The topology, as YAML will have it.
        budget: The failover budget of every service.
        real: The recipes of the resources that run for real, by resource id.
        stubs: The stubs, by resource id.
        reserved_disks: The disks on which a lost node's SCSI reservation is revoked. Empty with any other fencing.
        limitations: Behaviours by design that make a scenario fail.
        questions: (location, question, assumed answer) for everything that the input does not say.
    """

    def __init__(
        self, cluster: CibCluster, name: str, dispositions: Dispositions, forced_stubs: frozenset[str]
    ) -> None:
        super().__init__(config := cluster.config)
        self.cluster, self.dispositions = cluster, dispositions
        #: The group entry of each stub that clients can probe, by resource id.
        self._probed_stubs: dict[str, dict[str, Any]] = {}
        self.stubs: dict[str, Stub] = {}
        self.questions: list[tuple[str, str, str]] = []
        self.limitations: list[Diagnostic] = []
        self.layout = Layout(config, cluster.members, dispositions)
        self.volumes = Volumes(config, cluster.members, dispositions, forced_stubs)
        self.sbd_disks = SbdDisks(config, dispositions)
        self.vips = {resource: str(vip) for resource, vip in self.layout.vips.items()}
        self.real = self._real_software(forced_stubs)
        self.known = {resource: recipe.application for resource, recipe in self.real.items()}
        self._ports = assign_ports(config, self.real)
        self._add_question(
            self.cib.source.name,
            "How long does a server take from power-on until its kernel runs?",
            f"{HARDWARE['server'].boot_s:g} s (boot_time)",
        )
        sections, services = cluster.sections_with(self)
        self.budget, self._probed = sections.budget, services.probed.values()
        for location, text in services.unobserved:
            dispositions.record(location, "kept", text)
        for service_name, service in sections.services.items():
            _leave_one_probe(service, services.probed[service_name])
        self._add_disks(sections)
        self.raw: dict[str, Any] = {
            "name": identifier(name, "adopted"),
            "description": "adopted from " + ", ".join(file.name for file in config.files)[:200],
            "form_deadline": sections.form_deadline,
            "networks": self.layout.networks(bool(self.volumes.raw), self.volumes.drbd.network()),
        }
        self.raw["nodes"] = self._nodes(any("client" in service for service in sections.services.values()))
        if self.volumes.raw:
            self.raw["storage"] = self.volumes.raw
        self.raw |= {"stack": with_files(sections.stack), "fencing": sections.fencing, "services": sections.services}

    def _add_disks(self, sections: Sections) -> None:
        """Complete the disks of the file systems, and add those of iSCSI targets and of SBD."""
        volumes, groups = self.volumes, self.volumes.groups.values()
        for service in (service for service in sections.services.values() if "guarantees" in service):
            for entry in service["group"]:
                volumes.enlarge(entry)
        self.real |= {each.id: lvm.recipe(group, groups, self.config) for group in groups for each in group.resources}
        for resource in self.cib.resources:
            if resource.type == "iSCSILogicalUnit" and resource.id in self.real:
                volumes.back(resource)
        self.reserved_disks = volumes.disks() if uses_reservations(self.cib) else []
        if sections.fencing["method"] == "scsi" and not self.reserved_disks:
            sections.fencing["method"] = "ipmi"
        if "luns" in sections.fencing.get("sbd", ()):
            for disk, lun in self.sbd_disks.luns.items():
                volumes.luns().append({"name": lun, "filesystem": None, "size": "16M"})
                volumes.links[disk] = f"/dev/fenceline/{lun}"

    def install(self) -> tuple[Topology, Installation]:
        """Return the valid topology, and what its machines need besides the cluster software's own files.

        Raises:
            FencelineError: If the topology cannot describe the cluster.
        """
        installation = Installation(self.config, self.layout.members, self.layout.new_addresses, self.dispositions)
        topology = validate_topology(self.raw, self.cib.source.name)
        members = self.layout.members.machines if self.volumes.drbd.raw else ()
        addresses = {machine: str(address(topology, machine, "storage")) for machine in members}
        self.volumes.drbd.install(installation, addresses)
        self.volumes.install(installation)
        for resource in self.cib.resources:
            if (recipe := self.real.get(resource.id)) is not None:
                installation.add_recipe(resource, recipe)
                if recipe.entry and resource.id not in self._probed:
                    installation.not_tested.append(f"whether {resource.id} answers: no client probes it")
            elif resource.id in self.stubs:
                installation.add_stub(resource, self.stubs[resource.id])
        real_types = {resource.type for resource in self.cib.resources if resource.id in self.real}
        if real_types & {"exportfs", *NFS_SERVERS}:
            installation.run(*NFS_SETUP)
            if real_types.isdisjoint(NFS_SERVERS):  # The real nodes must start the server at boot.
                installation.run("systemctl --no-block start nfs-server.service")
        return topology, installation

    def adoption(self, installation: Installation) -> Adoption:
        """Return the result, with the ``installation`` that ``install`` began."""
        return Adoption(
            self.raw, installation, self.budget, self.questions, self.limitations, self.layout.new_addresses
        )

    def _add_question(self, location: str, question: str, assumed: str) -> None:
        self.questions.append((location, question, assumed))

    # Software

    def _real_software(self, forced_stubs: frozenset[str]) -> dict[str, Recipe]:
        vips, is_alone = tuple(self.vips.values()), sum(map(may_listen, self.cib.resources)) == 1
        sites = []
        for resource in self.cib.resources:
            application, primary = self.known.get(resource.id, OWN_PROGRAM), self._primary_address(resource)
            sites.append(Site(resource, application, self.config, self.layout, vips, primary, is_alone))
        groups = self.volumes.groups.values()
        # The recipes of the volume groups are completed when their file systems are known.
        real = real_software(sites, forced_stubs) | {
            resource.id: Recipe(application=VOLUME_GROUP) for group in groups for resource in group.resources
        }
        for resource, recipe in (
            (resource, real[resource.id]) for resource in self.cib.resources if resource.id in real
        ):
            self.limitations += filter(None, [recipe.limitation])
            if recipe.assumption:
                self._add_question(resource.location, f"{resource.id}: {recipe.assumption[0]}", recipe.assumption[1])
        return real

    def _primary_address(self, resource: Primitive) -> str:
        follower = self.address_following(resource.top_level_id)
        return self.vips[follower.id] if follower else ""

    # Machines

    def _nodes(self, has_client: bool) -> dict[str, Any]:
        nodes: dict[str, Any] = {name: {} for name in self.layout.names.values()}
        nodes |= {machine: {"bmc": str(bmc)} for machine, bmc in self.layout.bmcs.items()}
        for machine, count in self.cluster.members.votes():
            nodes[machine]["votes"] = count
        helpers = {
            STORAGE_HOST: ("storage", "iscsi" in self.volumes.raw or uses_sbd(self.cib)),
            NFS_HOST: ("storage", "nfs" in self.volumes.raw),
            QUORUM_HOST: ("quorum-device", self.config.has_quorum_device),
            CLIENT: ("client", has_client),
        }
        nodes |= {name: {"role": role, "memory": "256M"} for name, (role, is_needed) in helpers.items() if is_needed}
        drbd_network = str(self.volumes.drbd.network())
        member_addresses = {self.layout.names[name]: self.layout.addresses(name) for name in self.config.members}
        for index, (name, node) in enumerate(nodes.items()):
            has_clients = name in member_addresses or name == CLIENT
            addresses = member_addresses.get(name, {}) | (self.layout.service_address(index) if has_clients else {})
            if name in self.volumes.drbd.addresses and self.raw["networks"]["storage"]["subnet"] == drbd_network:
                addresses["storage"] = self.volumes.drbd.addresses[name]
            if addresses := addresses | self.layout.management(index):
                node["addresses"] = addresses
        return nodes

    # Resources

    def listens(self, resource: Primitive) -> bool:
        return bool(self._ports.get(resource.id))

    def _mount_entries(self, resource: Primitive) -> Iterator[dict[str, Any]]:
        return self.volumes.mount(resource)

    def _application_entries(self, resource: Primitive) -> Iterator[dict[str, Any]]:
        if resource.id in self._probed_stubs:
            yield self._probed_stubs[resource.id]
        elif (recipe := self.real.get(resource.id)) is None:
            yield from self._stub_entries(resource, self.cib.primitives_in[resource.top_level_id])
        elif recipe.entry:
            yield {"kind": "resource", "agent": self.agent_of(resource), **recipe.entry, **monitor_setting(resource)}

    def agent_of(self, resource: Primitive) -> str:
        """Return the agent that runs ``resource`` in the test cluster. An init script becomes a systemd unit."""
        recipe = self.real.get(resource.id)
        if recipe is not None and recipe.agent:
            return recipe.agent
        name = re.sub(r"[^A-Za-z0-9_.@-]", "-", resource.type) or "unknown"
        provider = re.sub(r"[^A-Za-z0-9_.-]", "-", resource.provider) or "heartbeat"
        return f"ocf:{provider}:{name.replace('@', '-')}" if resource.kind == "ocf" else f"systemd:{name}"

    def _stub_entries(self, resource: Primitive, siblings: list[Primitive]) -> Iterator[dict[str, Any]]:
        if resource.kind != "ocf" and (
            same_unit := next(
                (
                    other
                    for other in self.cib.resources
                    if other.id in self.stubs and (other.kind, other.type) == (resource.kind, resource.type)
                ),
                None,
            )
        ):
            self.dispositions.record(
                resource.location,
                "stood in",
                f"{resource.id}: uses the same systemd unit as {same_unit.id}, and so the same stub",
            )
            yield {"kind": "resource", "agent": self.agent_of(resource), **monitor_setting(resource)}
            return
        mounts = [
            other.value("directory")
            for other in siblings
            if other.type == "Filesystem"
            and (is_guest_path(other.value("directory")) or is_mountpoint(other.value("directory")))
            and siblings.index(other) < siblings.index(resource)
            and "ro" not in other.value("options").split(",")
        ]
        port = self._ports.get(resource.id, 0)
        assumed = self._assume(resource)
        address = (
            self.layout.allocate_address()
            if resource.type in GUEST_AGENTS and port and resource.clone is None
            else None
        )
        stub = self.stubs[resource.id] = Stub(
            resource.id,
            port,
            assumed.start_s,
            assumed.stop_s,
            mounts[-1] if mounts and port else "-",
            f"{address}/24" if address else "-",
            registers_by_itself(resource),
        )
        if not stub.registers:
            self.limitations.append(_manual_registration(resource))
        listens = f"listens on port {port}, " if port else ""
        listens += f"has the address {address}, " if address else ""
        writes = f"writes to {stub.folder}, " if stub.folder != "-" else ""
        self.dispositions.record(
            resource.location,
            "stood in",
            f"{resource.id} ({resource.agent}): replaced by a stub with the same id, operations and meta attributes; "
            f"{listens}{writes}starts in {stub.start_s:g} s, stops in {stub.stop_s:g} s",
        )
        self.dispositions.record_ignored(resource, MODELLED_PARAMETERS.get(resource.type, set()))
        if port:
            self._add_question(
                resource.location,
                f"How long does {resource.id} take to start and to stop, and on which port does it listen?",
                f"starts in {stub.start_s:g} s, stops in {stub.stop_s:g} s, port {port}",
            )
        if address:
            self._add_question(
                resource.location,
                f"Which address does {resource.id} have, and on which port does it listen?",
                f"{address}, port {port}",
            )
            yield {"kind": "vip", "address": str(address), **monitor_setting(resource)}
        part: dict[str, Any] = {"kind": "resource", "agent": self.agent_of(resource), **monitor_setting(resource)}
        if port:
            part |= {"port": port, "process": stub.process, "probe": {"http": "/"}}
            self._probed_stubs[resource.id] = part
        yield part


def _leave_one_probe(service: dict[str, Any], probed: str) -> None:
    """Remove the probes of all resources but ``probed``. If nothing listens, clients probe the address itself."""
    for entry in service["group"]:
        if entry.pop("of") != probed:
            entry.pop("probe", None)
    vips = [entry for entry in service["group"] if entry["kind"] == "vip"]
    if vips and not probed and "client" not in service:
        vips[0]["probe_port"] = ADDRESS_PROBE_PORT


def _manual_registration(resource: Primitive) -> Diagnostic:
    return Diagnostic(
        (resource.location_of("AUTOMATED_REGISTER"),),
        f"{resource.id}: AUTOMATED_REGISTER is false: after a takeover the former primary stays stopped until an "
        "administrator registers it. Until then there is no secondary",
        rule="manual-rejoin",
        reference="ocf_suse_SAPHana(7), AUTOMATED_REGISTER",
        shown_by=SHOWN_BY_REJOIN,
        severity="note",
        changes=(changes.set_parameter(resource.id, "AUTOMATED_REGISTER", "true"),),
    )
