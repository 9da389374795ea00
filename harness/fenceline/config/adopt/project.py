"""The project that ``fenceline adopt`` makes of a cluster."""

from __future__ import annotations

import json
import re
import shlex
from dataclasses import asdict, replace
from pathlib import PurePosixPath
from typing import Any

import yaml

from fenceline.config.adopt.adopted import CONFIG, Project
from fenceline.config.source.allow_lists import check_names
from fenceline.config.source.failover_budget import Budget, failover_budget
from fenceline.config.adopt.cibwriter import CibWriter
from fenceline.config.adopt.cman import on_pacemaker
from fenceline.config.adopt.corosyncwriter import corosync_text
from fenceline.config.adopt.fate import Fates
from fenceline.config.adopt.feature import feature, shown_by
from fenceline.config.lint.diagnostic import Diagnostic, run_rules
from fenceline.config.source.input_files import NO_TEXT, SBD_DUMP, SBD_SETTINGS, SERVICE_FILE, InputFile, unread_messages
from fenceline.config.source.source_config import MembershipOnlyError, SourceConfig, read_source_config
from fenceline.config.source.tool_readers import verification_errors
from fenceline.config.adopt.project_paths import inert, is_active, is_guest_path
from fenceline.config.adopt.shape import Shape, check
from fenceline.config.adopt.telling import telling
from fenceline.config.source.tools import Tools, ToolsError
from fenceline.config.adopt.translated import translate
from fenceline.config.convert.validation import validate_topology
from fenceline.config.convert.file_kinds import tool_that_printed
from fenceline.config.convert.inputs.secret_search import without_secrets
from fenceline.config.lint.tickets import booth_files
from fenceline.core.errors import FencelineError
from fenceline.core.masking import mask, one_line, with_throwaway_keys
from fenceline.model.topology import Topology

