"""The description of how one resource runs with Debian's software, and helpers that all such recipes share."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sized
from dataclasses import dataclass, field
from typing import Any

from fenceline.config.adopt.network_layout import Layout
from fenceline.config.adopt.supplied import Edit, Supplied, disabled
from fenceline.config.describe.applications import DATA_FOLDERS, Application, data_folder, mountpoint_of
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.lint.diagnostic import Diagnostic
from fenceline.config.source.guest_paths import files_matching, is_guest_path
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.model.alteration import Circumstance

#: Each member's own disk has the data that is on no shared disk, and the empty databases that others are copied from.
LOCAL_DATA = "/var/lib/fenceline"
#: Why a setting of a supplied file is disabled.
SITE_SETTING = "it describes the real site's paths, accounts or hardware"
#: Stands for an application that Fenceline does not know.
OWN_PROGRAM = Application("", 3.0)


@dataclass(frozen=True, slots=True)
class Recipe:
    """How a resource runs for real.

    Attributes:
        entry: The keys of its entry in a service's ``group``, such as port, process, probe and packages. Empty if
            nothing observes it.
        application: What it runs, as the description has it.
        agent: The agent that replaces the configured one, if any.
        parameters: New values of the agent's parameters. An empty value removes the parameter.
        files: The text of the files that each member needs, by path. Those that start with ``#!`` are executable.
        setup: Shell commands that each member runs at boot.
        before_start: A shell script that runs before each start, and generates the data if there is none.
        repair: A shell script with an administrator's manual steps after a failover. It prints what it did.
        supplied: The input's files that it runs.
        reads: The start of the paths of further input files that it reads as they are.
        not_tested: What is replaced or cannot be observed. Every verdict names it.
        alterations: (change, when it matters) for each addition that could hide a mistake.
        assumption: (question, assumed answer) about something that the input does not say.
        limitation: A behaviour by design that makes a scenario fail.
    """

    entry: Mapping[str, Any] = field(default_factory=dict)
    application: Application = OWN_PROGRAM
    agent: str = ""
    parameters: Mapping[str, str] = field(default_factory=dict)
    files: Mapping[str, str] = field(default_factory=dict)
    setup: tuple[str, ...] = ()
    before_start: str = ""
    repair: str = ""
    supplied: tuple[Supplied, ...] = ()
    reads: tuple[str, ...] = ()
    not_tested: tuple[str, ...] = ()
    alterations: tuple[tuple[str, Circumstance], ...] = ()
    assumption: tuple[str, str] | None = None
    limitation: Diagnostic | None = None


@dataclass(frozen=True, slots=True)
class Site:
    """A resource in its cluster.

    Attributes:
        vips: The addresses at which its clients may arrive.
        primary_address: The address that follows the promoted instance of the resource, or "".
        is_only_application: Whether no other resource listens on a port.
    """

    resource: Primitive
    application: Application
    config: SourceConfig
    layout: Layout
    vips: tuple[str, ...]
    primary_address: str = ""
    is_only_application: bool = True

    @property
    def runs_on_standby(self) -> bool:
        """Whether it also runs on the nodes that lack its service's address."""
        return self.resource.clone is not None or bool(self.config.keepalived)

    def files(self, pattern: str) -> list[InputFile]:
        """Return the input's files whose path matches ``pattern``, other than scripts and units."""
        return files_matching(self.config.service_files, pattern)

    def default_settings(self, files: Sized) -> tuple[str, ...]:
        """Return the entry for ``Recipe.not_tested`` if the application runs none of the input's ``files``."""
        return () if len(files) else (f"the settings of {self.resource.id}: it runs with generated ones",)

    def listening_edit(self, keyword: str) -> Edit:
        """Return the edit that disables the setting ``keyword`` if it names a fixed address of the real node."""
        kept = "|".join([r"127\.", r"0\.0\.0\.0", *map(re.escape, self.layout.new_addresses)])
        return disabled(rf"{keyword}(?=\W.*(?<![\d.])(?!{kept})\d+(\.\d+){{3}})", "the machine has another address")

    @property
    def is_promotable(self) -> bool:
        """Whether the resource is in a promotable clone."""
        return self.config.require_cib.is_promotable(self.resource.top_level_id)

    def path(self, parameter: str, default: str) -> str:
        """Return a parameter that is a path, or ``default`` if it is not set or is not safe in a shell."""
        value = self.resource.value(parameter).rstrip("/")
        return value if is_guest_path(value) else default

    def mountpoint_of(self, path: str) -> str:
        """Return the directory of the Filesystem resource that holds ``path``, or "" if it is on a member's disk."""
        return mountpoint_of(self.config.require_cib, path)

    def data_folder(self, name: str) -> str:
        """Return the database's data folder. Where the files do not name it, it is one that ends in ``name``-data."""
        cib = self.config.require_cib
        folder = data_folder(cib, self.resource, self.application.name)
        parameter, default = DATA_FOLDERS.get(self.application.name, ("", None))
        is_named = self.resource.kind == "ocf" and folder == self.path(parameter, default or "/")
        return folder if is_named else f"{folder or LOCAL_DATA}/{name}-data"

    def if_mounted(self, path: str, script: str) -> str:
        """Return ``script``, skipped unless the disk that holds ``path`` is mounted.

        Data that was generated in the empty mount point would hide a missing constraint.
        """
        mountpoint = self.mountpoint_of(path)
        return f"grep -qF ' {mountpoint} ' /proc/mounts || exit 0\n{script}" if mountpoint else script

    def generated_data(self, template: str, folder: str, owner: str) -> str:
        """Return a script that copies the empty database ``template`` to ``folder``, unless that was done before."""
        return self.if_mounted(
            folder,
            f"[ -e {folder}/.generated ] || {{ mkdir -p {folder} && cp -a --sparse=always {template}/. {folder} && "
            f"chown -R {owner}: {folder} && chmod 700 {folder} && : >{folder}/.generated && sync -f {folder}; }}",
        )

    def unit(self, command: str, user: str, stop_signal: str = "SIGTERM") -> dict[str, str]:
        """Return {path: text} of a systemd unit with the resource's name. ``command`` reports when it is ready."""
        return {
            f"/etc/systemd/system/{unit_name(self.resource)}": (
                f"[Unit]\nDefaultDependencies=no\n\n[Service]\nType=notify\nUser={user}\n"
                f"ExecStartPre=+/bin/sh {before_start_path(self.resource)}\nExecStart={command}\nKillMode=mixed\n"
                f"KillSignal={stop_signal}\n"
            )
        }


def unit_name(resource: Primitive) -> str:
    """Return the name of the systemd unit for a resource that is a unit or an init script."""
    return resource.type if resource.type.endswith((".service", ".socket", ".timer")) else f"{resource.type}.service"


def before_start_path(resource: Primitive) -> str:
    """Return the path of the script that runs before each start of ``resource``."""
    return f"/etc/fenceline/before-start/{resource.id}.sh"


def set_aside(folder: str, name: str) -> tuple[str, str]:
    """Return (a new path for a package's empty database, the command that moves it there).

    The cluster may mount a disk on top of ``folder``.
    """
    template = f"{LOCAL_DATA}/{name}-template"
    return template, f"[ -e {template} ] || {{ mv {folder} {template} && mkdir {folder} && sync; }}"


def removed(*parameters: str) -> dict[str, str]:
    """Return ``Recipe.parameters`` that remove ``parameters``."""
    return dict.fromkeys(parameters, "")
