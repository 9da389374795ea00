"""What sets a topology's machines up: generated files, the user's own files, or the user's playbook or script."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from fenceline.core.paths import confined
from fenceline.core.project import CONFIG_FOLDER
from fenceline.model.declared_daemons import AgentResource
from fenceline.model.documents import read_text
from fenceline.model.installation.described_settings import is_applied_with_files, is_configuration
from fenceline.model.installation.installed_topology import InstalledTopology
from fenceline.model.installation.provision import OWN_CLIENT, Provision
from fenceline.model.installation.provision_cache import ProvisionResult, input_files, read_result, tree_hash
from fenceline.model.storage import storage_kinds_in
from fenceline.model.virtual_machines import virtual_machine_packages

#: The key of a Pacemaker cluster's CIB among the supplied files.
CIB_FILE = "/var/lib/pacemaker/cib/cib.xml"
#: The file in a provisioned cluster's folder with {member: {path: text}}.
KEPT_FILES = "configuration.json"
#: The files at the top of ``stack.config``, with their paths on a member.
_TOP_FILES = {"cib.xml": CIB_FILE, "corosync.conf": "/etc/corosync/corosync.conf"}


class Installer:
    """Generates every file from the topology.

    Attributes:
        folder: The folder with the user's own files, if there are any.
        source: What the user edits to change the cluster, as text for a message.
        blank_nodes: The machines on which Fenceline installs nothing of the cluster.
        sets_up_software: Whether Fenceline sets up the storage and the applications, and so knows how they behave.
        keeps_disks: Whether the members boot from disks that were written once, and not from a guest image.
    """

    folder: Path | None = None
    source = "the topology"
    blank_nodes: tuple[str, ...] = ()
    sets_up_software = True
    keeps_disks = False

    def __init__(self, topology: InstalledTopology) -> None:
        self._topology = topology

    def problems(self) -> Iterator[str]:
        """Yield what it cannot install. Each line starts with the path to the field."""
        topology = self._topology
        if topology.stack.provisioned:
            yield "stack.provisioned: only Fenceline sets this field: remove it"
        if any(guest and guest.image for guest in (topology.guest, *(node.guest for node in topology.nodes.values()))):
            yield "guest.image: Fenceline writes no cluster configuration into an image: add provision, with a playbook"
        for name in (name for name, node in topology.nodes.items() if node.disk):
            yield f"nodes.{name}.disk: is for a topology with provision: remove it"

    def packages(self) -> frozenset[str]:
        """Return the packages that the guests need for the cluster software and its applications."""
        topology = self._topology
        resources = (resource for service in topology.services.values() for resource in service.group)
        own = [resource.packages for resource in resources if isinstance(resource, AgentResource)]
        snmp = ["snmp"] if topology.fencing.pdus else []
        return topology.stack.packages.union(*own, virtual_machine_packages(topology), snmp)

    def package_groups(self) -> frozenset[str] | None:
        """Return the optional groups of packages that the guests need, or None for all if that cannot be known."""
        stack, services = self._topology.stack, self._topology.services.values()
        resources = [resource for service in services for resource in service.group]
        has_unknown_needs = any(isinstance(resource, AgentResource) and not resource.packages for resource in resources)
        if stack.package_groups is None or has_unknown_needs:
            return None
        daemons = (resource.daemon_kind for resource in resources if resource.kind == "daemon")
        return stack.package_groups.union(*(daemon.package_groups for daemon in daemons))

    def seed_stack(self, stack: Any, node: str, seed: Any) -> None:
        """Add to the seed disk of ``node`` what the running ``stack`` needs there."""
        if node in self._topology.cluster_nodes:
            stack.seed_member(node, seed)
        else:
            stack.seed_helper(node, seed)

    def only_describes(self, path: str) -> bool:
        """Return whether it ignores the setting at ``path``, such as stack.token."""
        return False

    def supplied_files(self) -> dict[str, dict[str, str]]:
        """Return {member: {path: text}} for the user's CIB and files below /etc, before any variation.

        Raises:
            FencelineError: If a file is a symbolic link that leads out of the folder, or is not text.
        """
        return {node: {} for node in self._topology.cluster_nodes}

    def untranslated_line(self, path: str, text: str) -> int | None:
        """Return the number of a line of ``text`` that ``adopt`` has replaced in the file ``path``, as a password."""
        return None

    def host_paths(self) -> list[tuple[str, str]]:
        """Return (field, path) for each host file or folder that the topology names for it."""
        return []

    def executable_fields(self) -> dict[str, tuple[str, object]]:
        """Return its part of ``fenceline.model.host_access.executable_fields``."""
        return {}

    def inputs(self) -> dict[str, Path]:
        """Return the user's files that it reads, by "FIELD/NAME". Raise OSError if one is missing."""
        return {}

    def result(self) -> ProvisionResult | None:
        """Return what it has built beforehand, if that is in the cache."""
        return None

    def disk_key(self, node: str, image_key: str) -> str:
        """Return the identity of the root disk that ``node`` boots, given that of its guest image."""
        return image_key

    def program_files(self) -> dict[str, Path]:
        """Return the user's program and its inputs, by their relative names. Raise OSError if one is missing."""
        return {}

    def program_facts(self) -> list[object]:
        """Return JSON values for all else that the program's result depends on."""
        return []


