"""Generation of the project that ``fenceline adopt`` writes."""

from __future__ import annotations

import json
import re
import shlex
from dataclasses import replace
from itertools import product
from pathlib import PurePosixPath
from typing import Any

import yaml

from fenceline.config.adopt.acceptance import ADOPTION_JSON, BRING_UP_FEATURE, FEATURE
from fenceline.config.adopt.acceptance_feature import bring_up_text, diagnostics_by_scenario, feature_text
from fenceline.config.adopt.adopted_project import PRIVATE_REPORTS, Project
from fenceline.config.adopt.adoption_page import HEADINGS, adoption_page
from fenceline.config.adopt.cib_topology import CibTopology, check_unique_ids
from fenceline.config.adopt.cib_writer import CibWriter
from fenceline.config.adopt.conversion import converted_topology
from fenceline.config.adopt.corosync_writer import corosync_text
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.project_paths import harmless_name, is_executed_on_host, is_guest_path
from fenceline.config.adopt.running_state import as_running, running_diagnostics
from fenceline.config.adopt.saved_state import without_saved_state
from fenceline.config.adopt.volumes import file_commands
from fenceline.config.convert.cluster_conf_cib import untranslated_attributes
from fenceline.config.convert.file_kinds import tool_that_printed
from fenceline.config.convert.generated_files import generated_files
from fenceline.config.convert.inputs.secret_search import without_secrets
from fenceline.config.convert.validation import validate_topology
from fenceline.config.formats.cib.view import short_name
from fenceline.config.formats.cluster_conf import differing_fence_actions
from fenceline.config.formats.names import identifier
from fenceline.config.formats.source import oversized_numbers_explained
from fenceline.config.lint.booth.tickets import booth_files
from fenceline.config.lint.diagnostic import Diagnostic, ranked_groups, run_rules
from fenceline.config.lint.system.budget import BUDGET_RULE
from fenceline.config.source.allow_lists import check_names
from fenceline.config.source.equivalent_cib import with_cluster_conf_cib
from fenceline.config.source.failover_budget import DEFAULT_BUDGET_S, Budget, Durations, failover_budget
from fenceline.config.source.input_files import (
    NO_TEXT,
    SBD_DUMP,
    SBD_SETTINGS,
    SERVICE_FILE,
    InputFile,
    unread_messages,
)
from fenceline.config.source.source_config import MembershipOnlyError, SourceConfig, read_source_config
from fenceline.config.source.tool_readers import refusals, verification_errors
from fenceline.config.source.tools import Tools, ToolsError
from fenceline.core.errors import FencelineError
from fenceline.core.masking import mask, with_throwaway_keys
from fenceline.core.project import CONFIG_FOLDER
from fenceline.core.terminal import one_line
from fenceline.judge.timeline.resources import serves_clients
from fenceline.model.topology import Topology
from fenceline.stacks.state import ClusterState

#: The folders on a member in which an input file may be installed.
_ALLOWED_FOLDERS = ("/etc/", "/usr/local/", "/usr/lib/ocf/", "/opt/", "/srv/", "/var/lib/")
#: How long the test cluster's Heartbeat takes to cycle the power of a machine, and to start a resource.
_HEARTBEAT_DURATIONS = Durations(power_cycle_s=0.5, script_start_s=0.75)
_PYTEST_INI = """\
[pytest]
testpaths = features
norecursedirs = .* config adopted reports
fenceline_features = features
fenceline_topologies = topologies
# Older runs and campaigns are deleted. The history and the latest failures stay.
fenceline_keep_days = 7
markers =
    acceptance: what the adopted cluster must survive
"""
_GITIGNORE = """\
# The source configuration has passwords in it. In adopted/, only those that Fenceline recognises are replaced.
/config/
/adopted/
/reports/
__pycache__/
.pytest_cache/
"""


