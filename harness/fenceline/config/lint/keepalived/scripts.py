"""Rules for keepalived's notify scripts and tracking scripts."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import PurePosixPath

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.keepalived.vrrp_instances import find_script, instances
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig

_ACTIVE = re.compile(r"(?<![a-z])(?:master|primary|active)(?![a-z])", re.IGNORECASE)
_PASSIVE = re.compile(r"(?<![a-z])(?:backup|standby|slave|secondary|replica|passive)(?![a-z])", re.IGNORECASE)
_TRACK_KEYWORDS = ("track_script", "track_process", "track_file")


def _role(command: Directive) -> str:
    """Return the role that a notify command is written for: "master", "backup" or "".

    The last argument, or the script's name, must be a role, at most with a prefix such as "to_". A name such as
    stop_master.sh or promote_slave.sh does not count.
    """
    last = (command.value.split() or [""])[-1]
    stem = re.sub(r"^(?:notify|to|become|state|vrrp|keepalived|on|enter)[-_]", "", PurePosixPath(last).stem)
    return "master" if _ACTIVE.fullmatch(stem) else "backup" if _PASSIVE.fullmatch(stem) else ""


def _are_swapped(commands: dict[str, Directive]) -> bool:
    """Return whether the two notify commands differ only in the role, and each names the opposite role."""
    if len(commands) < 2:
        return False
    on_master, on_backup = (command.value for command in commands.values())
    return bool(
        _PASSIVE.search(on_master)
        and _ACTIVE.search(on_backup)
        and not _ACTIVE.search(on_master)
        and _PASSIVE.sub("", on_master) == _ACTIVE.sub("", on_backup)
    )


@rule(
    "keepalived-notify-scripts-swapped",
    "keepalived.conf(5): notify_master, notify_backup",
    SHOWN_BY_POWER_LOSS,
    severity="warning",
)
def check_swapped_notify_scripts(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The notify_master and notify_backup commands are swapped."""
    for file in config.keepalived:
        for block in file.root.all("vrrp_instance", "vrrp_sync_group"):
            commands = {
                keyword: command for keyword in ("notify_master", "notify_backup") if (command := block.last(keyword))
            }
            wrong = [
                command
                for keyword, command in commands.items()
                if _are_swapped(commands) or _role(command) not in ("", keyword.removeprefix("notify_"))
            ]
            if wrong:
                yield diagnostic_at(
                    *map(file.at, wrong),
                    message=(
                        f"{block.value}: {' and '.join(' '.join(swapped.words) for swapped in wrong)}: this is the "
                        "command for the other role, so the node with the VIPs does not serve and the node without "
                        "them does"
                    ),
                )


def _minimum_duration_s(script: str) -> float:
    """Return the shortest time that a successful run of a script takes, counting its pings and unconditional sleeps."""
    durations_s = [float(match[1]) for match in re.finditer(r"^sleep\s+(\d+(?:\.\d+)?)\s*$", script, re.MULTILINE)]
    for match in re.finditer(r"\bping6?\s[^;&|\n]*?-c\s*(\d+)[^;&|\n]*", script):
        interval = re.search(r"\s-i\s*([\d.]+)", match[0])
        durations_s.append((int(match[1]) - 1) * float(interval[1] if interval else 1))
    return sum(durations_s)