class SuppliedFiles(Installer):
    """Installs the user's files from ``stack.config``, and generates the rest. See ``fenceline.stacks.own_files``."""

    folder: Path

    def __init__(self, topology: InstalledTopology, folder: str) -> None:
        super().__init__(topology)
        self.folder, self._field, self.source = Path(folder), folder, f"the files in {folder}"

    def package_groups(self) -> None:
        return None

    def only_describes(self, path: str) -> bool:
        return is_configuration(path) and not is_applied_with_files(self._topology.stack, self.folder, path)

    def supplied_files(self) -> dict[str, dict[str, str]]:
        shared = _top_files(self.folder) | _files_in(self.folder, "files")
        return {node: shared | _files_in(self.folder, f"nodes/{node}/files") for node in self._topology.cluster_nodes}

    def untranslated_line(self, path: str, text: str) -> int | None:
        project, name = self.folder.parent, Path(path).name
        inputs = (file for file in (project / CONFIG_FOLDER).rglob("*") if file.name == name and file.is_file())
        originals = [read_text(confined(project, str(file.relative_to(project)))) for file in inputs]
        running = [files[path] for files in self.supplied_files().values() if path in files]
        replaced = _lines(originals) - _lines(running) if running else set()
        numbered = enumerate(text.splitlines(), 1)
        return next((number for number, line in numbered if tuple(line.split()) in replaced), None)

    def host_paths(self) -> list[tuple[str, str]]:
        return [("stack.config", self._field)]

    def inputs(self) -> dict[str, Path]:
        files = filter(Path.is_file, sorted(self.folder.rglob("*")))
        return {f"stack.config/{file.relative_to(self.folder)}": file for file in files}