def make_project(
    files: list[InputFile],
    name: str | None = None,
    explicit_budget: str | None = None,
    forced_stubs: frozenset[str] = frozenset(),
    tools: Tools | None = None,
    state: ClusterState | None = None,
) -> Project:
    """Build the project for the cluster in ``files``. Only the copies in ``config/`` contain the files' secrets.

    Args:
        files: The result of ``read_input_files``.
        name: The topology's name. The default is the cluster's name.
        explicit_budget: A failover budget such as "45s". The default is calculated from the configuration.
        forced_stubs: Ids of resources that get a stub (a dummy agent) even though their software could run.
        tools: If given, they read crm text and pcs commands, and validate the generated files.
        state: That of the running Pacemaker cluster. Its stopped resources and its bans then count as intended.

    Raises:
        FencelineError: If the files cannot be parsed, are incomplete, or describe a cluster that cannot run. The
            message has the location, and any diagnostics that could still be determined.
    """
    sources = without_secrets([file.source for file in files])
    try:
        with oversized_numbers_explained(sources):
            project = _adopt(
                [replace(file, source=source) for file, source in zip(files, sources, strict=True)],
                name,
                explicit_budget,
                forced_stubs,
                tools,
                state,
            )
    except FencelineError as error:
        raise FencelineError("\n  ".join((error.message, *unread_messages(sources))), error.detail) from error
    for file in files:
        if file.kind != NO_TEXT:
            project.files[f"{CONFIG_FOLDER}/{harmless_name(file.name)}"] = (file.source.text, 0o600)
    return project


def _adopt(
    files: list[InputFile],
    name: str | None,
    explicit_budget: str | None,
    forced_stubs: frozenset[str],
    tools: Tools | None,
    state: ClusterState | None,
) -> Project:
    """Do the same as ``make_project`` for ``files`` without secrets, but leave out their copies in ``config/``."""
    try:
        config = read_source_config(files, tools)
    except MembershipOnlyError as error:
        raise _with_diagnostics(error, run_rules(error.config, DEFAULT_BUDGET_S, {BUDGET_RULE})) from error
    config.has_explicit_budget = explicit_budget is not None
    # The rules judge the real cluster, whose applications may be slower than those of the test cluster.
    budget_s = failover_budget(config, explicit_budget).total
    diagnostics = run_rules(config, budget_s) if state is None else running_diagnostics(config, state, budget_s)
    try:
        return _build_project(config, name, explicit_budget, diagnostics, forced_stubs, tools, state)
    except FencelineError as error:
        raise _with_diagnostics(error, diagnostics) from error


def _with_diagnostics(error: FencelineError, diagnostics: list[Diagnostic]) -> FencelineError:
    """Return ``error`` with the diagnostics appended to its message."""
    listed = "".join(
        f"\n  {diagnostic.location}: {one_line(diagnostic.message)}"
        for diagnostic in diagnostics
        if not diagnostic.is_note
    )
    return (
        FencelineError(f"{error.message}\nDiagnostics for the part that could be read:{listed}", error.detail)
        if listed
        else error
    )


def _build_project(
    config: SourceConfig,
    name: str | None,
    explicit_budget: str | None,
    diagnostics: list[Diagnostic],
    forced_stubs: frozenset[str],
    tools: Tools | None,
    state: ClusterState | None,
) -> Project:
    dispositions = Dispositions()
    for file_name, reason in config.skipped_files:
        dispositions.record(file_name, "left out", reason)
    for text in config.unread:
        location, _, message = text.partition(": ")
        dispositions.record(location, "left out", message)
    for location, message in config.outdated:
        dispositions.record(location, "kept", f"{message}: read as an older release read it")
    topology_name = name or _cluster_name(config)
    runnable = _translate_cluster_conf(config, dispositions) if config.cluster_conf is not None else config
    if runnable.cib is None:
        budget = failover_budget(config, explicit_budget, _HEARTBEAT_DURATIONS)
        draft, stubs = converted_topology(config, topology_name, budget, dispositions)
        raw = draft.raw
        project = Project(
            config, validate_topology(raw, config.files[0].name), budget, diagnostics, dispositions, [], stubs
        )
        project.real_addresses = {str(vip): str(real) for vip, real in draft.vips.items()}
    else:
        raw, project = _adopt_cib(
            runnable, topology_name, explicit_budget, dispositions, forced_stubs, diagnostics, state
        )
        project.config = config
    project.diagnostics = [replace(entry, message=one_line(entry.message)) for entry in project.diagnostics]
    _add_service_files(runnable, dispositions, project.files)
    project.tool_messages = list(config.tool_warnings)
    if tools is not None:
        _check_generated_files(project, tools)
    topology, budget = project.topology, project.budget
    public = project.without_input_text()
    project.files |= {
        f"topologies/{topology.name}.yaml": (_topology_header(budget) + yaml.safe_dump(raw, sort_keys=False), 0o644),
        BRING_UP_FEATURE: (bring_up_text(topology), 0o644),
        FEATURE: (feature_text(topology, budget, project.diagnostics), 0o644),
        "adoption.md": (mask(adoption_page(public)), 0o644),
        ADOPTION_JSON: (_adoption_json(public), 0o644),
        f"{PRIVATE_REPORTS}/adoption.md": (mask(adoption_page(project)), 0o600),
        f"{PRIVATE_REPORTS}/{ADOPTION_JSON}": (_adoption_json(project), 0o600),
        "pytest.ini": (_PYTEST_INI, 0o644),
        ".gitignore": (_GITIGNORE, 0o644),
    }
    return project


