"""Databases that copy themselves, by their own files: what Galera refuses, whom PostgreSQL and Redis let in."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_REAL_SERVER_LOSS, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.line_files import read_ini
from fenceline.config.formats.names import is_address
from fenceline.config.lint.addresses import floating_anywhere, ipv4_network, own_addresses
from fenceline.config.lint.replicas import replicated

#: {a word: (what it must be for Galera, what follows otherwise)}
_GALERA = {"binlog_format": ("row", "the nodes get other records than the one that was written to"),
           "default_storage_engine": ("innodb", "tables of another kind are not copied"),
           "innodb_autoinc_lock_mode": ("2", "writes on two nodes lock each other out"),
           "wsrep_on": ("on", "nothing is copied")}
_ON = {"1": "on", "true": "on", "yes": "on", "0": "off", "2": "2"}


@rule("galera-refuses", "MariaDB, Galera Cluster: mandatory options", SHOWN_BY_POWER_LOSS)
def galera(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Options by which the nodes of a Galera cluster part. A replica by statements has the same trouble."""
    copies = config.cib is not None and any(
        one.type in ("mysql", "mariadb") and one.clone is not None and config.cib.is_promotable(one.clone.get("id"))
        for one in config.cib.resources)
    for file in config.service_files:
        told = {word.replace("-", "_"): pair for (_, word), pair in read_ini(file).options.items()}
        is_galera = any(word.startswith("wsrep_") for word in told)
        for word, (wanted, why) in _GALERA.items() if is_galera or copies else ():
            value, place = told.get(word, ("", ""))
            if not value or value.lower() == wanted or _ON.get(value.lower()) == wanted:
                continue
            if is_galera or (word == "binlog_format" and value.lower() == "statement"):
                yield diagnostic_at(place, message=f"{word} is {value}, and must be {wanted.upper()} where nodes copy each other: "
                                     f"{why}")


@rule("galera-for-itself", "MariaDB: bind-address", SHOWN_BY_REAL_SERVER_LOSS)
def for_itself(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A proxy that asks for databases which listen to their own node alone."""
    asked = any(re.search(r"^\s*server\s+\S+\s+(?!127\.|localhost)\S+:3306\b", one.source.text, re.MULTILINE)
                for one in config.service_files)
    for file in config.service_files if asked and config.cib is None else ():
        for (_, word), (value, place) in read_ini(file).options.items():
            if word.replace("_", "-") == "bind-address" and value in ("127.0.0.1", "localhost", "::1"):
                yield diagnostic_at(place, message=f"bind-address is {value}, and the proxy asks at the nodes' own addresses: nobody "
                                     "answers")


@cib_rule("replica-not-let-in", "PostgreSQL: pg_hba.conf, replication; max_wal_senders, synchronous_standby_names",
          SHOWN_BY_POWER_LOSS)
def not_let_in(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A replica that the promoted instance sends away, or one that is waited for and never comes."""
    databases = replicated(config)
    own = {one for one in own_addresses(config) | floating_anywhere(config) if is_address(one) and ":" not in one}
    for file in config.service_files:
        told = [(source.at(number), line.partition("#")[0].split()) for source, number, line in numbered_lines([file])]
        hosts = [(place, words) for place, words in told if len(words) > 4 and re.match("host", words[0])
                 or words[:1] == ["local"]]
        copies = [(place, words) for place, words in hosts if words[0] != "local"
                  and "replication" in words[1].split(",")]
        if databases and len(hosts) > 1 and not copies:
            yield diagnostic_at(hosts[-1][0], message=f"no host may connect for replication (all does not mean that): no replica of "
                                        f"{databases[0].id} ever follows")
        networks = [net for _, words in copies if (net := ipv4_network(words[3]))]
        if databases and own and copies and len(networks) == len(copies) and not any(
                ipaddress.IPv4Address(one) in net for one in own for net in networks):
            yield diagnostic_at(*(place for place, _ in copies),
                     message=f"replication is let in from {', '.join(map(str, networks))}, and no node has an address "
                          f"there: no replica of {databases[0].id} ever follows")
        for (_, word), (value, place) in read_ini(file).options.items():
            if word == "max_wal_senders" and databases and value.isdigit() and 0 < int(value) < len(
                    config.members) - 1:
                yield diagnostic_at(place, message=f"max_wal_senders is {value}, and there are {len(config.members) - 1} replicas: "
                                     "one of them never follows")
            if word == "synchronous_standby_names" and value:
                names = set(re.findall(r"[A-Za-z_][\w.-]*", re.sub(r"\b(FIRST|ANY)\b", "", value)))
                wanted = names & set(config.members) if not databases else names
                if names and (wanted and not databases or databases and not names & set(config.members)) and any(
                        one.type.startswith(("pgsql", "postgresql")) for one in config.cib.resources):
                    yield diagnostic_at(place, message=f"each write waits for {', '.join(sorted(names))}, and no such replica "
                                         "connects: writes hang for ever")


@cib_rule("redis-for-itself", "redis.conf: bind, port; ocf_heartbeat_redis(7): port", SHOWN_BY_POWER_LOSS)
def redis(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A Redis that its replicas, or its own agent, do not find."""
    told = next((one for one in config.cib.resources if one.type == "redis"), None)
    files = [one for one in config.service_files if told is not None and "redis" in (one.path_on_node or one.name)]
    for source, number, line in numbered_lines(files):
        match = re.match(r"\s*(bind|port|requirepass|replicaof|slaveof|min-(?:replicas|slaves)-to-write|save)\s+"
                         r"(.+?)\s*$", line)
        if match and match[1] == "requirepass" and not re.search(r"^\s*masterauth\s", source.text, re.MULTILINE):
            yield diagnostic_at(source.at(number), message="requirepass without masterauth: replicas are sent away by the promoted "
                                             "one, and have none of its records")
        elif match and match[1].endswith("to-write") and match[2].isdigit() and int(match[2]) > len(
                config.members) - 2:
            yield diagnostic_at(source.at(number), message=f"{match[0].strip()}, and with one of {len(config.members)} nodes lost "
                                             "there are fewer: nobody can write after a failover")
        elif match and match[0].strip() == 'save ""' and not re.search(r"^\s*appendonly\s+yes", source.text, re.M):
            yield diagnostic_at(source.at(number), message=f"{told.id} keeps nothing on a disk: started again in its place it is "
                                             "empty, and so are its replicas")
        elif match and match[1] in ("replicaof", "slaveof"):
            yield diagnostic_at(source.at(number), message=f"{match[0].strip()}: {told.id} says who follows whom; after a failover "
                                             "that is a node which may be lost")
        elif match and match[1] == "bind" and not re.sub(r"-?(127\.[\d.]+|::1|localhost)", "", match[2]).strip():
            yield diagnostic_at(source.at(number), message=f"bind {match[2]}: neither replicas nor clients reach {told.id}")
        elif match and match[1] == "port" and match[2] != told.value("port", "6379"):
            yield diagnostic_at(source.at(number), told.location,
                     message=f"port {match[2]}, and {told.id} asks port {told.value('port', '6379')}: its monitor "
                          "finds nobody")
