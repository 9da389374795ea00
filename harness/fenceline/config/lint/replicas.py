"""Databases that copy themselves, under an agent that promotes one of them."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.source.cib_view import Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_REAL_SERVER_LOSS, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import is_true
from fenceline.config.lint.addresses import address_resources, network_24, node_addresses
from fenceline.config.lint.paths import is_under
from fenceline.config.lint.storage import mounted_folders

#: Agents that learn by notifications who is promoted.
_NOTIFIED = ("pgsql", "pgsqlms", "mysql", "mariadb", "redis", "rabbitmq-cluster", "rabbitmq-server-ha", "db2")

#: Agents of databases of which one instance is written to.
_ONE_WRITER = ("pgsql", "pgsqlms", "mysql", "mariadb", "redis", "db2", "SAPHana", "SAPHanaController")


@cib_rule("replicas-not-told", "the agent's metadata: notify=true, node_list", SHOWN_BY_POWER_LOSS)
def not_told(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Replicas that never hear who was promoted, or of a node that is none."""
    cib = config.cib
    for one in cib.resources:
        if one.clone is None or not cib.is_promotable(one.clone.get("id")) or one.type not in _NOTIFIED:
            continue
        if not is_true(one.meta | cib.meta_of(one.clone), "notify", False):
            yield diagnostic_at(cib.at(one.clone), message=f"{one.clone.get('id')} has no notify=true: {one.id} is not told who is "
                                              "promoted, and its replicas follow nobody")
        if one.type == "pgsql" and one.value("rep_mode", "none") == "none":
            yield diagnostic_at(one.parameters.get("rep_mode", ("", one.location))[1],
                     message=f"{one.id}: rep_mode is none, as it is by default: each node has a database of its own, and "
                          "none is promoted")
        told = [name for name in re.split(r"[\s,]+", one.value("node_list")) if name]
        strange = [name for name in told if name not in config.members]
        missing = [name for name in config.members if name not in told]
        if strange or (told and missing):
            yield diagnostic_at(one.parameters["node_list"][1],
                     message=f"{one.id}: node_list is {' '.join(told)}, and the nodes are {' '.join(config.members)}: "
                          "who is not in it never becomes a replica")