def _check_generated_files(project: Project, tools: Tools) -> None:
    """Check the files that will run with the products' own checkers, and add their complaints to the project.

    Raises:
        FencelineError: If a checker refuses a file. The cluster would never come up.
    """
    topology, cib = project.topology, project.config.cib
    files = generated_files(topology) | {
        name: project.files[path][0]
        for name in ("cib.xml", "corosync.conf")
        if (path := f"adopted/{name}") in project.files
    }
    try:
        refused = refusals(tools, files)
        if cib is not None:
            project.tool_messages += verification_errors(tools, cib.source, cib.as_written, files["cib.xml"])
    except ToolsError as error:
        project.tool_messages += [(project.config.files[0].name, f"the generated files could not be checked: {error}")]
        return
    if complaint := refused.pop("keepalived.conf", ""):  # keepalived ignores such a setting, and runs
        project.tool_messages.append((project.config.keepalived[0].source.name, f"keepalived -t: {complaint}"))
    if refused:
        lines = (f"{name}: {output}" for name, output in refused.items())
        raise FencelineError(
            "\n  ".join(("the cluster would not come up, because its software refuses these files:", *lines))
            + "\nCorrect the setting in the input, and adopt it again"
        )


def _translate_cluster_conf(config: SourceConfig, dispositions: Dispositions) -> SourceConfig:
    """Return ``config`` with the CIB for its cluster.conf, and record what the translation drops."""
    assert config.cluster_conf is not None
    source, root = config.cluster_conf
    dispositions.record(
        source.name,
        "translated",
        "Pacemaker replaces cman and rgmanager, with the same failover domains, "
        "recovery, votes, fence devices and start order",
    )
    for element, pairs in untranslated_attributes(root):
        dispositions.record(source.at(element.line), "left out", f"<{element.tag}> {', '.join(pairs)}")
    for node, message in differing_fence_actions(root):
        dispositions.record(source.at(node.line), "left out", message)
    return with_cluster_conf_cib(config)


def _suspect_resources(config: SourceConfig, diagnostics: list[Diagnostic]) -> frozenset[str]:
    """Return the ids of the resources whose failure would not be detected or recovered. Scenarios kill these."""
    return frozenset(
        resource.id
        for resource in config.require_cib.resources
        for diagnostic in diagnostics
        if not diagnostic.is_note
        and "is killed" in diagnostic.shown_by
        and re.match(rf"{re.escape(resource.id)}[: ]", diagnostic.message)
    )


def _adoption_json(project: Project) -> str:
    """Return the text of adoption.json, from which the acceptance report is built. See ``read_adoption``."""

    def as_json(diagnostic: Diagnostic) -> dict[str, Any]:
        return diagnostic.to_json() | {
            "lines": [
                _line_text(project.config, location) if project.quotes_input else ""
                for location in diagnostic.locations
            ]
        }

    topology, budget = project.topology, project.budget
    shown = diagnostics_by_scenario(topology, budget, project.diagnostics)
    content = {
        "topology": topology.name,
        "nodes": topology.cluster_nodes,
        "budget": budget.total,
        "is_budget_explicit": budget.is_explicit,
        "budget_rows": budget.rows(),
        "stubs": project.stubs,
        "address_only": [name for name, service in topology.services.items() if service.vip and service.vip.probe_port],
        "unprobed": [name for name, service in topology.services.items() if not serves_clients(service)],
        "diagnostics": [list(map(as_json, group)) for group in ranked_groups(project.diagnostics)],
        "shows": {title: list(map(as_json, diagnostics)) for title, diagnostics in shown.items()},
        "dispositions": {heading: project.dispositions.all(kind) for kind, heading in HEADINGS.items()},
        "questions": project.questions,
    }
    return json.dumps(_masked(content), indent=1) + "\n"


def _masked(data: Any) -> Any:
    """``data`` with each string masked. Masking the JSON text instead could break its syntax."""
    if isinstance(data, dict):
        return {key: _masked(value) for key, value in data.items()}
    if isinstance(data, (list, tuple)):
        return [_masked(item) for item in data]
    return mask(data) if isinstance(data, str) else data


