"""What the directors need beside keepalived's file, and the input may lack: scripts and forwarding."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import PurePosixPath

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.project_paths import why_not_installable
from fenceline.config.describe.directors import Director
from fenceline.config.source.source_config import SourceConfig

#: The programs of a stock system. A check that calls one of them needs no file from the input.
_SYSTEM_PROGRAM = re.compile(r"(/usr)?/s?bin/(?!.*(che?c?k|\.(sh|py|pl)$)).+|[^/]+")

_APPLICATION_FAULTS = ("service-kill", "service-hang")


def record_forwarding(config: SourceConfig, location: str, dispositions: Dispositions) -> None:
    """Record that the directors forward packets for the virtual server at ``location``, unless the input decides."""
    if not any("ip_forward" in file.source.text for file in config.service_files):
        change = "ip_forward is not in the input, and is switched on. Add the file that sets it"
        dispositions.record_alteration(location, change, "always")


def add_missing_scripts(
    config: SourceConfig,
    directors: Sequence[Director],
    process: str,
    installation: Installation,
    dispositions: Dispositions,
) -> None:
    """Add a stub for each script that the input lacks. That of a check looks for ``process``, if there is one."""
    supplied = {file.basename for file in config.service_files}
    for line in (line for director in directors for line in director.file.root.descendants()):
        if line.name in ("script_user", "user") and re.fullmatch(r"[a-z][\w-]*", user := line.value.partition(" ")[0]):
            installation.run(f"id {user} || useradd -rU {user}")
        if not re.fullmatch(r"script|misc_path|notify\w*|quorum_(up|down)", line.name):
            continue
        for path in line.value.split()[:2]:  # the first word may be an interpreter
            is_missing = PurePosixPath(path).name not in supplied and not _SYSTEM_PROGRAM.fullmatch(path)
            if is_missing and not why_not_installable(path) and not installation.has(path):
                check = f"pgrep -x {process} >/dev/null" if process and line.name == "script" else "true"
                installation.add(path, f"#!/bin/sh\n{check}\n")
                installation.not_tested.append(f"{PurePosixPath(path).name}, which is not in the input")
                if check != "true":
                    change = "the check is not in the input, and a right one replaces it. Add the script"
                    dispositions.record_alteration(PurePosixPath(path).name, change, faults=_APPLICATION_FAULTS)
            if not path.endswith(("sh", "python3")) or is_missing:
                break
