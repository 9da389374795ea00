"""Generation of the project that ``fenceline adopt`` writes."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from typing import Any

import yaml

from fenceline.config.adopt.acceptance import ADOPTION_JSON
from fenceline.config.adopt.acceptance_feature import bring_up_text, diagnostics_by_scenario, feature_text
from fenceline.config.adopt.adopted_project import PRIVATE_REPORTS, Project
from fenceline.config.adopt.adoption_page import HEADINGS, adoption_page
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.heartbeat import adopt_heartbeat
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.keepalived.topology import adopt_keepalived
from fenceline.config.adopt.pacemaker import adopt_pacemaker
from fenceline.config.adopt.patroni import adopt_patroni
from fenceline.config.adopt.project_paths import harmless_name
from fenceline.config.adopt.service_cable import service_cable
from fenceline.config.convert.validation import validate_topology
from fenceline.config.describe.description import Description, read_description
from fenceline.config.describe.heartbeat import HeartbeatCluster
from fenceline.config.describe.keepalived import KeepalivedCluster
from fenceline.config.describe.pacemaker import CibCluster
from fenceline.config.describe.patroni import PatroniCluster
from fenceline.config.formats.cib.view import short_name
from fenceline.config.formats.names import identifier
from fenceline.config.formats.patroni import parse_patroni
from fenceline.config.formats.source import Location, oversized_numbers_explained
from fenceline.config.lint.budget import BUDGET_RULE
from fenceline.config.lint.diagnostic import Diagnostic, ranked_groups, run_rules
from fenceline.config.source.failover_budget import DEFAULT_BUDGET_S, Budget
from fenceline.config.source.file_kinds import CIB_KINDS
from fenceline.config.source.input_files import (
    NO_TEXT,
    InputFile,
    unread_messages,
    without_secrets,
)
from fenceline.config.source.source_config import MembershipOnlyError, SourceConfig
from fenceline.config.source.tool_readers import refusals, verification_errors
from fenceline.config.source.tools import Tools, ToolsError
from fenceline.core.errors import FencelineError
from fenceline.core.masking import mask
from fenceline.core.project import CONFIG_FOLDER, INPUT_HASHES, input_hashes
from fenceline.core.terminal import one_line
from fenceline.model.probes import unprobed_services
from fenceline.model.topology import Topology
from fenceline.signoff.suite import BRING_UP_FEATURE, FEATURE
from fenceline.stacks.state import ClusterState

#: Alerts and access rights, in the syntax of crm and pcs. They have no part in a failover.
_ABOUT_ADMINISTRATORS = re.compile(r"\s*(pcs\s+(-f\s+\S+\s+)?)?(alert|recipient|acl|role\s|user\s)", re.IGNORECASE)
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
        tools: If given, they read crm text, and validate the generated files.
        state: That of the running Pacemaker cluster. Its stopped resources and its bans then count as intended.

    Raises:
        FencelineError: If the files cannot be parsed, are incomplete, or describe a cluster that cannot run. The
            message has the location, and any diagnostics that could still be determined.
    """
    sources = [file.source for file in without_secrets(files)]
    try:
        with oversized_numbers_explained(sources):
            try:
                description = read_description(files, tools, budget=explicit_budget, state=state)
            except MembershipOnlyError as error:
                raise _with_diagnostics(error, run_rules(error.config, DEFAULT_BUDGET_S, {BUDGET_RULE})) from error
            try:
                project = _build_project(description, name, forced_stubs, tools)
            except FencelineError as error:
                raise _with_diagnostics(error, description.diagnostics) from error
    except FencelineError as error:
        raise FencelineError("\n  ".join((error.message, *unread_messages(sources))), error.detail) from error
    copies = {f"{CONFIG_FOLDER}/{harmless_name(file.name)}": file.source.text for file in files if file.kind != NO_TEXT}
    project.files |= {path: (text, 0o600) for path, text in {**copies, INPUT_HASHES: input_hashes(copies)}.items()}
    return project