def _line_text(config: SourceConfig, location: str) -> str:
    """Return the text of the input line at ``location``."""
    name, _, number = location.rpartition(":")
    for file in config.files:
        lines = file.source.text.splitlines()
        if file.name == name and number.isdecimal() and 1 <= int(number) <= len(lines):
            return lines[int(number) - 1].strip()
    return ""


def _topology_header(budget: Budget) -> str:
    return (
        "# Generated by `fenceline adopt`: the expected behaviour of the cluster. adoption.md explains each value.\n"
        f"# failover_budget: {one_line(budget.explanation())}\n"
    )


def _cluster_name(config: SourceConfig) -> str:
    """Return the cluster's own name. Without one, it is named after its members or its first VRRP instance."""
    if config.corosync is not None and (setting := config.corosync.last("totem", "cluster_name")):
        return setting.value
    setting = config.option("cluster-name")
    if setting:
        return setting.value
    if config.cluster_conf is not None and config.cluster_conf[1].get("name"):
        return config.cluster_conf[1].get("name")
    instances = (block.value for file in config.keepalived for block in file.root.all("vrrp_instance"))
    if instance := next(instances, None):
        return identifier(f"vrrp-{instance}", "vrrp")
    return identifier("-".join(map(short_name, config.members)), "cluster")


def _adopt_cib(
    config: SourceConfig,
    name: str,
    explicit_budget: str | None,
    dispositions: Dispositions,
    forced_stubs: frozenset[str],
    diagnostics: list[Diagnostic],
    state: ClusterState | None,
) -> tuple[dict[str, Any], Project]:
    """Return the topology as a dict, and the project with the files in ``adopted/``."""
    cib = config.require_cib
    check_names(cib.source, cib.as_written)
    check_unique_ids(cib)
    known = {resource.id for resource in cib.resources}
    if forced_stubs - known:
        raise FencelineError(
            f"--stub {', '.join(sorted(forced_stubs - known))}: no such resource; there are {', '.join(sorted(known))}"
        )
    config = without_saved_state(as_running(config, state, dispositions) if state else config, dispositions)
    suspects = _suspect_resources(config, diagnostics)
    cib_topology = CibTopology(config, name, explicit_budget, dispositions, forced_stubs, suspects, state)
    topology = validate_topology(cib_topology.raw, cib.source.name)
    writer = CibWriter(cib_topology, dispositions)
    generated = {"adopted/cib.xml": (writer.text, 0o600)}
    if config.corosync is not None:
        generated["adopted/corosync.conf"] = (
            corosync_text(config.corosync, cib_topology.layout, topology, dispositions),
            0o644,
        )
    else:
        dispositions.record(
            cib.source.name, "kept", "unchanged; timing, votes and links come from a generated corosync.conf"
        )
        cib_topology.questions.append(
            (
                cib.source.name,
                "Which token timeout, votes and links does corosync.conf set?",
                f"{topology.stack.quorum.policy}, token {topology.stack.token:g} s, one link; add corosync.conf to "
                "the input",
            )
        )
    if config.members_inferred_from:
        cib_topology.questions.append(
            (
                cib.source.name,
                "Which nodes are the members? No file lists them.",
                f"{', '.join(config.members)}, inferred from {config.members_inferred_from}",
            )
        )
    for path, content in writer.files.items():
        generated[f"adopted/files{path}"] = content
    setup = [
        *writer.setup,
        *_pages_setup(cib_topology.volumes.pages),
        *_locks_setup(config, topology),
        *_tickets_setup(config, dispositions),
    ]
    if setup:
        generated["adopted/setup.sh"] = ("#!/bin/sh\n" + "\n".join(setup) + "\n", 0o755)
    if writer.repair:
        generated["adopted/repair.sh"] = ("#!/bin/sh\n" + "\n".join(writer.repair) + "\ntrue\n", 0o755)
    for file, recipe in product(config.service_files, cib_topology.real.values()):
        if recipe.ignored_files and re.search(recipe.ignored_files, file.path_on_node or file.name):
            dispositions.record(file.name, "ignored", "the application runs with a generated configuration")
    stubs = [
        f"{resource.id} ({resource.type})"
        for resource in config.require_cib.resources
        if resource.id in cib_topology.stubs and cib_topology.stubs[resource.id].port
    ]
    diagnostics = [*diagnostics, *cib_topology.limitations]
    project = Project(
        config, topology, cib_topology.budget, diagnostics, dispositions, cib_topology.questions, stubs, files=generated
    )
    project.real_addresses = {vip: real for real, vip in cib_topology.layout.new_addresses.items()}
    project.machines = cib_topology.layout.names
    return cib_topology.raw, project


