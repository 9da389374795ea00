"""Generation of the project that ``fenceline adopt`` writes."""

from __future__ import annotations

import json
import re
import shlex
from dataclasses import replace
from pathlib import PurePosixPath
from typing import Any

import yaml

from fenceline.config.adopt.acceptance_feature import diagnostics_by_scenario, feature_text
from fenceline.config.adopt.adopted_project import CONFIG_FOLDER, Project
from fenceline.config.adopt.adoption_page import adoption_page
from fenceline.config.adopt.cib_topology import CibTopology, check_unique_ids
from fenceline.config.adopt.cib_writer import CibWriter
from fenceline.config.adopt.conversion import converted_topology
from fenceline.config.adopt.corosync_writer import corosync_text
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.project_paths import harmless_name, is_executed_on_host, is_guest_path
from fenceline.config.convert.cluster_conf_cib import untranslated_attributes
from fenceline.config.convert.file_kinds import tool_that_printed
from fenceline.config.convert.inputs.secret_search import without_secrets
from fenceline.config.convert.validation import validate_topology
from fenceline.config.lint.booth.tickets import booth_files
from fenceline.config.lint.diagnostic import Diagnostic, run_rules
from fenceline.config.source.allow_lists import check_names
from fenceline.config.source.equivalent_cib import with_cluster_conf_cib
from fenceline.config.source.failover_budget import DEFAULT_BUDGET_S, Budget, failover_budget
from fenceline.config.source.input_files import (
    NO_TEXT,
    SBD_DUMP,
    SBD_SETTINGS,
    SERVICE_FILE,
    InputFile,
    unread_messages,
)
from fenceline.config.source.source_config import MembershipOnlyError, SourceConfig, read_source_config
from fenceline.config.source.tool_readers import verification_errors
from fenceline.config.source.tools import Tools, ToolsError
from fenceline.core.errors import FencelineError
from fenceline.core.masking import mask, one_line, with_throwaway_keys
from fenceline.model.topology import Topology

