"""The applications on the directors. keepalived does not start them, so only their files and checks reveal them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from difflib import get_close_matches
from pathlib import PurePosixPath

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.keepalived.directors import Director
from fenceline.config.adopt.project_paths import why_not_installable
from fenceline.config.adopt.software.selection import is_known_unit
from fenceline.config.adopt.software.web import nginx_files
from fenceline.config.formats.blocks import Directive
from fenceline.config.lint.haproxy.proxies import sections
from fenceline.config.source.source_config import SourceConfig

#: A command that looks for a process or a unit. The group is its name.
_LOOKUP = re.compile(
    r"\b(?:killall\s+-0|pidof(?:\s+-\w)*|pgrep(?:\s+-\w+)*|pkill\s+-0(?:\s+-\w)*|ps\s+(?:-\w+\s+)*-C|"
    r"systemctl\s+(?:-\S+\s+)*(?:is-active|status)(?:\s+-\S+)*|service(?=\s+\S+\s+status)|"
    r"ps\b[^|\n]*\|\s*grep(?!\s+-v)(?:\s+-\w+)*)\s+[\"']?(?:/\S*/)?([A-Za-z][\w.-]{0,14})"
)
#: A connection to the director itself. The group is the port, if there is one.
_LOCAL_PORT = re.compile(r"(?:(?:localhost|127\.0\.0\.1)(?:[:/ ](\d{2,5})\b)|http://(?:localhost|127\.0\.0\.1)(?!:))")
_ALWAYS_RUNNING = ("keepalived", "sshd", "ssh", "systemd", "init")
#: The programs of a stock system. A check that calls one of them needs no file from the input.
_SYSTEM_PROGRAM = re.compile(r"(/usr)?/s?bin/(?!.*(che?c?k|\.(sh|py|pl)$)).+|[^/]+")

_APPLICATION_FAULTS = ("service-kill", "service-hang")


def _directives(block: Directive) -> Iterator[Directive]:
    for child in block.body or ():
        yield child
        yield from _directives(child)


def checks_text(config: SourceConfig, directors: Sequence[Director]) -> str:
    """Return the commands of the directors' checks, and the text of the scripts that they name."""
    blocks = [block for each in directors for block in each.file.root.all("vrrp_script", "vrrp_track_process")]
    commands = [line.value for block in blocks for line in block.all("script")]
    commands += [f"pidof {line.words[1]}" for block in blocks for line in block.all("process") if line.value]
    names = {PurePosixPath(word).name for command in commands for word in command.split()}
    scripts = [re.sub(r"(?m)^\s*#.*", "", file.source.text) for file in config.service_files if file.basename in names]
    return "\n".join([*commands, *scripts])


def application_names(config: SourceConfig, checks: str) -> list[str]:
    """Return the units that run on the directors. ``checks`` is the result of ``checks_text``."""
    names = ["haproxy"] * any(sections(config)) + ["nginx"] * bool(nginx_files(config.service_files))
    looked_up = [name.removesuffix(".service") for name in _LOOKUP.findall(checks)]
    # The name of a script that the input lacks, such as check_haproxy.sh, is all that is known of it.
    names += filter(is_known_unit, looked_up or ([] if names else re.split(r"[\W_]+", checks)))
    # A stub with a misspelt name would make the check succeed.
    known = [*names, *_ALWAYS_RUNNING]
    names += [name for name in looked_up if not get_close_matches(name, known, 1, 0.7)]
    return list(dict.fromkeys(names))


def checked_ports(checks: str) -> list[int]:
    """Return the ports on the director to which the ``checks`` connect."""
    return list(dict.fromkeys(port for text in _LOCAL_PORT.findall(checks) if 0 < (port := int(text or 80)) < 2**16))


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
    for line in (line for director in directors for line in _directives(director.file.root)):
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