@rule(
    "keepalived-check-timeout-too-short",
    "keepalived.conf(5), vrrp_script: timeout; MISC_CHECK: misc_timeout",
    SHOWN_BY_POWER_LOSS,
)
def check_script_timeout(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The timeout of a check is shorter than a successful run of its script."""
    for file in config.keepalived:
        checks = [(block, "script", "timeout") for block in file.root.all("vrrp_script")]
        checks += [
            (check, "misc_path", "misc_timeout")
            for server in file.root.all("virtual_server")
            for real in server.all("real_server")
            for check in real.all("MISC_CHECK")
        ]
        for block, command_keyword, timeout_keyword in checks:
            command_line, timeout = block.last(command_keyword), block.last(timeout_keyword)
            if command_line is None or timeout is None or not (timeout_s := parse_seconds(timeout.value)):
                continue
            script = find_script(config, command_line.value)
            duration_s = _minimum_duration_s(script.source.text if script else command_line.value)
            if duration_s >= timeout_s:
                yield diagnostic_at(
                    file.at(timeout),
                    file.at(command_line),
                    message=(
                        f"{timeout_keyword} is {timeout.value}, but a successful check takes {duration_s:g} s: the "
                        "check is killed before it ends and always fails"
                    ),
                )


def _tracked(block: Directive, *keywords: str) -> set[str]:
    """Return the names that an instance or sync group tracks with any of ``keywords``."""
    return {entry.name for entry in block.inside(*keywords)}


def untracked_proxy_binds(config: SourceConfig) -> dict[str, str]:
    """Return {floating address: the location at which HAProxy binds it}, for the instances that track nothing."""
    binds = {
        match[1].strip("*") or "0.0.0.0": source.at(number)
        for source, number, line in numbered_lines(config.service_files)
        if "haproxy" in source.name and (match := re.match(r"\s*bind\s+([\d.*]*):\d", line))
    }
    has_checks = any(True for file in config.keepalived for _ in file.root.all("vrrp_script", "vrrp_track_process"))
    return {
        address: location
        for peers in ({} if has_checks else instances(config)).values()
        for instance in peers
        if not _tracked(instance.block, *_TRACK_KEYWORDS)
        for address in (entry.name.partition("/")[0] for entry in instance.block.inside("virtual_ipaddress"))
        if (location := binds.get(address) or binds.get("0.0.0.0"))
    }


@rule(
    "keepalived-proxy-not-tracked", "keepalived.conf(5): track_script, track_process", SHOWN_BY_KILL, severity="warning"
)
def check_untracked_proxy(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """HAProxy serves a floating address, but keepalived has no check of it."""
    if binds := untracked_proxy_binds(config):
        yield diagnostic_at(
            *binds.values(),
            message=(
                f"HAProxy serves {' and '.join(binds)}, but no instance tracks it: when it dies, the address stays "
                "where nothing answers. Add a vrrp_track_process or a vrrp_script"
            ),
        )


@rule("keepalived-check-not-tracked", "keepalived.conf(5): track_script, track_process", SHOWN_BY_KILL)
def check_untracked_scripts(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A VRRP instance does not track a check that its sibling tracks, or no instance tracks any check."""
    all_instances = [instance for peers in instances(config).values() for instance in peers]
    tracked = {
        name
        for instance in all_instances
        for block in (instance.block, instance.sync_group or instance.block)
        for name in _tracked(block, *_TRACK_KEYWORDS)
    }
    for instance in all_instances:
        # Siblings are the instances in the same file and on the same interface.
        siblings = [
            other
            for other in all_instances
            if other.file is instance.file and other.option("interface") == instance.option("interface")
        ]
        tracking = [other for other in siblings if any(any(other.block.all(keyword)) for keyword in _TRACK_KEYWORDS)]
        # If the instance has checks, keep only the siblings that track all of them and also another process. A sibling
        # with different checks may belong to a different service.
        tracking = [
            other
            for other in tracking
            if instance not in tracking
            or (
                _tracked(other.block, *_TRACK_KEYWORDS) > _tracked(instance.block, *_TRACK_KEYWORDS)
                and _tracked(other.block, "track_process") > _tracked(instance.block, "track_process")
            )
        ]
        if instance.sync_group is None and tracking and all(other.sync_group is None for other in tracking):
            untracked = " ".join(
                sorted(_tracked(tracking[0].block, *_TRACK_KEYWORDS) - _tracked(instance.block, *_TRACK_KEYWORDS))
            )
            yield diagnostic_at(
                instance.file.at(instance.block),
                instance.at(*_TRACK_KEYWORDS),
                message=(
                    f"{instance.block.words[1]} does not track {untracked}, although {tracking[0].block.words[1]} "
                    "does: when the service dies, the VIPs stay on a node that does not answer"
                ),
            )
    if tracked:
        return
    for file in config.keepalived:
        for block in file.root.all("vrrp_script", "vrrp_track_process"):
            yield diagnostic_at(
                file.at(block),
                message=f"no instance tracks {' '.join(block.words)}: when it fails, the VIPs do not move",
            )