@cib_rule("promoted-twice", "the agent's metadata: one instance is promoted, the others follow it", SHOWN_BY_POWER_LOSS)
def several(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two databases that are written to, of a kind of which all others follow one."""
    cib = config.cib
    for one in cib.resources:
        meta = cib.meta_of(one.clone) if one.clone is not None and one.type in _ONE_WRITER else {}
        most, place = meta.get("promoted-max") or meta.get("master-max") or ("1", "")
        if most.isdigit() and int(most) > 1:
            yield diagnostic_at(place, message=f"{one.clone.get('id')} is promoted on {most} nodes: {one.id} has one that "
                                 "is written to, and replicas of that: the second one has a history of its own")


@cib_rule("galera-not-whole", "ocf_heartbeat_galera(7): wsrep_cluster_address; all instances are promoted", SHOWN_BY_POWER_LOSS)
def galera(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A Galera cluster of which one node alone is a database."""
    cib = config.cib
    for one in (one for one in cib.resources if one.type == "galera" and one.clone is not None):
        meta = cib.meta_of(one.clone)
        most, place = meta.get("promoted-max") or meta.get("master-max") or ("1", cib.at(one.clone))
        if most.isdigit() and int(most) < min(3, len(config.members)):
            yield diagnostic_at(place, message=f"{one.clone.get('id')} is promoted on {most} of {len(config.members)} nodes: in "
                                 "Galera only promoted instances are members: the other nodes have no copy")
        told = [(one.value("wsrep_cluster_address"), one.parameters.get("wsrep_cluster_address", ("", ""))[1])]
        told += [(match[1], source.at(number)) for source, number, line in numbered_lines(config.service_files)
                 if (match := re.match(r"""\s*wsrep_cluster_address\s*=\s*["']?([^"'\s]+)""", line))]
        for text, place in told:
            named = [name.partition(":")[0] for name in re.split(r"[,\s]+", re.sub(r"^gcomm://", "", text)) if name]
            strange = [name for name in named if name not in config.members]
            missing = [name for name in config.members if name not in named]
            if strange and len(strange) < len(named):
                yield diagnostic_at(place, message=f"{one.id}: {', '.join(strange)} is no node of the cluster "
                                     f"({', '.join(config.members)}): who looks for a copy there never starts")
            elif missing and named and not strange:
                yield diagnostic_at(place, message=f"{one.id}: {', '.join(missing)} is not in wsrep_cluster_address: the agent does "
                                     "not know where to begin after all were down")


@cib_rule("galera-of-two", "ocf_heartbeat_galera(7): two_node_mode; Galera: pc.weight, garbd", SHOWN_BY_POWER_LOSS)
def of_two(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two databases of which the one that is left has no majority."""
    helped = any(re.search(r"\bpc\.(weight|ignore_)|\bgarbd?\b", one.source.text) for one in config.files)
    for one in config.cib.resources if len(config.members) == 2 and not helped else ():
        if one.type == "galera" and one.clone is not None and not is_true(one.parameters, "two_node_mode", False):
            yield diagnostic_at(one.location, message=f"{one.id}: of two nodes the one that is left has no majority, and Galera takes "
                                     "no writes there: it needs two_node_mode, or an arbitrator (garbd)")


def replicated(config: SourceConfig) -> list[Primitive]:
    """The instances of PostgreSQL that an agent promotes."""
    return [one for one in config.cib.resources if one.type in ("pgsql", "pgsqlms") and one.clone is not None
            and config.cib.is_promotable(one.clone.get("id"))]


def _upstream(line: str) -> dict[str, str]:
    """The words of a primary_conninfo."""
    match = re.match(r"\s*primary_conninfo\s*=\s*'(.*)'", line)
    return dict(re.findall(r"(\w+)\s*=\s*'*([^\s']+)", match[1])) if match else {}


@cib_rule("replica-follows-nobody", "PostgreSQL, Replication: primary_conninfo, wal_level, hot_standby; PAF", SHOWN_BY_POWER_LOSS)
def follows_nobody(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A replica that asks one node, not the address that is where the promoted one is, or that can't follow at all."""
    databases, there = replicated(config), address_resources(config.cib)
    own = node_addresses(config)
    off = {"wal_level": ("minimal",), "hot_standby": ("off", "false", "no", "0"), "max_wal_senders": ("0",)}
    for file in config.service_files if databases else ():
        text = file.source.text
        port = re.search(r"^\s*port\s*=\s*(\d+)", text, re.MULTILINE)
        for number, line in enumerate(text.splitlines(), 1):
            told, place = _upstream(line), file.source.at(number)
            host = told.get("host", "")
            if host and there and host not in there and (host in own or network_24(host) in map(network_24, there)):
                whose = "one node's own address" if host in own else "an address that nothing brings"
                yield diagnostic_at(place, message=f"the replica follows {host}, {whose}: when another one is promoted, it follows "
                                     f"nobody; {' or '.join(there)} moves along")
            if port and told.get("port", port[1]) != port[1]:
                yield diagnostic_at(place, message=f"the replica asks port {told['port']}, and the database listens on {port[1]}: it "
                                     "follows nobody")
            match = re.match(r"\s*(\w+)\s*=?\s*'?(\w+)'?\s*(?:#.*)?$", line)
            if match and match[2].lower() in off.get(match[1].lower(), ()):
                yield diagnostic_at(place, message=f"{match[1]} is {match[2]}: no replica can follow, or be looked at; "
                                     f"{databases[0].id} never has a second instance")


@cib_rule("replica-called-otherwise", "PAF, Quick start: application_name is the node's name", SHOWN_BY_POWER_LOSS)
def called_otherwise(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A replica that is called as another node: the agent gives the wrong one its score."""
    if not any(one.type == "pgsqlms" for one in replicated(config)):
        return
    seen: dict[str, str] = {}
    for source, number, line in numbered_lines(config.service_files):
        told = _upstream(line)
        name, place = told.get("application_name", ""), source.at(number)
        if told and not name:
            yield diagnostic_at(place, message="primary_conninfo has no application_name: PAF wants the node's name there, and does "
                                 "not start the database without")
        if name and (name not in config.members or name in seen):
            yield diagnostic_at(place, *([seen[name]] if name in seen else []),
                     message=f"the replica calls itself {name}, " + (
                         "as another one does" if name in seen else f"and the nodes {' '.join(config.members)}")
                          + ": PAF looks for each node's name, and never promotes who has none")
        elif name:
            seen[name] = place


@cib_rule("replica-allows-less", "PostgreSQL, Hot Standby, Administrator's Overview", SHOWN_BY_POWER_LOSS)
def allows_less(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A replica that may have less of something than the one that it follows."""
    seen: dict[str, dict[int, str]] = {}
    for source, number, line in numbered_lines(one for one in config.service_files if one.node and replicated(config)):
        match = re.match(r"\s*(max_(?:connections|worker_processes|wal_senders|prepared_transactions|"
                         r"locks_per_transaction))\s*=?\s*(\d+)", line)
        if match:
            seen.setdefault(match[1], {}).setdefault(int(match[2]), source.at(number))
    for word, told in seen.items():
        if len(told) > 1:
            yield diagnostic_at(told[min(told)], told[max(told)],
                     message=f"{word} is {min(told)} here and {max(told)} there: who has less does not start as a replica")


@rule("galera-not-one", "MariaDB, Galera Cluster: wsrep_cluster_name", SHOWN_BY_REAL_SERVER_LOSS)
def not_one(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Nodes that are told to be of different clusters."""
    told = {match[1]: source.at(number) for source, number, line in numbered_lines(config.service_files)
            if (match := re.match(r"""\s*wsrep[-_]cluster[-_]name\s*=\s*["']?([^"'\s#]+)""", line))}
    if len(told) > 1:
        yield diagnostic_at(*told.values(), message=f"wsrep_cluster_name is {' and '.join(told)}: the nodes do not join each other")


@rule("galera-starts-alone", "MariaDB, Galera Cluster: wsrep_cluster_address", "all nodes lose their power, and one "
      "starts alone")
def alone(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A database that begins a cluster of its own whenever it starts, or does not look for one of the others."""
    agent = config.cib is not None and any(one.type == "galera" for one in config.cib.resources)
    servers = {match[1] for one in config.service_files for match in re.finditer(
        r"^\s+server\s+\S+\s+([\w.-]+):3306\b", one.source.text, re.MULTILINE)}
    told = [(source.at(number), match[1].strip("'\" ")) for source, number, line in numbered_lines(config.service_files)
            if (match := re.match(r"\s*wsrep[_-]cluster[_-]address\s*=\s*([^#]*)", line))]
    for place, text in told if not agent else ():
        names = {name.partition(":")[0] for name in text.removeprefix("gcomm://").partition("?")[0].split(",") if name}
        if not names:
            yield diagnostic_at(place, message=f"wsrep_cluster_address is {text}: a node that starts joins nobody, and begins a "
                                 "database of its own beside the others")
        elif len(names ^ servers) == 2 and len(names) == len(servers) > 2:
            yield diagnostic_at(place, message=f"{' '.join(names - servers)} is no server of the proxy's, and "
                                 f"{' '.join(servers - names)} is not asked for: a node that starts may find nobody")


def _is_one(config: SourceConfig) -> bool:
    """Whether the nodes' files are of one database, on a disk that moves."""
    folders = [match[1] for _, _, line in numbered_lines(config.service_files)
               if (match := re.match(r"""\s*datadir\s*=\s*["']?(/[^\s"'#]+)""", line))]
    return any(is_under(folder, mount) for folder in ("/var/lib/mysql", *folders)
               for mount in mounted_folders(config))


@rule("replicas-alike", "MySQL, Replication: server_id, auto_increment_offset", SHOWN_BY_POWER_LOSS)
def alike(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two databases that copy each other, and have one number."""
    seen: dict[tuple[str, str], tuple[str, str]] = {}
    if _is_one(config):
        return
    for one in (one for one in config.service_files if one.node):
        for number, line in enumerate(one.source.text.splitlines(), 1):
            match = re.match(r"\s*(server[-_]id|auto[-_]increment[-_]offset)\s*=\s*(\d+)", line)
            if match is None:
                continue
            word, value = match[1].replace("-", "_"), match[2]
            name, there = seen.setdefault((word, value), (one.node, one.source.at(number)))
            if name != one.node:
                what = "neither takes the other's records" if word == "server_id" else \
                    "both give new records the same numbers"
                yield diagnostic_at(one.source.at(number), there, message=f"{word} is {value} on {one.node} and on {name}: {what}")
    texts = {one.node: one for one in config.service_files if one.node and re.search(r"^\s*server[-_]id\s*=", one.source.text,
                                                                             re.MULTILINE)}
    logs = {name: re.search(r"^\s*log[-_]bin\b", one.source.text, re.MULTILINE) is not None
            for name, one in texts.items()}
    promoted = config.cib is not None and any(one.type in ("mysql", "mariadb") and one.clone is not None
                                                for one in config.cib.resources)
    for name, has in logs.items():
        if not has and any(logs.values()) and (promoted or any(
                "auto_increment_offset" in one.source.text.replace("-", "_") for one in texts.values())):
            number = next(number for number, line in enumerate(texts[name].source.text.splitlines(), 1)
                          if re.match(r"\s*server[-_]id", line))
            yield diagnostic_at(texts[name].source.at(number), message=f"{name} has no log_bin: the others never get what is written "
                                                         "there")


def _told_mysql(config: SourceConfig) -> dict[str, dict[str, tuple[str, str]]]:
    """{node: {word of my.cnf: (its value, its place)}} of the nodes whose server has a number for its replica."""
    found: dict[str, dict[str, tuple[str, str]]] = {}
    for one in (one for one in config.service_files if one.node):
        for source, number, line in numbered_lines([one]):
            if match := re.match(r"""\s*([a-z][\w-]*)\s*(?:=\s*["']?([^\s"'#]*).*)?$""", line, re.IGNORECASE):
                found.setdefault(one.node, {})[match[1].lower().replace("-", "_")] = match[2] or "", source.at(number)
    return {node: told for node, told in found.items() if "server_id" in told}


@rule("replicas-number-alike", "MySQL, Replication: auto_increment_increment, auto_increment_offset", SHOWN_BY_POWER_LOSS)
def number_alike(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Databases that are all written to, and number their records as if they were alone."""
    servers = _told_mysql(config)
    words = {word for told in servers.values() for word in told}
    # who is read-only, or all but one of them, takes no records of its own; Galera and an agent see to it themselves
    alone = any(re.match("(super_)?read_only|wsrep_|group_replication", word) for word in words)
    numbers = {told["server_id"][0] for told in servers.values()}
    if len(numbers) < 2 or alone or config.cib is not None or _is_one(config) or len(
            {"log_bin" in told for told in servers.values()}) > 1:
        return
    steps = {node: told.get("auto_increment_increment", ("1", told["server_id"][1])) for node, told in servers.items()}
    begins = {node: told.get("auto_increment_offset", ("1", told["server_id"][1])) for node, told in servers.items()}
    short = {node: place for node, (value, place) in steps.items() if value.isdigit() and int(value) < len(servers)}
    if short:
        yield diagnostic_at(*short.values(), message=f"{' and '.join(short)}: auto_increment_increment is less than {len(servers)}, "
                                       f"and {len(servers)} databases take writes: after a failover both have given "
                                       "new records the same numbers, and replication stops")
    elif len({value for value, _ in begins.values()}) == 1 and any("auto_increment_offset" not in told
                                                                   for told in servers.values()):
        yield diagnostic_at(*(place for _, place in begins.values()), message="auto_increment_offset is 1 on all where it is not "
                                                                "told: both give new records the same numbers")