#: Folders on a member into which a file that somebody handed over may go.
_MAY_GO = ("/etc/", "/usr/local/", "/usr/lib/ocf/", "/opt/", "/srv/", "/var/lib/")
_USUAL_BUDGET = 60.0  # s: of who does not say what he runs
_PYTEST = """\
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


def make_project(files: list[InputFile], name: str | None = None, given: str | None = None,
                 stood_in: frozenset[str] = frozenset(), tools: Tools | None = None) -> Project:
    """The project of the cluster that ``files`` are of; ``given`` is its failover budget, ``stood_in`` are resources to
    be stood in for although they could run; ``tools``, where there are any, read crm text and pcs commands, and say
    what they have against what is run. Only the copies in ``config/`` have the files' secrets.

    Raises:
        FencelineError: they are no whole cluster, or one that nobody could run, or can't be read; with the place, and
            what can be seen in the text all the same.
    """
    sources = without_secrets([file.source for file in files])
    try:
        project = _adopt([replace(file, source=source) for file, source in zip(files, sources, strict=True)],
                         name, given, stood_in, tools)
    except FencelineError as error:
        raise FencelineError("\n  ".join((error.message, *unread_messages(sources))), error.detail) from error
    for file in files:
        if file.kind != NO_TEXT:
            project.files[f"{CONFIG}/{inert(file.name)}"] = (file.source.text, 0o600)
    return project


def _adopt(files: list[InputFile], name: str | None, given: str | None, stood_in: frozenset[str],
           tools: Tools | None) -> Project:
    """``make_project`` of ``files`` without secrets, and without ``config/``."""
    try:
        config = read_source_config(files, tools)
    except MembershipOnlyError as error:
        raise _with_findings(error, run_rules(error.config, _USUAL_BUDGET)) from error
    its_budget = failover_budget(config, given)
    findings = [replace(one, text=one_line(one.message)) for one in run_rules(config, its_budget.total)]
    try:
        return _project(config, name, its_budget, findings, stood_in, tools)
    except FencelineError as error:
        raise _with_findings(error, findings) from error


def _with_findings(error: FencelineError, findings: list[Diagnostic]) -> FencelineError:
    """``error``, and what can be seen in the text all the same."""
    told = "".join(f"\n  {one.location}: {one.message}" for one in findings if not one.is_note)
    return FencelineError(f"{error.message}\nWhat can be seen in the text all the same:{told}",
                          error.detail) if told else error


def _project(config: SourceConfig, name: str | None, its_budget: Budget, findings: list[Diagnostic],
             stood_in: frozenset[str], tools: Tools | None) -> Project:
    fates = Fates()
    for same, why in config.skipped_files:
        fates.say(same, "left out", why)
    for text in config.unread:
        place, _, told = text.partition(": ")
        fates.say(place, "left out", told)
    for place, told in config.outdated:
        fates.say(place, "kept", f"{told}: read as its older release took it")
    called = name or _name(config)
    running = on_pacemaker(config, fates) if config.cluster_conf is not None else config
    if running.cib is None:
        raw, made, questions = translate(config, called, its_budget, fates), {}, []
        topology = validate_topology(raw, config.files[0].name)
    else:
        raw, made, questions, topology = _of_a_cib(running, called, its_budget, fates, stood_in,
                                                      _blamed(running, findings))
    _own_files(running, fates, made)
    project = Project(config, topology, its_budget, findings, fates, questions)
    project.refused = list(config.tool_warnings)
    if tools is not None and config.cib is not None:
        try:
            project.refused += verification_errors(tools, config.cib.source, config.cib.as_written, made["adopted/cib.xml"][0],
                                       made.get("adopted/corosync.conf", ("", 0))[0])
        except ToolsError as error:
            project.refused += [(config.cib.source.name, f"crm_verify could not be asked: {error}")]
    project.files = made | {
        f"topologies/{topology.name}.yaml": (_head(its_budget) + yaml.safe_dump(raw, sort_keys=False), 0o644),
        "features/acceptance.feature": (feature(topology, its_budget, findings), 0o644),
        "adoption.md": (mask(telling(project)), 0o644), "adoption.json": (_data(project), 0o644),
        "pytest.ini": (_PYTEST, 0o644), ".gitignore": (_GITIGNORE, 0o644)}
    return project


def _blamed(config: SourceConfig, findings: list[Diagnostic]) -> frozenset[str]:
    """The resources whose death is not noticed, or not mended: what is asked is to die."""
    return frozenset(one.id for one in config.cib.resources for told in findings
                     if not told.is_note and "is killed" in told.shown_by and re.match(
                         rf"{re.escape(one.id)}[: ]", told.message))


def _data(project: Project) -> str:
    """What the report needs of all this."""
    def told(one: Diagnostic) -> dict[str, Any]:
        return asdict(one) | {"lines": [_line(project.original, place) for place in one.locations]}
    fates = {kind: [[place, text] for place, text in project.fates.all(kind)]
             for kind in ("kept", "translated", "stood in", "left out")}
    return json.dumps(_masked({
        "topology": project.topology.name, "files": [one.name for one in project.original.files],
        "budget": project.budget.total, "budget_shown": project.budget.explanation(),
        "findings": [told(one) for one in project.findings],
        "shows": {title: [told(one) for one in found] for title, found in shown_by(
            project.topology, project.budget, project.findings).items()},
        "fates": fates, "questions": [list(one) for one in project.questions]}), indent=1) + "\n"


def _masked(data: Any) -> Any:
    """``data`` with each string masked. Masking the JSON text instead could break its syntax."""
    if isinstance(data, dict):
        return {key: _masked(value) for key, value in data.items()}
    if isinstance(data, (list, tuple)):
        return [_masked(item) for item in data]
    return mask(data) if isinstance(data, str) else data


def _line(config: SourceConfig, place: str) -> str:
    """The text of a line."""
    name, _, number = place.rpartition(":")
    for one in config.files:
        lines = one.source.text.splitlines()
        if one.name == name and number.isdigit() and 1 <= int(number) <= len(lines):
            return lines[int(number) - 1].strip()
    return ""


def _head(its_budget: Budget) -> str:
    return (f"# Made by `fenceline adopt`: what is promised of the cluster; adoption.md says where it is from.\n"
            f"# failover_budget: {one_line(its_budget.explanation())}\n")


def _name(config: SourceConfig) -> str:
    """What the cluster calls itself."""
    if config.corosync is not None and (told := config.corosync.last("totem", "cluster_name")):
        return told.value
    told = config.option("cluster-name")
    if told:
        return told.value
    if config.cluster_conf is not None and config.cluster_conf[1].get("name"):
        return config.cluster_conf[1].get("name")
    return "adopted"


def _of_a_cib(config: SourceConfig, name: str, its_budget: Budget, fates: Fates, stood_in: frozenset[str],
              blamed: frozenset[str]) -> tuple[dict[str, Any], dict[str, tuple[str, int]],
                                               list[tuple[str, str, str]], Topology]:
    check_names(config.cib.source, config.cib.as_written)
    check(config.cib)
    known = {one.id for one in config.cib.resources}
    if stood_in - known:
        raise FencelineError(f"--stand-in {', '.join(sorted(stood_in - known))}: no such resource; there are "
                             f"{', '.join(sorted(known))}")
    shape = Shape(config, name, its_budget, fates, stood_in, blamed)
    topology = validate_topology(shape.raw, config.cib.source.name)
    writer = CibWriter(shape, fates)
    made = {"adopted/cib.xml": (writer.text, 0o600)}
    if config.corosync is not None:
        made["adopted/corosync.conf"] = (corosync_text(config.corosync, shape.layout, topology, fates), 0o644)
    else:
        fates.say(config.cib.source.name, "kept", "as it is; timing, votes and links are not in it: those of a "
                                                    "corosync.conf of ours")
        shape.questions.append((config.cib.source.name, "What does corosync.conf say of token, votes and links?",
                                f"{topology.stack.quorum.policy}, token {topology.stack.token:g} s, one link: hand it "
                                "over"))
    if config.members_inferred_from:
        shape.questions.append((config.cib.source.name, "Who are the members? No file lists them.",
                                f"{', '.join(config.members)}, as {config.members_inferred_from} name them"))
    for path, told in writer.files.items():
        made[f"adopted/files{path}"] = told
    setup = [*writer.setup, *_pages_setup(shape.volumes.pages), *_daemons_setup(config),
             *_locks_setup(config, topology), *_tickets_setup(config, fates)]
    if setup:
        made["adopted/setup.sh"] = ("#!/bin/sh\n" + "\n".join(setup) + "\n", 0o755)
    return shape.raw, made, shape.questions, topology


def _daemons_setup(config: SourceConfig) -> list[str]:
    """What lets a daemon's own files take effect, and say who answers."""
    types = {one.type for one in config.cib.resources}
    lines = []
    if types & {"apache", "apache2"}:
        lines += ["mkdir -p /var/log/apache2 /run/apache2 /etc/apache2/conf-enabled /etc/apache2/mods-enabled",
                  "ln -sf ../mods-available/headers.load /etc/apache2/mods-enabled/headers.load",
                  'printf \'Header always set X-Node "%s"\\n\' "$(cat /etc/hostname)" '
                  "> /etc/apache2/conf-enabled/fenceline.conf",
                  "cd /etc/apache2/sites-available && for s in *.conf; do case $s in 000-default.conf|"
                  "default-ssl.conf) ;; *) ln -sf ../sites-available/$s ../sites-enabled/$s; "
                  "rm -f ../sites-enabled/000-default.conf;; esac; done; cd /"]
    if "nginx" in types:
        lines += ["mkdir -p /var/lib/nginx /var/log/nginx /etc/nginx/conf.d",
                  "printf 'add_header X-Node $hostname always;\\n' > /etc/nginx/conf.d/fenceline.conf"]
        if any("nginx" in (one.path_on_node or "") for one in config.service_files):
            lines.append("rm -f /etc/nginx/sites-enabled/default")
    return lines


