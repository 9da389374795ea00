"""keepalived's checks against what they are to tell, and against what its own scripts do."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import PurePosixPath

from fenceline.config.source.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import BlockFile, SourceConfig
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.convert.keepalivedtext import misspelt_ids
from fenceline.config.lint.addresses import floating_anywhere, own_addresses
from fenceline.config.lint.keepalived.vrrp_instances import Instance, defined, instances, script_of

ADDRESS = re.compile(r"(?<![\d.])\d+\.\d+\.\d+\.\d+(?![\d.])")
#: Daemons that stand behind a floating address, as their processes are called.
DAEMONS = ("haproxy", "nginx", "apache2", "httpd", "mysqld", "mariadbd", "postgres", "postmaster", "named", "unbound",
           "squid", "varnishd", "traefik", "envoy", "dnsmasq", "postfix", "dovecot", "slapd", "redis-server",
           "memcached", "pgbouncer", "proxysql", "maxscale", "keepalived", "caddy", "dnsdist", "kube-apiserver")
_PROCESS = re.compile(r"(?:killall\s+-0|pidof|pgrep(?:\s+-\S+)*|systemctl\s+(?:-\S+\s+)*(?:is-active|status)"
                      r"(?:\s+-\S+)*)\s+([\w.@-]+)")
#: The command, not a page that is called so, nor what a database's client is told.
_PINGS = re.compile(r"(?:^|[;&|(`\"']|\b(?:if|then|do|while|until|exec|sudo|timeout\s+\S+)\s|!\s)\s*"
                    r"(?:[\w/.-]*/)?(?:f|arp|hp)?ping6?\s", re.MULTILINE)
#: What asks a service, and where.
_ASKS = re.compile(r"\b(?:curl|wget|n(?:et)?cat|nc|telnet|mysql|mysqladmin|psql|pg_isready|redis-cli)\s[^\n;|&]*?"
                   r"(?<![\d.])(\d+\.\d+\.\d+\.\d+)(?![\d.])")
_STOPS = re.compile(r"(?:systemctl|service|rc-service)\s+(?:(?:-\S+\s+)*stop\s+([\w@.-]+)|([\w@.-]+)\s+stop)|"
                    r"init\.d/([\w-]+)\s+stop")


def _commands(config: SourceConfig) -> Iterator[tuple[BlockFile, Directive, str, str]]:
    """(file, the check, the place of its command, the command with the text of the script that it runs)"""
    for one in config.keepalived:
        for block in one.root.all("vrrp_script", "vrrp_track_process", "track_process"):
            told = block.last("script", "process")
            if block.body is not None and told is not None:
                file = script_of(config, told.value)
                lines = [line for line in (file.source.text.splitlines() if file else ()) if line.lstrip()[:1] != "#"]
                yield one, block, one.at(told), "\n".join((told.value, *lines))


@rule("check-pings-itself", "keepalived.conf(5), vrrp_script: a machine outside, as a router", SHOWN_BY_POWER_LOSS)
def pings_itself(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A director that asks itself, or its partner, whether clients reach it."""
    moved, own = floating_anywhere(config), own_addresses(config)
    for _, block, place, text in _commands(config):
        told = ADDRESS.findall(text) if _PINGS.search(text) else []
        if told and all(address in moved | own or address.startswith("127.") for address in told):
            whose = "the address that moves" if set(told) & moved else "the director's own" if told[0].startswith(
                "127.") else "a director"
            why = "that answers itself, and its partner fails when it is dead" if whose == "a director" else \
                "it always answers who has it, and says nothing of the network"
            yield diagnostic_at(place, message=f"{block.value} pings {' '.join(dict.fromkeys(told))}, which is {whose}: {why}")
        elif asked := [match[1] for match in _ASKS.finditer(text) if match[1] in moved]:
            yield diagnostic_at(place, message=f"{block.value} asks {asked[0]}, which is the address that moves: who does not have "
                                 "it asks the other director: both fail when the service there is dead, and nobody is "
                                 "the better one")


