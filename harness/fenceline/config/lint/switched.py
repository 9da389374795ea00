"""Databases that keepalived's scripts switch: whom a replica follows, who lets it in, where a check asks."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import InputFile, numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.addresses import floating_addresses, node_addresses

#: Whom a replica is to follow.
_FOLLOWS = re.compile(r"\b(?:replicaof|slaveof|(?:master|source)_host\s*=|primary_conninfo\b.*\bhost=)"
                      r"\s*['\"]?(\d+\.\d+\.\d+\.\d+)", re.IGNORECASE)
_PROMOTES = re.compile(r"\b(?:no one|reset (?:slave|replica)|stop (?:slave|replica)|promote)\b", re.IGNORECASE)
#: Who is asked as a database is, and is none: pgbouncer, ProxySQL, MaxScale, Sentinel, pgpool.
_IN_FRONT = ("6432", "6033", "4006", "26379", "9999")
#: (the client that asks, how it says the port, the daemon's files, how those say it, the usual one)
_PORTS = ((r"(?:redis|valkey)-cli\b", r"\s-p\s*(\d+)", r"(?:redis|valkey).*\.conf", r"^port\s+(\d+)", "6379"),
          (r"(?:mysql|mariadb)(?:admin|-admin|check)?\b", r"\s(?:-P\s*|--port[= ])(\d+)", r".*\.cnf",
           r"^port\s*=\s*(\d+)", "3306"),
          (r"(?:psql|pg_isready)\b", r"\s(?:-p\s*|--port[= ])(\d+)", r"postgresql.*\.conf", r"^port\s*=\s*(\d+)",
           "5432"))


@rule("replica-follows-itself", "redis.conf: replicaof; MySQL: CHANGE MASTER TO, MASTER_HOST", SHOWN_BY_POWER_LOSS)
def itself(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two nodes that are both told to follow the same one, which is one of them."""
    # a pair that is switched has nobody else to follow
    switched = any(_PROMOTES.search(one.source.text) for one in config.service_files)
    moved, own = floating_addresses(config), node_addresses(config)
    told: dict[str, dict[str, str]] = {}
    for one in (one for one in config.service_files if one.node):
        for source, number, line in numbered_lines([one]):
            if match := _FOLLOWS.search(line):
                told.setdefault(match[1], {})[one.node] = source.at(number)
    for address, places in told.items():
        if len(places) == len(config.members) > 1 and address not in moved and (switched or address in own):
            yield diagnostic_at(*places.values(), message=f"{' and '.join(places)} follow {address}, which is one of them: that one "
                                            "follows itself, and gets nothing from the other")


@rule("replica-without-password", "redis.conf: requirepass, masterauth", SHOWN_BY_POWER_LOSS)
def without_password(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A replica that the promoted one sends away."""
    if config.cib is None and any(re.search(r"\b(replicaof|slaveof)\s", one.source.text, re.IGNORECASE)
                                    for one in config.service_files):
        for source, number, line in numbered_lines(config.service_files):
            if re.match(r"requirepass\s", line) and not re.search(r"^masterauth\s", source.text, re.MULTILINE):
                yield diagnostic_at(source.at(number), message="requirepass without masterauth: replicas are sent away by the "
                                                 "promoted one, and have none of its records")


def _listens(config: SourceConfig, files: str, says: str, usual: str) -> tuple[list[InputFile], set[str]]:
    """(the daemon's own files, the ports that they say)."""
    mine = [one for one in config.service_files if re.fullmatch(files, one.basename)]
    return mine, {port for one in mine for port in re.findall(says, one.source.text, re.MULTILINE)} or {usual}


@rule("check-asks-other-port", "the client's manual: the port; the daemon's own file", SHOWN_BY_KILL)
def other_port(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A check by a database's client on a port that the database has not."""
    for client, asks, files, says, usual in _PORTS if config.cib is None else ():
        mine, ports = _listens(config, files, says, usual)
        for source, number, line in numbered_lines(config.files if mine else ()):
            is_local = line.lstrip()[:1] != "#" and re.search(r"127\.0\.0\.1|localhost|^(?!.*\s-h)", line)
            match = re.search(rf"{client}[^;&|]*?{asks}", line) if is_local else None
            if match and match[1] not in (*ports, *_IN_FRONT):
                yield diagnostic_at(source.at(number), message=f"port {match[1]} is asked, and the database listens on "
                                                 f"{' '.join(sorted(ports))}: the check always fails")
