"""Rules for keepalived's health checks and their interaction with its notify scripts.

A director is a node that runs keepalived.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.lint.addresses import floating_addresses, node_addresses
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.lint.keepalived.vrrp_instances import Instance, find_definition, find_script, instances
from fenceline.config.source.failover_budget import budget_text
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import BlockFile, SourceConfig

ADDRESS = re.compile(r"(?<![\d.])\d+\.\d+\.\d+\.\d+(?![\d.])")
#: Process names of the applications that commonly run behind a floating address.
DAEMONS = (
    "haproxy",
    "nginx",
    "apache2",
    "httpd",
    "mysqld",
    "mariadbd",
    "postgres",
    "postmaster",
    "named",
    "unbound",
    "squid",
    "varnishd",
    "traefik",
    "envoy",
    "dnsmasq",
    "postfix",
    "dovecot",
    "slapd",
    "redis-server",
    "memcached",
    "pgbouncer",
    "proxysql",
    "maxscale",
    "keepalived",
    "caddy",
    "dnsdist",
    "kube-apiserver",
)
#: Matches the ping command, but not a URL path or a database client's argument of that name.
_PING_COMMAND = re.compile(
    r"(?:^|[;&|(`\"']|\b(?:if|then|do|while|until|exec|sudo|timeout\s+\S+)\s|!\s)\s*"
    r"(?:[\w/.-]*/)?(?:f|arp|hp)?ping6?\s",
    re.MULTILINE,
)
#: Matches a client command and captures the address that it connects to.
_CLIENT_COMMAND = re.compile(
    r"\b(?:curl|wget|n(?:et)?cat|nc|telnet|mysql|mysqladmin|psql|pg_isready|redis-cli)\s[^\n;|&]*?"
    r"(?<![\d.])(\d+\.\d+\.\d+\.\d+)(?![\d.])"
)
#: Matches a command that stops a service. Exactly one group captures the service's name.
_STOP_COMMAND = re.compile(
    r"(?:systemctl|service|rc-service)\s+(?:(?:-\S+\s+)*stop\s+([\w@.-]+)|([\w@.-]+)\s+stop)|"
    r"init\.d/([\w-]+)\s+stop"
)
#: A check that detects a failure within this time is accepted, however small the failover budget is.
_ACCEPTED_DETECTION_S = 30.0


def _check_commands(config: SourceConfig) -> Iterator[tuple[BlockFile, Directive, str, str]]:
    """Yield ``(file, check block, location of the command, the command followed by the text of its script)``."""
    for config_file in config.keepalived:
        for block in config_file.root.all("vrrp_script", "vrrp_track_process", "track_process"):
            command = block.last("script", "process")
            if block.body is not None and command is not None:
                script = find_script(config, command.value)
                lines = [
                    line for line in (script.source.text.splitlines() if script else ()) if line.lstrip()[:1] != "#"
                ]
                yield config_file, block, config_file.at(command), "\n".join((command.value, *lines))


@rule(
    "keepalived-check-targets-cluster",
    "keepalived.conf(5), vrrp_script: ping a host outside the cluster, such as a router",
    SHOWN_BY_POWER_LOSS,
    severity="warning",
)
def check_probe_target(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A health check probes the director itself, its peer or the floating address."""
    floating, fixed = floating_addresses(config), node_addresses(config)
    for _, block, location, text in _check_commands(config):
        targets = ADDRESS.findall(text) if _PING_COMMAND.search(text) else []
        if targets and all(address in floating | fixed or address.startswith("127.") for address in targets):
            description = "the floating address" if set(targets) & floating else "the director's loopback address"
            consequence = "the node that holds the address always gets a reply, so this does not test the network"
            if not set(targets) & floating and not targets[0].startswith("127."):
                description = "a director"
                consequence = "that director answers itself, and its peer's check fails when it is down"
            yield diagnostic_at(
                location,
                message=(
                    f"{block.value} pings {' '.join(dict.fromkeys(targets))}, which is {description}: {consequence}"
                ),
            )
        elif probed := [match[1] for match in _CLIENT_COMMAND.finditer(text) if match[1] in floating]:
            yield diagnostic_at(
                location,
                message=(
                    f"{block.value} connects to {probed[0]}, which is the floating address: the backup checks the "
                    "master's service, so both checks fail together and neither director is preferred"
                ),
            )