class Playbook(Installer):
    """Runs the user's playbook or script once, on all machines but the storage hosts and Fenceline's own client."""

    folder: Path
    sets_up_software = False
    keeps_disks = True

    def __init__(self, topology: InstalledTopology, settings: Provision) -> None:
        super().__init__(topology)
        self.settings, self.folder, self.source = settings, settings.folder, str(settings.program)
        nodes = topology.nodes.items()
        self.blank_nodes = tuple(
            name for name, node in nodes if node.role not in ("storage", "balancer") and name != OWN_CLIENT
        )

    def problems(self) -> Iterator[str]:
        topology = self._topology
        if not topology.stack.provisioned or topology.stack.config_folder:
            yield "stack: with provision, it only describes the cluster: remove config and provisioned"
        if not topology.networks_with("service"):
            yield "networks: provision needs a network with the role service"
        for name in (name for name in topology.nodes if "_" in name and topology.has_cloud_image(name)):
            yield f"nodes.{name}: cloud-init cannot set a host name with an underscore: write a hyphen"
        if any(map(topology.has_cloud_image, topology.nodes)):
            for name in (name for name, network in topology.networks.items() if network.bond):
                yield f"networks.{name}.bond: is not supported with guest.image"
        for group, nodes in self.settings.groups.items():
            for node in (node for node in nodes if node not in self.blank_nodes):
                yield f"provision.groups.{group}: there is no {node!r}; there are {', '.join(self.blank_nodes)}"
        disks = [disk.name for kind in storage_kinds_in(topology) for disk in kind.disks(topology)]
        for path, disk in self.settings.devices.items():
            if disk not in disks:
                yield f"provision.devices.{path}: storage has no disk {disk!r}; it has {', '.join(disks) or 'none'}"
        for name in topology.upgrade.guest_fields if topology.upgrade else ():
            if name != "debs":
                yield f"upgrade.{name}: a machine of provision keeps its disk: give debs or a variation instead"

    def packages(self) -> frozenset[str]:
        return frozenset()

    def package_groups(self) -> frozenset[str]:
        return frozenset()

    def seed_stack(self, stack: Any, node: str, seed: Any) -> None:
        if node in self._topology.cluster_nodes:
            stack.seed_machine(node, seed)

    def only_describes(self, path: str) -> bool:
        return is_configuration(path)

    def supplied_files(self) -> dict[str, dict[str, str]]:
        shared, file = _top_files(self.folder), self.folder / KEPT_FILES
        kept = json.loads(read_text(file)) if file.exists() else {}
        return {node: shared | kept.get(node, {}) for node in self._topology.cluster_nodes}

    def host_paths(self) -> list[tuple[str, str]]:
        field = "provision.ansible" if self.settings.ansible else "provision.script"
        return [(field, self.source), *(("provision.inputs", path) for path in self.settings.inputs)]

    def executable_fields(self) -> dict[str, tuple[str, object]]:
        fields: dict[str, tuple[str, object]] = {}
        if self.settings.hosts:
            fields["provision.hosts"] = ("hosts", self.settings.hosts)
        if self.settings.ansible:  # Ansible evaluates variables on the host
            values = self.settings.model_dump(include={"ansible", "groups", "variables", "arguments"})
            fields["provision.ansible"] = ("ansible", values)
        return fields

    def inputs(self) -> dict[str, Path]:
        return {f"provision/{name}": file for name, file in self.program_files().items()}

    def result(self) -> ProvisionResult | None:
        return read_result(self.settings)

    def disk_key(self, node: str, image_key: str) -> str:
        if node not in self.blank_nodes:
            return image_key
        result = self.result()
        return f"{image_key}+{result.build if result else 'not-provisioned'}"

    def program_files(self) -> dict[str, Path]:
        return input_files(self.settings)

    def program_facts(self) -> list[object]:
        # A variable may only look like a secret. The key of the cached disks, which runs publish, has them too.
        facts: list[object] = [self.settings.model_dump(mode="json", include={"variables", "arguments"})]
        if result := self.result():  # Ansible's roles and collections outside the project
            facts += sorted(set(result.search_paths.values()) - {tree_hash(self.folder / "nothing")})
        return facts


def _top_files(folder: Path) -> dict[str, str]:
    return {path: read_text(file) for name, path in _TOP_FILES.items() if (file := confined(folder, name)).is_file()}


def _lines(texts: list[str]) -> set[tuple[str, ...]]:
    """Return the words of each line of ``texts`` that is no comment."""
    lines = (tuple(line.split()) for text in texts for line in text.splitlines())
    return {words for words in lines if words and not words[0].startswith(("#", "!"))}


def _files_in(folder: Path, root: str) -> dict[str, str]:
    top = confined(folder, root)
    names = (file.relative_to(top) for file in sorted((top / "etc").rglob("*")) if file.is_file())
    return {f"/{name}": read_text(confined(folder, f"{root}/{name}")) for name in names}