def _locks_setup(config: SourceConfig, topology: Topology) -> list[str]:
    """Where something else than Pacemaker starts the lock manager, systemd does here."""
    if not topology.cluster_mountpoints or any(one.type == "controld" for one in config.cib.resources):
        return []
    return ["(until corosync-quorumtool -s; do sleep 1; done; systemctl start dlm) </dev/null >/dev/null 2>&1 &"]


def _pages_setup(pages: dict[str, dict[str, str]]) -> list[str]:
    """Puts pages into file systems that all members mount, as soon as they are mounted."""
    lines = []
    for where, files in pages.items():
        made = []
        for name, text in files.items():
            folder, path = (shlex.quote(str(one)) for one in ((PurePosixPath(where) / name).parent,
                                                              PurePosixPath(where) / name))
            made.append(f"mkdir -p {folder}; printf %s {shlex.quote(text)} >{path}")
        if made:
            lines.append(f"(until grep -q ' {where} ' /proc/mounts; do sleep 1; done; {'; '.join(made)}) </dev/null "
                         ">/dev/null 2>&1 &")
    return lines


def _tickets_setup(config: SourceConfig, fates: Fates) -> list[str]:
    """This site has its tickets: nobody else is there who could."""
    lines = []
    for one in config.cib.constraints("rsc_ticket"):
        name = one.get("ticket")
        fates.say(config.cib.at(one), "kept", f"{one.get('id')}: the ticket {name} is granted at every start: there "
                                                "is one site here, and no booth")
        told = f"crm_ticket --ticket {shlex.quote(name)} --grant --force"
        lines.append(f"(until {told}; do sleep 1; done) </dev/null >/dev/null 2>&1 &")
    return list(dict.fromkeys(lines))