#: The folders on a member in which an input file may be installed.
_ALLOWED_FOLDERS = ("/etc/", "/usr/local/", "/usr/lib/ocf/", "/opt/", "/srv/", "/var/lib/")
_PYTEST_INI = """\
[pytest]
testpaths = features
norecursedirs = .* config adopted reports
fenceline_features = features
fenceline_topologies = topologies
markers =
    acceptance: what the adopted cluster must survive
"""
_GITIGNORE = """\
# The source configuration has passwords in it.
/config/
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
) -> Project:
    """Build the project for the cluster in ``files``. Only the copies in ``config/`` contain the files' secrets.

    Args:
        files: The result of ``read_input_files``.
        name: The topology's name. The default is the cluster's name.
        explicit_budget: A failover budget such as "45s". The default is calculated from the configuration.
        forced_stubs: Ids of resources that get a stub (a dummy agent) even though their software could run.
        tools: If given, they read crm text and pcs commands, and validate the generated files.

    Raises:
        FencelineError: If the files cannot be parsed, are incomplete, or describe a cluster that cannot run. The
            message has the location, and any diagnostics that could still be determined.
    """
    sources = without_secrets([file.source for file in files])
    try:
        project = _adopt(
            [replace(file, source=source) for file, source in zip(files, sources, strict=True)],
            name,
            explicit_budget,
            forced_stubs,
            tools,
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
) -> Project:
    """Do the same as ``make_project`` for ``files`` without secrets, but leave out ``config/``."""
    try:
        config = read_source_config(files, tools)
    except MembershipOnlyError as error:
        raise _with_diagnostics(error, run_rules(error.config, DEFAULT_BUDGET_S)) from error
    budget = failover_budget(config, explicit_budget)
    diagnostics = [
        replace(diagnostic, message=one_line(diagnostic.message)) for diagnostic in run_rules(config, budget.total)
    ]
    try:
        return _build_project(config, name, budget, diagnostics, forced_stubs, tools)
    except FencelineError as error:
        raise _with_diagnostics(error, diagnostics) from error


def _with_diagnostics(error: FencelineError, diagnostics: list[Diagnostic]) -> FencelineError:
    """Return ``error`` with the diagnostics appended to its message."""
    listed = "".join(
        f"\n  {diagnostic.location}: {diagnostic.message}" for diagnostic in diagnostics if not diagnostic.is_note
    )
    return (
        FencelineError(f"{error.message}\nDiagnostics for the part that could be read:{listed}", error.detail)
        if listed
        else error
    )


def _build_project(
    config: SourceConfig,
    name: str | None,
    budget: Budget,
    diagnostics: list[Diagnostic],
    forced_stubs: frozenset[str],
    tools: Tools | None,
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
    generated: dict[str, tuple[str, int]]
    questions: list[tuple[str, str, str]]
    if runnable.cib is None:
        raw, generated, questions = converted_topology(config, topology_name, budget, dispositions), {}, []
        topology = validate_topology(raw, config.files[0].name)
    else:
        raw, generated, questions, topology = _adopt_cib(
            runnable, topology_name, budget, dispositions, forced_stubs, _suspect_resources(runnable, diagnostics)
        )
    _add_service_files(runnable, dispositions, generated)
    project = Project(config, topology, budget, diagnostics, dispositions, questions)
    project.tool_messages = list(config.tool_warnings)
    if tools is not None and config.cib is not None:
        try:
            project.tool_messages += verification_errors(
                tools,
                config.cib.source,
                config.cib.as_written,
                generated["adopted/cib.xml"][0],
                generated.get("adopted/corosync.conf", ("", 0))[0],
            )
        except ToolsError as error:
            project.tool_messages += [(config.cib.source.name, f"crm_verify could not be run: {error}")]
    project.files = generated | {
        f"topologies/{topology.name}.yaml": (_topology_header(budget) + yaml.safe_dump(raw, sort_keys=False), 0o644),
        "features/acceptance.feature": (feature_text(topology, budget, diagnostics), 0o644),
        "adoption.md": (mask(adoption_page(project)), 0o644),
        "adoption.json": (_adoption_json(project), 0o644),
        "pytest.ini": (_PYTEST_INI, 0o644),
        ".gitignore": (_GITIGNORE, 0o644),
    }
    return project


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
    """Return the text of adoption.json, from which the acceptance report is built.

    "findings" has all diagnostics, "shows" those that each scenario demonstrates, and "fates" what became of the input
    lines. "stood in" means replaced by a substitute. "budget_shown" explains how the budget was calculated.
    """

    def as_json(diagnostic: Diagnostic) -> dict[str, Any]:
        return diagnostic.to_json() | {
            "lines": [_line_text(project.config, location) for location in diagnostic.locations]
        }

    dispositions = {
        kind: [[location, text] for location, text in project.dispositions.all(kind)]
        for kind in ("kept", "translated", "stood in", "left out")
    }
    return (
        json.dumps(
            _masked(
                {
                    "topology": project.topology.name,
                    "files": [file.name for file in project.config.files],
                    "budget": project.budget.total,
                    "budget_shown": project.budget.explanation(),
                    "findings": [as_json(diagnostic) for diagnostic in project.diagnostics],
                    "shows": {
                        title: [as_json(diagnostic) for diagnostic in demonstrated]
                        for title, demonstrated in diagnostics_by_scenario(
                            project.topology, project.budget, project.diagnostics
                        ).items()
                    },
                    "fates": dispositions,
                    "questions": [list(question) for question in project.questions],
                }
            ),
            indent=1,
        )
        + "\n"
    )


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
        if file.name == name and number.isdigit() and 1 <= int(number) <= len(lines):
            return lines[int(number) - 1].strip()
    return ""


def _topology_header(budget: Budget) -> str:
    return (
        "# Generated by `fenceline adopt`: the expected behaviour of the cluster. adoption.md explains each value.\n"
        f"# failover_budget: {one_line(budget.explanation())}\n"
    )


def _cluster_name(config: SourceConfig) -> str:
    """Return the cluster's own name, or "adopted" if it has none."""
    if config.corosync is not None and (setting := config.corosync.last("totem", "cluster_name")):
        return setting.value
    setting = config.option("cluster-name")
    if setting:
        return setting.value
    if config.cluster_conf is not None and config.cluster_conf[1].get("name"):
        return config.cluster_conf[1].get("name")
    return "adopted"