def allow_for_boot(project: Project, boot_s: float) -> None:
    """Give the scenarios of ``project`` deadlines for servers that take up to ``boot_s`` seconds to boot."""
    topology = project.topology.model_copy(update={"boot_time": boot_s})
    cable = service_cable(project.config, topology)
    project.files[FEATURE] = feature_text(topology, project.budget, project.diagnostics, cable), 0o644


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
    description: Description, name: str | None, forced_stubs: frozenset[str], tools: Tools | None
) -> Project:
    config, diagnostics, dispositions = description.config, description.diagnostics, Dispositions()
    for file_name, reason in config.skipped_files:
        dispositions.record(file_name, "left out", reason)
    for note in config.unread:
        dispositions.record(note.location, "left out", note.text)
    for location, statement in config.unread_statements.items():
        if not _ABOUT_ADMINISTRATORS.match(statement):
            dispositions.record_alteration(location, "the statement could not be read. Give a CIB", "always")
    name = name or _cluster_name(config)
    match cluster := description.cluster:
        case HeartbeatCluster():
            adoption = adopt_heartbeat(cluster, name, dispositions, forced_stubs)
        case CibCluster():
            adoption = adopt_pacemaker(cluster, name, dispositions, forced_stubs)
        case KeepalivedCluster():
            adoption = adopt_keepalived(cluster, name, dispositions, forced_stubs)
        case PatroniCluster():
            adoption = adopt_patroni(cluster, name, dispositions)
    adoption.installation.supply_used_files()
    for file in config.files:
        if not adoption.files or file.kind not in (*CIB_KINDS, "corosync.conf"):  # these run in another form
            dispositions.record(file.name, "ignored", "no machine reads it")  # unless something was recorded
    raw, origin = adoption.raw, config.files[0].name
    raw["not_tested"] = _not_tested(validate_topology(raw, origin), adoption.installation, dispositions)
    if dispositions.alterations:
        raw["alterations"] = [alteration.model_dump(mode="json") for alteration in dispositions.alterations]
    diagnostics = [replace(entry, message=one_line(entry.message)) for entry in (*diagnostics, *adoption.limitations)]
    project = Project(
        description, validate_topology(raw, origin), adoption.budget, diagnostics, dispositions, adoption.questions
    )
    project.files = adoption.installation.project_files() | adoption.files
    project.real_addresses = {vip: real for real, vip in adoption.addresses.items()}
    project.tool_messages = list(config.tool_warnings)
    if tools is not None:
        _check_generated_files(project, tools)
    topology, budget = project.topology, project.budget
    public = project.without_input_text()
    project.files |= {
        f"topologies/{topology.name}.yaml": (_topology_header(budget) + yaml.safe_dump(raw, sort_keys=False), 0o644),
        BRING_UP_FEATURE: (bring_up_text(topology), 0o644),
        FEATURE: (feature_text(topology, budget, project.diagnostics, service_cable(config, topology)), 0o644),
        "adoption.md": (mask(adoption_page(public)), 0o644),
        ADOPTION_JSON: (_adoption_json(public), 0o644),
        f"{PRIVATE_REPORTS}/adoption.md": (mask(adoption_page(project)), 0o600),
        f"{PRIVATE_REPORTS}/{ADOPTION_JSON}": (_adoption_json(project), 0o600),
        "pytest.ini": (_PYTEST_INI, 0o644),
        ".gitignore": (_GITIGNORE, 0o644),
    }
    return project


def _not_tested(topology: Topology, installation: Installation, dispositions: Dispositions) -> list[str]:
    """Return everything that was replaced, or that no client observes."""
    stubs = [f"{', '.join(installation.stubs)}: replaced by stubs"] if installation.stubs else []
    altered = [alteration.change for alteration in dispositions.alterations]
    texts = (*altered, *stubs, *unprobed_services(topology), *installation.not_tested, *dispositions.not_tested())
    return list(dict.fromkeys(one_line(mask(text)) for text in texts))


def _check_generated_files(project: Project, tools: Tools) -> None:
    """Check the files that will run with the products' own checkers, and add their complaints to the project.

    Raises:
        FencelineError: If a checker refuses a file. The cluster would never come up.
    """
    cib = project.config.cib
    files = {
        name: project.files[path][0]
        for name in ("cib.xml", "corosync.conf")
        if (path := f"adopted/{name}") in project.files
    }
    if (main := project.files.get("adopted/files/etc/drbd.conf")) is not None:
        files["drbd.conf"] = re.sub(
            r'include "(.*)";', lambda line: project.files[f"adopted/files{line[1]}"][0], main[0]
        )
    elif translated := [path for path in project.files if path.startswith("adopted/files/etc/drbd.d/")]:
        files["drbd.conf"] = "".join(project.files[path][0] for path in translated)
    if not files:
        return
    try:
        refused = refusals(tools, files)
        if cib is not None:
            project.tool_messages += verification_errors(tools, cib.source, cib.as_written, files["cib.xml"])
    except ToolsError as error:
        project.tool_messages += [(project.config.files[0].name, f"the generated files could not be checked: {error}")]
        return
    if refused:
        lines = (f"{name}: {output}" for name, output in refused.items())
        raise FencelineError(
            "\n  ".join(("the cluster would not come up, because its software refuses these files:", *lines))
            + "\nCorrect the setting in the input, and adopt it again"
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
        "not_tested": topology.not_tested,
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
    place = Location.of(location)
    for file in config.files:
        lines = file.source.text.splitlines()
        if file.name == place.file and 1 <= place.line <= len(lines):
            return lines[place.line - 1].strip()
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
    if config.patroni:
        return str(parse_patroni(config.patroni[0].source).get("scope"))
    instances = (block.value for file in config.keepalived for block in file.root.all("vrrp_instance"))
    if instance := next(instances, None):
        return identifier(f"vrrp-{instance}", "vrrp")
    return identifier("-".join(map(short_name, config.members)), "cluster")