@rule("check-of-no-daemon", "killall(1), pidof(8); keepalived.conf(5), vrrp_track_process: process", SHOWN_BY_KILL)
def no_daemon(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A process that is called otherwise: it is never there."""
    for _, block, place, text in _commands(config):
        names = _PROCESS.findall(text) if "process" not in block.name else [
            PurePosixPath(text.split()[0].strip("\"'")).name]
        for name in dict.fromkeys(one.removesuffix(".service") for one in names):
            near = intended_name(name, DAEMONS)
            if near and not near.startswith(name):  # mariadb is the unit of mariadbd
                yield diagnostic_at(place, message=f"{block.value} looks for {name}: the daemon is called {near}: the check "
                                     "always fails")


@rule("check-of-what-is-stopped", "keepalived.conf(5), notify_backup; track_script: without a weight it is a fault",
      SHOWN_BY_POWER_LOSS)
def of_stopped(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service that is stopped on the standby, whose check keeps the standby out."""
    found: dict[str, dict[str, None]] = {}
    for one in (one for told in instances(config).values() for one in told):
        for script, place, lines in _notified(config, one):
            for match in _STOPS.finditer(lines):
                name = next(filter(None, match.groups())).removesuffix(".service")
                if any(re.search(rf"(?<![\w-]){re.escape(name)}(?![\w-])", _text(config, check))
                       for check in _asked(config, one)):
                    where = script.source.at(lines[:match.start()].count("\n") + 1) if script else place
                    found.setdefault(name, {}).update(dict.fromkeys((where, place)))
    for name, places in found.items():
        yield diagnostic_at(*places, message=f"{name} is stopped on who is not master, and a check without a weight wants it: that "
                               "is a fault there, and the standby never takes over")


@rule("master-stops-service", "keepalived.conf(5), notify_master: run when it becomes master", SHOWN_BY_POWER_LOSS)
def stopped_by_master(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A director that stops what it is to serve when it takes the addresses."""
    for one in (one for told in instances(config).values() for one in told):
        for told in (told for block in (one.block, one.synced or one.block) for told in block.all("notify_master")):
            script = script_of(config, told.value)
            text = script.source.text if script and not re.search(r"\bcase\b|\$\{?[1-9]", script.source.text) else \
                "" if script else told.value
            for match in _STOPS.finditer(text):
                name = next(filter(None, match.groups())).removesuffix(".service")
                if name in DAEMONS and not re.search(rf"\bstart\s+{re.escape(name)}|{re.escape(name)}\s+start", text):
                    yield diagnostic_at(one.file.at(told), message=f"{one.block.words[1]}: who becomes master stops {name}: the "
                                                     "addresses are there, and nobody answers")


def _notified(config: SourceConfig, one: Instance) -> Iterator[tuple[InputFile | None, str, str]]:
    """(the script, where it is named, what it does) of all that is run when ``one`` is no longer master."""
    blocks = [one.block, *([one.synced] if one.synced else [])]
    for told in (told for block in blocks for told in block.all("notify", "notify_backup", "notify_fault")):
        script = script_of(config, told.value)
        yield script, one.file.at(told), script.source.text if script else told.value


def _asked(config: SourceConfig, one: Instance) -> Iterator[Directive]:
    """The checks whose failure is a fault of ``one``."""
    for word, tag in (("track_script", "vrrp_script"), ("track_process", "vrrp_track_process")):
        for tracked in one.block.inside(word):
            found = defined(config, one.file, tag, tracked.name)
            weight = found[1].last("weight") if found else None
            if found and "weight" not in tracked.words and (weight is None or weight.value == "0"):
                yield found[1]


def _text(config: SourceConfig, check: Directive) -> str:
    told = check.last("script", "process")
    script = script_of(config, told.value) if told else None
    return f"{told.value if told else ''} {script.source.text if script else ''}"


@rule("check-on-some-only", "keepalived.conf(5), track_script: of each director", SHOWN_BY_KILL)
def on_some(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A director that does not look at what all others do: it takes the addresses with a dead service."""
    for name, told in instances(config).items():
        tracked = [{inner.name for block in (one.block, one.synced or one.block)
                    for inner in block.inside("track_script", "track_process")}
                   for one in told]
        for one, mine in zip(told, tracked, strict=True):
            others = [its for its in tracked if its is not mine]
            missing = set.intersection(*others) - mine if others else set()
            # who alone is told to start the service when it takes the addresses can't look at it before
            if [other for other in told if any(other.block.all("notify", "notify_master"))] == [one]:
                continue
            if missing and not mine - set().union(*others):  # one that is called otherwise is told
                yield diagnostic_at(one.at("track_script", "track_process"),
                         message=f"{name}: {' and '.join(sorted(missing))} is tracked by the others, and not here: this "
                              "director takes, or keeps, the addresses when the service is dead")


@rule("condition-unknown", "keepalived.conf(5), conditional configuration: @config-id; keepalived -i", SHOWN_BY_POWER_LOSS)
def condition(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A line that is meant for a director which is called otherwise."""
    for one in config.files:
        for name, (meant, line) in misspelt_ids(one.source.text).items() if one.kind == "keepalived.conf" else ():
            yield diagnostic_at(one.source.at(line), message=f"@{name}: no director is called so (but {meant}): nobody reads this "
                                               "line")


@rule("slow-check", "keepalived.conf(5), vrrp_script: interval, fall; virtual_server: delay_loop", SHOWN_BY_KILL)
def slow_check(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """A check that comes later than the service may be away."""
    tracked = {inner.name for told in instances(config).values() for one in told
               for inner in one.block.inside("track_script")}
    for one in config.keepalived:
        for block in one.root.all("vrrp_script", "virtual_server"):
            told = block.last("interval", "delay_loop")
            fall = block.last("fall")
            more = [one.at(fall)] if fall and fall.value.isdigit() and int(fall.value) > 1 else []
            if told is None or (block.name == "vrrp_script" and block.value not in tracked):
                continue
            wait = (parse_seconds(told.value) or 0.0) * (int(fall.value) if fall and fall.value.isdigit() else 1)
            if wait > max(budget, 30.0):
                yield diagnostic_at(one.at(told), *more, message=f"{' '.join(block.words)}: {wait:g} s until a failure is noticed, "
                                                   f"and the budget is {budget:g} s")