def _locks_setup(config: SourceConfig, topology: Topology) -> list[str]:
    """Return the shell command that starts the lock manager, if one is needed and Pacemaker does not start it."""
    if not topology.cluster_mountpoints or any(
        resource.type == "controld" for resource in config.require_cib.resources
    ):
        return []
    return ["(until corosync-quorumtool -s; do sleep 1; done; systemctl start dlm) </dev/null >/dev/null 2>&1 &"]


def _pages_setup(pages: dict[str, dict[str, str]]) -> list[str]:
    """Return shell commands that create ``pages``, {mount point: {file: text}}, once the file system is mounted."""
    return [
        f"(until grep -q ' {mountpoint} ' /proc/mounts; do sleep 1; done; "
        f"{'; '.join(file_commands(mountpoint, files))}) </dev/null >/dev/null 2>&1 &"
        for mountpoint, files in pages.items()
        if files
    ]


def _tickets_setup(config: SourceConfig, dispositions: Dispositions) -> list[str]:
    """Return shell commands that grant all tickets to this site, which is the only one."""
    lines = []
    for constraint in config.require_cib.constraints("rsc_ticket"):
        name = constraint.get("ticket")
        dispositions.record(
            config.require_cib.at(constraint),
            "kept",
            f"{constraint.get('id')}: the ticket {name} is granted at every start, because there is only one site "
            "and no booth",
        )
        command = f"crm_ticket --ticket {shlex.quote(name)} --grant --force"
        lines.append(f"(until {command}; do sleep 1; done) </dev/null >/dev/null 2>&1 &")
    return list(dict.fromkeys(lines))


def _add_service_files(config: SourceConfig, dispositions: Dispositions, generated: dict[str, tuple[str, int]]) -> None:
    """Add the services' own files to ``generated``, to be installed on every member.

    A file's path comes from a comment at its top, or else from another input file that refers to it.
    """
    texts = with_throwaway_keys({file.name: file.source.text for file in config.files if file.kind == SERVICE_FILE})
    for file in config.files:
        if file.kind in (SBD_DUMP, SBD_SETTINGS):
            dispositions.record(
                file.name, "translated", "converted to fencing.sbd in the topology, which sets the disk headers"
            )
        if file.kind != SERVICE_FILE or file.name in dispositions.by_file:
            continue
        path = file.path_on_node or _referenced_path(config, file)
        if any(file.name == booth.name for booth, _, _ in booth_files(config)):
            dispositions.record(
                file.name, "left out", "booth is not run: there is only one site, and it has all tickets"
            )
            continue
        if config.cib is None:
            dispositions.record(
                file.name,
                "left out",
                "a service's file: with this cluster software, Fenceline configures the services itself",
            )
        elif path is None and (tool := tool_that_printed(file.source.text)):
            dispositions.record(file.name, "left out", f"the output of {tool} is not a configuration")
        elif path is None:
            dispositions.record(
                file.name, "left out", "its path on a node is unknown: add a first line that is a comment with the path"
            )
        elif not path.startswith(_ALLOWED_FOLDERS) or not is_guest_path(path) or path.endswith("/"):
            dispositions.record(file.name, "left out", f"{path}: a service's file may not be installed there")
        elif is_executed_on_host(path):
            dispositions.record(
                file.name, "left out", f"{path}: pytest or git would act on a file of this name on the host"
            )
        elif f"adopted/files{path}" in generated:
            dispositions.record(file.name, "stood in", f"{path} is replaced by a stub")
        else:
            mode = 0o755 if file.source.text.startswith("#!") else 0o644
            generated[f"adopted/files{path}"] = (texts[file.name], mode)
            dispositions.record(file.name, "kept", f"{path} on every member")


def _referenced_path(config: SourceConfig, file: InputFile) -> str | None:
    """Return the absolute path by which another input file refers to ``file``."""
    for other in config.files:
        for token in other.source.text.replace('"', " ").replace("'", " ").split():
            if token.startswith("/") and PurePosixPath(token.rstrip(";")).name == file.basename:
                return token.rstrip(";")
    return None