def _adopt_cib(
    config: SourceConfig,
    name: str,
    budget: Budget,
    dispositions: Dispositions,
    forced_stubs: frozenset[str],
    suspects: frozenset[str],
) -> tuple[dict[str, Any], dict[str, tuple[str, int]], list[tuple[str, str, str]], Topology]:
    """Return the topology as a dict, the ``files`` and ``questions`` of a ``Project``, and the validated topology."""
    cib = config.require_cib
    check_names(cib.source, cib.as_written)
    check_unique_ids(cib)
    known = {resource.id for resource in cib.resources}
    if forced_stubs - known:
        raise FencelineError(
            f"--stub {', '.join(sorted(forced_stubs - known))}: no such resource; there are {', '.join(sorted(known))}"
        )
    cib_topology = CibTopology(config, name, budget, dispositions, forced_stubs, suspects)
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
        *_web_server_setup(config),
        *_locks_setup(config, topology),
        *_tickets_setup(config, dispositions),
    ]
    if setup:
        generated["adopted/setup.sh"] = ("#!/bin/sh\n" + "\n".join(setup) + "\n", 0o755)
    return cib_topology.raw, generated, cib_topology.questions, topology


def _web_server_setup(config: SourceConfig) -> list[str]:
    """Return shell commands that enable the web servers' own configuration.

    They also add the response header X-Node, which tells the probing client which node answered.
    """
    types = {resource.type for resource in config.require_cib.resources}
    lines = []
    if types & {"apache", "apache2"}:
        lines += [
            "mkdir -p /var/log/apache2 /run/apache2 /etc/apache2/conf-enabled /etc/apache2/mods-enabled",
            "ln -sf ../mods-available/headers.load /etc/apache2/mods-enabled/headers.load",
            'printf \'Header always set X-Node "%s"\\n\' "$(cat /etc/hostname)" '
            "> /etc/apache2/conf-enabled/fenceline.conf",
            "cd /etc/apache2/sites-available && for s in *.conf; do case $s in 000-default.conf|"
            "default-ssl.conf) ;; *) ln -sf ../sites-available/$s ../sites-enabled/$s; "
            "rm -f ../sites-enabled/000-default.conf;; esac; done; cd /",
        ]
    if "nginx" in types:
        lines += [
            "mkdir -p /var/lib/nginx /var/log/nginx /etc/nginx/conf.d",
            "printf 'add_header X-Node $hostname always;\\n' > /etc/nginx/conf.d/fenceline.conf",
        ]
        if any("nginx" in (file.path_on_node or "") for file in config.service_files):
            lines.append("rm -f /etc/nginx/sites-enabled/default")
    return lines


def _locks_setup(config: SourceConfig, topology: Topology) -> list[str]:
    """Return the shell command that starts the lock manager, if one is needed and Pacemaker does not start it."""
    if not topology.cluster_mountpoints or any(
        resource.type == "controld" for resource in config.require_cib.resources
    ):
        return []
    return ["(until corosync-quorumtool -s; do sleep 1; done; systemctl start dlm) </dev/null >/dev/null 2>&1 &"]


def _pages_setup(pages: dict[str, dict[str, str]]) -> list[str]:
    """Return shell commands that create ``pages``, {mount point: {file: text}}, once the file system is mounted."""
    lines = []
    for mountpoint, files in pages.items():
        commands = []
        for name, text in files.items():
            folder, path = (
                shlex.quote(str(target))
                for target in ((PurePosixPath(mountpoint) / name).parent, PurePosixPath(mountpoint) / name)
            )
            commands.append(f"mkdir -p {folder}; printf %s {shlex.quote(text)} >{path}")
        if commands:
            lines.append(
                f"(until grep -q ' {mountpoint} ' /proc/mounts; do sleep 1; done; {'; '.join(commands)}) </dev/null "
                ">/dev/null 2>&1 &"
            )
    return lines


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
        if file.kind != SERVICE_FILE:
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
