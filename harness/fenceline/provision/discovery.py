"""Describes the cluster that a playbook or script has built, for the observers and the judge.

The members' files give the description. The machines then complete it with their links, disks and sockets.
"""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, field
from functools import partial
from typing import Any, cast

import yaml
from pydantic import ValidationError

from fenceline.attach.discovery import CIB, Member, configuration_files
from fenceline.attach.relay import RelaySession
from fenceline.bring_up.cluster import BuiltCluster
from fenceline.bring_up.on_demand import ProvisionError
from fenceline.config.describe.description import read_description
from fenceline.config.formats.patroni import parse_patroni, section
from fenceline.config.formats.source import Source
from fenceline.config.lint.output import format_text
from fenceline.config.source.failover_budget import Budget
from fenceline.config.source.input_files import classify_sources
from fenceline.core.errors import FencelineError, MachineError
from fenceline.core.masking import mask
from fenceline.core.progress import Progress
from fenceline.core.terminal import one_line
from fenceline.model.documents import errors_text
from fenceline.model.installation.installer import KEPT_FILES
from fenceline.model.installation.provision import OWN_CLIENT
from fenceline.model.installation.provision_cache import RunningUnit
from fenceline.model.installation.reconfiguration import configurations
from fenceline.model.setting_paths import merged
from fenceline.model.stack import STACKS
from fenceline.model.stack_protocols import HasLiveSettings
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.model.topology_fields import TopologyFields
from fenceline.provision.services import Services

_SETTLE_TIMEOUT_S, _MAX_FILES = 180, 200
_HAS_DC = "timeout 10 crmadmin --dc_lookup | grep -q ': .'"
_PRINT_PATRONI_FILE = r"cat $(tr '\0' '\n' </proc/$(pgrep -ox patroni)/cmdline | grep -E '\.ya?ml$') </dev/null"
#: Prints, for each running service: its unit, the name of its main process, and the ids of all its processes.
_LIST_UNITS = """\
for unit in $(systemctl list-units --plain --no-legend --type=service --state=running | cut -d' ' -f1); do
    set -- $(grep -l "/$unit\\(/\\|$\\)" /proc/[0-9]*/cgroup 2>/dev/null | cut -d/ -f3 | sort -n)
    echo $unit $(cat /proc/$(systemctl show --value -p MainPID $unit)/comm || cat /proc/$1/comm) "$@"
done 2>/dev/null"""


@dataclass(frozen=True)
class Discovery:
    """What discovery proposes. See ``ProvisionResult``. The stack needs the ``files`` later."""

    description: dict[str, Any] = field(default_factory=dict)
    budget: Budget | None = None
    files: dict[str, str] = field(default_factory=dict)
    guarantees: dict[str, Any] = field(default_factory=dict)
    password: str = ""
    problem: str = ""


def discover(cluster: BuiltCluster, progress: Progress) -> Discovery:
    """Examine the members of the blank ``cluster``, and report the diagnostics of their configuration as progress.

    If they form no cluster that Fenceline knows, the result has the reason. The user can still declare the service.

    Raises:
        MachineError: If a member does not answer.
    """
    try:
        return _discover(cluster, progress)
    except MachineError:
        raise
    except FencelineError as error:
        return Discovery(problem=str(error))


def running_units(cluster: BuiltCluster) -> dict[str, RunningUnit]:
    """Return the services that run on the first member, by name. Raise FencelineError if it does not answer."""
    member = Member(cast(RelaySession, cluster.session(cluster.topology.cluster_nodes[0])))
    lines = re.findall(
        r"^(\w[\w@.+-]*)\.service (\w[\w@.+-]{0,14})((?: \d+)*)", member.output(_LIST_UNITS), re.MULTILINE
    )
    return {
        unit: RunningUnit(
            process=process, ports=sorted({each.port for each in member.listeners if str(each.pid) in pids.split()})
        )
        for unit, process, pids in lines
    }


def _discover(cluster: BuiltCluster, progress: Progress) -> Discovery:
    blank = cluster.topology

    def members() -> dict[str, Member]:  # a Member remembers its addresses and sockets
        return {node: Member(cast(RelaySession, cluster.session(node))) for node in blank.cluster_nodes}

    files = _configuration(cluster, members())
    sources = [Source(name, text) for name, text in files.items()]
    described = read_description(classify_sources(sources), machine_names=blank.cluster_nodes)
    for line in mask(format_text(described.diagnostics, ())).splitlines():
        progress(one_line(line))
    sections = described.cluster.sections()
    names = sorted(described.config.members if described.config.cib else sections.machines)
    if names != sorted(blank.cluster_nodes):
        raise ProvisionError(
            f"the cluster has the members {', '.join(names)}, but the topology has {', '.join(blank.cluster_nodes)}: "
            "give the members the names of the machines, and other machines another role"
        )
    description: dict[str, Any] = {"form_deadline": sections.form_deadline} if sections.form_deadline else {}
    description["fencing"] = sections.fencing
    description |= {"stack": _stack(blank, sections.stack, members()), "storage": _storage(blank, sections.storage)}
    machines = json.loads(blank.model_dump_json())
    stack = STACKS[sections.stack["kind"]]
    with_storage = _validated(machines | {"storage": description["storage"]})
    services = Services(cluster, with_storage, described.config.resources, stack, members, sources[0])
    description["services"] = services.describe(sections.services, description["stack"])
    if any("client" in service for service in description["services"].values()):
        description["nodes"] = {OWN_CLIENT: {"role": "client"}}
    for text in services.warnings:
        progress(f"warning: {text}")
    topology = _validated(merged(machines | description, {"nodes": machines["nodes"]}))
    progress(f"found {topology.stack.kind} with {', '.join(topology.services)}")
    description["not_tested"] = [one_line(text) for text in services.not_tested]
    kept = {CIB: files[CIB]} if CIB in files else {}
    kept[KEPT_FILES] = json.dumps({node: _variable_files(topology, member) for node, member in members().items()})
    return Discovery(description, sections.budget, kept, services.guarantees, services.password)