@rule(
    "keepalived-checked-service-stopped",
    "keepalived.conf(5), notify_backup; track_script: a failed check without a weight puts the instance in FAULT",
    SHOWN_BY_POWER_LOSS,
    severity="warning",
)
def check_stopped_on_backup(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A notify script stops a service on the backup, where an unweighted check requires it."""
    locations_by_service: dict[str, dict[str, None]] = {}
    for instance in (instance for peers in instances(config).values() for instance in peers):
        for script, location, text in _demotion_scripts(config, instance):
            for match in _STOP_COMMAND.finditer(text):
                name = next(filter(None, match.groups())).removesuffix(".service")
                if any(
                    re.search(rf"(?<![\w-]){re.escape(name)}(?![\w-])", _check_text(config, check))
                    for check in _unweighted_checks(config, instance)
                ):
                    stop_location = script.source.at(text[: match.start()].count("\n") + 1) if script else location
                    locations_by_service.setdefault(name, {}).update(dict.fromkeys((stop_location, location)))
    for name, locations in locations_by_service.items():
        yield diagnostic_at(
            *locations,
            message=(
                f"{name} is stopped on the backup, but a check without a weight requires it: the backup enters the "
                "FAULT state and never takes over"
            ),
        )


@rule(
    "master-stops-service",
    "keepalived.conf(5), notify_master: run when it becomes master",
    SHOWN_BY_POWER_LOSS,
    severity="warning",
)
def check_stopped_on_master(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """notify_master stops the service that the new master must provide."""
    for instance in (instance for peers in instances(config).values() for instance in peers):
        for directive in (
            directive
            for block in (instance.block, instance.sync_group or instance.block)
            for directive in block.all("notify_master")
        ):
            script = find_script(config, directive.value)
            text = script.source.text if script else directive.value
            if script and re.search(r"\bcase\b|\$\{?[1-9]", text):
                continue  # The script branches on its arguments, so it may stop the service only in another state.
            for match in _STOP_COMMAND.finditer(text):
                name = next(filter(None, match.groups())).removesuffix(".service")
                if name in DAEMONS and not re.search(rf"\bstart\s+{re.escape(name)}|{re.escape(name)}\s+start", text):
                    yield diagnostic_at(
                        instance.file.at(directive),
                        message=(
                            f"{instance.block.words[1]}: the new master stops {name}: it holds the addresses, but "
                            "nothing answers"
                        ),
                    )


def _demotion_scripts(config: SourceConfig, instance: Instance) -> Iterator[tuple[InputFile | None, str, str]]:
    """Yield ``(script, location of the directive, commands)`` for each script that runs on leaving MASTER."""
    blocks = [instance.block, *([instance.sync_group] if instance.sync_group else [])]
    for directive in (
        directive for block in blocks for directive in block.all("notify", "notify_backup", "notify_fault")
    ):
        script = find_script(config, directive.value)
        yield script, instance.file.at(directive), script.source.text if script else directive.value


def _unweighted_checks(config: SourceConfig, instance: Instance) -> Iterator[Directive]:
    """Yield the checks whose failure puts ``instance`` in the FAULT state."""
    for keyword, definition_keyword in (("track_script", "vrrp_script"), ("track_process", "vrrp_track_process")):
        for tracked in instance.block.inside(keyword):
            definition = find_definition(config, instance.file, definition_keyword, tracked.name)
            weight = definition[1].last("weight") if definition else None
            if definition and "weight" not in tracked.words and (weight is None or weight.value == "0"):
                yield definition[1]


def _check_text(config: SourceConfig, check: Directive) -> str:
    """Return a check's command, followed by the text of its script."""
    command = check.last("script", "process")
    script = find_script(config, command.value) if command else None
    return f"{command.value if command else ''} {script.source.text if script else ''}"


@rule("keepalived-tracked-checks-differ", "keepalived.conf(5), track_script: of each director", SHOWN_BY_KILL)
def check_tracked_everywhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A director lacks a health check that all other directors track."""
    for name, peers in instances(config).items():
        tracked = [
            {
                check.name
                for block in (instance.block, instance.sync_group or instance.block)
                for check in block.inside("track_script", "track_process")
            }
            for instance in peers
        ]
        for instance, own_checks in zip(peers, tracked, strict=True):
            others = [checks for checks in tracked if checks is not own_checks]
            missing = set.intersection(*others) - own_checks if others else set()
            # If only this director starts the service on becoming master, it cannot check the service beforehand.
            if [other for other in peers if any(other.block.all("notify", "notify_master"))] == [instance]:
                continue
            # Another rule reports a check that is only named differently.
            if missing and not own_checks - set().union(*others):
                yield diagnostic_at(
                    instance.at("track_script", "track_process"),
                    message=(
                        f"{name}: the other directors track {' and '.join(sorted(missing))}, but this one does not: "
                        "it takes or keeps the addresses while its service is down"
                    ),
                )


@rule(
    "keepalived-slow-check",
    "keepalived.conf(5), vrrp_script: interval, fall; virtual_server: delay_loop",
    SHOWN_BY_KILL,
)
def check_detection_time(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """A health check takes longer to detect a failure than the failover budget allows."""
    tracked = {
        check.name
        for peers in instances(config).values()
        for instance in peers
        for check in instance.block.inside("track_script")
    }
    for file in config.keepalived:
        for block in file.root.all("vrrp_script", "virtual_server"):
            interval = block.last("interval", "delay_loop")
            fall = block.last("fall")
            fall_locations = [file.at(fall)] if fall and fall.value.isdecimal() and int(fall.value) > 1 else []
            if interval is None or (block.name == "vrrp_script" and block.value not in tracked):
                continue
            detection_s = (parse_seconds(interval.value) or 0.0) * (
                int(fall.value) if fall and fall.value.isdecimal() else 1
            )
            if detection_s > max(budget, _ACCEPTED_DETECTION_S):
                yield diagnostic_at(
                    file.at(interval),
                    *fall_locations,
                    message=(
                        f"{' '.join(block.words)}: a failure is detected after {detection_s:g} s, but "
                        f"{budget_text(config, budget)}"
                    ),
                )