def _own_files(config: SourceConfig, fates: Fates, made: dict[str, tuple[str, int]]) -> None:
    """Files of the services: where their first lines say that they are, they are there on every member."""
    texts = with_throwaway_keys({one.name: one.source.text for one in config.files if one.kind == SERVICE_FILE})
    for one in config.files:
        if one.kind in (SBD_DUMP, SBD_SETTINGS):
            fates.say(one.name, "translated", "said in fencing.sbd of the topology; the disks' headers are made so")
        if one.kind != SERVICE_FILE:
            continue
        where = one.path_on_node or _named_in(config, one)
        if any(one.name == booth.name for booth, _, _ in booth_files(config)):
            fates.say(one.name, "left out", "there is one site here, and no booth: this site has all tickets")
            continue
        if config.cib is None:
            fates.say(one.name, "left out", "a service's own file: with this cluster software the services are ours")
        elif where is None and (tool := tool_that_printed(one.source.text)):
            fates.say(one.name, "left out", f"what {tool} prints is no configuration")
        elif where is None:
            fates.say(one.name, "left out", "nothing says where on a node it is: let its first line be a comment with "
                                            "its path")
        elif not where.startswith(_MAY_GO) or not is_guest_path(where) or where.endswith("/"):
            fates.say(one.name, "left out", f"{where}: no place for a service's file")
        elif is_active(where):
            fates.say(one.name, "left out", f"{where}: pytest or git would act on a file of this name on the host")
        elif f"adopted/files{where}" in made:
            fates.say(one.name, "stood in", f"a stand-in is in the place of {where}")
        else:
            mode = 0o755 if one.source.text.startswith("#!") else 0o644
            made[f"adopted/files{where}"] = (texts[one.name], mode)
            fates.say(one.name, "kept", f"{where} on every member")


def _named_in(config: SourceConfig, one: InputFile) -> str | None:
    """The path by which another file names it."""
    for other in config.files:
        for word in other.source.text.replace('"', " ").replace("'", " ").split():
            if word.startswith("/") and PurePosixPath(word.rstrip(";")).name == one.basename:
                return word.rstrip(";")
    return None