def _validated(raw: dict[str, Any]) -> TopologyFields:
    try:
        return TopologyFields.model_validate(raw)
    except ValidationError as error:
        raise ProvisionError(errors_text("a topology cannot describe the cluster", error)) from None


def _variable_files(topology: TopologyFields, member: Member) -> dict[str, str]:
    """Return the text of the files on ``member`` that a variation may edit, by their paths."""
    commands = (f"{product.list_files} 2>/dev/null; true" for product in configurations(cast(Topology, topology)))
    paths = [path for command in commands for path in member.output(command).splitlines() if path.startswith("/")]
    results = {path: member.session.run(["cat", "--", path], check=False) for path in paths[:_MAX_FILES]}
    return {path: result.out for path, result in results.items() if result.ok}


def _configuration(cluster: BuiltCluster, members: dict[str, Member]) -> dict[str, str]:
    """Wait until the cluster has settled, and return {name: text} for its configuration."""

    def runs(process: str) -> bool:
        stopped = [node for node, member in members.items() if not member.output(f"pgrep -x {process}")]
        if 0 < len(stopped) < len(members):
            raise ProvisionError(
                f"{process} does not run on {', '.join(stopped)}: start it on every member, or give that machine "
                "another role than cluster"
            )
        return not stopped

    first = next(iter(members.values()))
    if runs("pacemakerd"):
        cluster.poll(lambda: first.session.run(_HAS_DC, check=False).ok, _SETTLE_TIMEOUT_S, "a DC", interval_s=1.0)
        first.session.run(f"crm_resource --wait --timeout={_SETTLE_TIMEOUT_S}s", _SETTLE_TIMEOUT_S + 30, check=False)
    elif runs("patroni"):
        return {f"{node}/patroni.yml": _patroni_file(cluster, member) for node, member in members.items()}
    elif not runs("keepalived"):
        raise ProvisionError("neither Pacemaker, keepalived nor Patroni runs on the members")
    return configuration_files(list(members.values()))


def _patroni_file(cluster: BuiltCluster, member: Member) -> str:
    """Return the file of ``member``, with the dynamic settings that its Patroni reports.

    Those in the file count only at the first start. ``patronictl edit-config`` changes them afterwards.
    """
    document = parse_patroni(Source("patroni.yml", member.session.run(_PRINT_PATRONI_FILE).out))
    read = partial(cast(HasLiveSettings, STACKS["patroni"]).live_settings, member.session, document)
    cluster.poll(lambda: bool(read()), _SETTLE_TIMEOUT_S, "Patroni's API", interval_s=1.0)
    settings = parse_patroni(Source("Patroni's API", read()))
    return yaml.safe_dump(document | {"bootstrap": section(document, "bootstrap") | {"dcs": settings}}, sort_keys=False)


def _stack(blank: TopologyFields, described: dict[str, Any], members: dict[str, Member]) -> dict[str, Any]:
    stack: dict[str, Any] = described | {"provisioned": True}
    if not STACKS[stack["kind"]].on_corosync:
        return stack
    node, member = next(iter(members.items()))
    links = re.findall(r"^\s*(?:addr|id)\s*=\s*(\S+)", member.output("corosync-cfgtool -s; true"), re.MULTILINE)
    networks = {str(own.ip): name for _, own in member.addresses for name in blank.networks_of(node)
                if blank.networks[name].contains(own.ip)}  # fmt: skip
    if not links or not all(link in networks for link in links):
        raise ProvisionError(
            f"Corosync on {node} uses {one_line(', '.join(links)) or 'no address'}: use addresses of the topology's "
            "networks"
        )
    stack["links"] = list(dict.fromkeys(networks[link] for link in links))
    if "device" in stack["quorum"]:
        stack["quorum"]["device"] = next(iter(blank.nodes_with("quorum-device")), None)
    return stack


def _storage(blank: TopologyFields, described: dict[str, Any]) -> dict[str, Any]:
    """Return the topology's storage, with the settings that the configuration has for the replicated disks."""
    storage: dict[str, Any] = blank.storage.model_dump(mode="json")
    for kind in (kind for kind in storage_kinds_in(blank) if kind.promotes):
        configured = {disk["name"]: disk for disk in described.get(kind.name, ())}
        for disk in storage[kind.name]:
            if disk["name"] not in configured:
                raise ProvisionError(
                    f"{kind.disks_path}: the members have no {kind.disk_noun} {disk['name']!r}, but "
                    f"{', '.join(configured) or 'none'}: give the disk the same name"
                )
            disk |= configured[disk["name"]]
    return storage
