"""haproxy.cfg: servers that get requests when they are dead, or must not have any; what HAProxy does not start with."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from fenceline.config.source.cib_view import short_name
from fenceline.config.lint.diagnostic import SHOWN_BY_REAL_SERVER_LOSS, SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.source import Source
from fenceline.config.lint.addresses import floating_addresses, node_addresses

_SHORTEST = 200  # ms: a time for clients and servers below it is one in seconds that lacks its unit
NO_HTTP = {"3306": "MySQL", "5432": "PostgreSQL", "6379": "Redis", "5672": "RabbitMQ", "25": "SMTP", "389": "LDAP",
            "636": "LDAP", "1521": "Oracle", "1433": "SQL Server", "11211": "memcached"}
_SECTIONS = frozenset({"global", "defaults", "frontend", "backend", "listen", "peers", "resolvers", "userlist",
                       "mailers", "program", "cache", "http-errors", "ring", "log-forward", "fcgi-app"})


@rule("proxy-not-ready", "HAProxy, Configuration Manual: bind, transparent; ip(7): ip_nonlocal_bind", SHOWN_BY_POWER_LOSS)
def not_ready(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A proxy that runs on both nodes, and can't start where the address is not. Only who sees the nodes' sysctl
    knows."""
    there = floating_addresses(config)
    def moves(server: str) -> bool:
        started = [word for one in config.haresources for _, words in one.lines for word in words[1:]]
        return any(re.search(server, word) for word in started) or (config.cib is not None and any(
            re.search(server, one.type) and one.clone is None for one in config.cib.resources))
    told = [(source.at(number), match[1]) for source, number, line in numbered_lines(config.service_files)
            if (match := re.match(r"\s*net\.ipv4\.ip_nonlocal_bind\s*=\s*(\d)", line))]
    if any(value != "0" for _, value in told) or (not told and any(
            "ip_nonlocal_bind" in one.source.text for one in config.files)):
        return
    for one in config.service_files:
        binds = [(one.source.at(number), match[2]) for number, line in enumerate(one.source.text.splitlines(), 1) if (
            match := re.match(r"\s*(bind|listen)\s+\[?([\da-fA-F.:]+?)\]?:\d", line.partition("#")[0], re.I))
            and match[2] in there and not re.search(r"\btransparent\b", line)
            and not moves("haproxy" if match[1] == "bind" else "nginx|httpd|apache")]
        if binds:
            yield diagnostic_at(*(place for place, _ in told), *(place for place, _ in binds), is_note=not told,
                     message=f"{' and '.join(dict(map(reversed, binds)))} is bound on the node that does not have it, "
                          "too: the proxy does not start there, unless net.ipv4.ip_nonlocal_bind is 1")


@dataclass(frozen=True, slots=True)
class Section:
    """A section of haproxy.cfg: ``listen web``, and its lines."""

    source: Source
    kind: str
    name: str
    lines: tuple[tuple[int, tuple[str, ...]], ...]

    #: The section ``defaults`` that holds for it.
    usual: Section | None = None

    def all(self, *first: str) -> list[tuple[str, tuple[str, ...]]]:
        """(place, words) of the lines that begin so; one word alone says nothing."""
        return [(self.source.at(number), words) for number, words in self.lines
                if words[:len(first)] == first and len(words) > 1]

    def inherits(self, *first: str) -> list[tuple[str, tuple[str, ...]]]:
        """As ``all``; where it has none, those of its defaults."""
        return self.all(*first) or (self.usual.all(*first) if self.usual is not None else [])

    @property
    def mode(self) -> str:
        """``tcp`` or ``http``."""
        return next((words[1] for _, words in reversed(self.inherits("mode")) if len(words) > 1), "tcp")


def sections(config: SourceConfig) -> Iterator[list[Section]]:
    """The sections of each haproxy.cfg; a service's own file may be another daemon's."""
    for one in config.service_files:
        if not re.search(r"^(backend|listen)\s", one.source.text, re.MULTILINE):
            continue
        found: list[tuple[tuple[str, ...], list[tuple[int, tuple[str, ...]]]]] = []
        for number, line in enumerate(one.source.text.splitlines(), 1):
            words = tuple(line.partition(" #")[0].split()) if line.lstrip()[:1] != "#" else ()
            if words and words[0] in _SECTIONS:
                found.append((words, []))
            elif words and found:
                found[-1][1].append((number, words))
        made: list[Section] = []
        usual = None
        for head, inside in found:
            made.append(Section(one.source, head[0], " ".join(head[1:2]), tuple(inside), usual))
            usual = made[-1] if head[0] == "defaults" else usual
        yield made


def _every(config: SourceConfig) -> Iterator[Section]:
    return (one for file in sections(config) for one in file)


@rule("proxy-without-check", "HAProxy, Configuration Manual: server, check", SHOWN_BY_REAL_SERVER_LOSS)
def unchecked(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Of several servers one that nobody looks at."""
    for one in _every(config):
        if any("check" in words for _, words in one.inherits("default-server")):
            continue
        servers = one.all("server")
        for place, words in servers if len(servers) > 1 else ():
            if "check" not in words and "backup" not in words:
                yield diagnostic_at(place, message=f"server {' '.join(words[1:3])} has no check: HAProxy sends clients to it when it "
                                     "is dead, too")


@rule("proxy-server-twice", "HAProxy, Configuration Manual: server, cookie", SHOWN_BY_REAL_SERVER_LOSS)
def server_twice(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two servers of a backend that are one: it is lost as a whole."""
    for one in _every(config):
        seen: dict[tuple[str, str], str] = {}
        for place, words in one.all("server"):
            cookie = words[words.index("cookie") + 1:][:1] if "cookie" in words else ()
            for what, value in (("is at", "".join(words[2:3])), ("has the cookie", "".join(cookie))):
                if value and (first := seen.setdefault((what, value), place)) != place:
                    why = "there is a server less than it seems, and no other takes over from it" if what == "is at" \
                        else "clients of one are sent to the other, which does not know them"
                    yield diagnostic_at(place, first, message=f"server {words[1]} {what} {value}, as another one: {why}")


@rule("proxy-refuses", "HAProxy, Configuration Manual: use_backend, server, peers", SHOWN_BY_POWER_LOSS)
def refused(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """What HAProxy does not start with: it runs on with what it read before, until it is started anew."""
    every = list(_every(config))  # one folder may have the parts of one configuration
    for file in sections(config):
        known = {kind: {one.name for one in every if one.kind in kinds} for kind, kinds in (
            ("backend", ("backend", "listen")), ("peers", ("peers",)), ("resolvers", ("resolvers",)))}
        for one in file:
            named = [("backend", place, words[1:2]) for word in ("default_backend", "use_backend")
                     for place, words in one.all(word)]
            named += [("peers", place, words[index + 1:][:1]) for place, words in one.all("stick-table")
                      for index, word in enumerate(words) if word == "peers"]
            # HAProxy itself makes the one that is called default
            named += [("resolvers", place, words[words.index("resolvers") + 1:][:1]) for place, words in (
                *one.all("default-server"), *one.all("server"), *one.all("server-template"))
                      if "resolvers" in words and "default" not in words]
            for kind, place, name in named:
                if name and "%" not in name[0] and name[0] not in known[kind]:
                    yield diagnostic_at(place, message=f"there is no {kind} {name[0]} (but {', '.join(sorted(known[kind])) or 'none'}"
                                         "): HAProxy does not start with it")
            acls = {words[1] for part in file if part in (one, file[0]) or part.kind == "defaults"
                    for _, words in part.all("acl") if len(words) > 1}
            for place, words in ((one.source.at(number), words) for number, words in one.lines if one.kind != "global"):
                wanted = _asked(words)
                # those of HAProxy's own are in capitals
                if strange := [name for name in wanted if name not in acls and not name.isupper()]:
                    yield diagnostic_at(place, message=f"{one.name}: there is no acl {' '.join(strange)}: HAProxy does not start "
                                         "with it")
            for place, words in one.all("bind"):
                if "ssl" in words and not {"crt", "crt-list", "default-crt", "strict-sni", "generate-certificates"} & {
                        *words, *(word for _, usual in file[0].all("ssl-default-bind-options") for word in usual)}:
                    yield diagnostic_at(place, message=f"{one.name}: ssl without a certificate (crt): HAProxy does not start with it")
            seen: dict[str, str] = {}
            for place, words in one.all("server"):
                if len(words) > 1 and (first := seen.setdefault(words[1], place)) != place:
                    yield diagnostic_at(place, first, message=f"{one.name}: two servers are called {words[1]}: HAProxy does not "
                                                "start with it")


def _asked(words: tuple[str, ...]) -> list[str]:
    """The acls that a line asks for after ``if`` or ``unless``."""
    index = next((index for index, word in enumerate(words) if word in ("if", "unless")), None)
    if index is None or words[0] not in ("use_backend", "http-request", "http-response", "tcp-request", "redirect",
                                         "use-server"):
        return []
    text = re.sub(r"\{.*?\s\}", " ", " ".join(words[index + 1:]))
    return [name.lstrip("!") for name in text.split() if name not in ("or", "||", "!", "and") and '"' not in text]


@rule("proxy-modes", "HAProxy, Configuration Manual: mode, bind, timeout, http-check expect", SHOWN_BY_KILL)
def modes(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Frontends that share a port, a backend that speaks otherwise, times that are in milliseconds."""
    for file in sections(config):
        told = {one.name: one for one in file if one.kind in ("backend", "listen")}
        binds: dict[str, str] = {}
        for one in file:
            for place, words in (*one.all("default_backend"), *one.all("use_backend")):
                other = told.get(words[1])
                if other is not None and one.mode != other.mode:
                    yield diagnostic_at(*(there for there, _ in other.all("mode")), place,
                             message=f"{one.name} has mode {one.mode}, and {other.name} mode {other.mode}: HAProxy does "
                                  "not start with it")
            for place, words in one.all("bind"):
                if binds.setdefault(words[1], place) != place:
                    yield diagnostic_at(place, binds[words[1]], message=f"{words[1]} is bound twice: each gets some of the clients")
            for place, words in one.all("timeout"):
                # to connect within some milliseconds may be meant, where it says so
                match = re.fullmatch(r"(\d{1,9})" if words[1] == "connect" else r"(\d{1,9})(ms)?", "".join(words[2:3]))
                if words[1] in ("client", "server", "connect") and match and 0 < int(match[1]) < _SHORTEST:
                    yield diagnostic_at(place, message=f"{' '.join(words)} is {match[1]} ms: nobody answers as fast; seconds are "
                                         "meant")
            for place, words in one.all("http-check", "expect"):
                if re.search(r"(?<!! )\br?status \^?5", " ".join(words)):
                    yield diagnostic_at(place, message=f"{' '.join(words)}: a server that works is taken for dead, and one that "
                                         "fails gets the clients")


@rule("proxy-peer-unknown", "HAProxy, Configuration Manual: peers; -L: a peer is called as its host", SHOWN_BY_POWER_LOSS)
def peers(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A proxy that does not find itself among those who share their tables."""
    members = {short_name(name) for name in config.members}
    for one in (one for one in _every(config) if one.kind == "peers"):
        told = {short_name(words[1]): place for word in ("peer", "server") for place, words in one.all(word)
                if len(words) > 1}
        strange, missing = told.keys() - members, members - told.keys()
        if len(strange) == len(missing) == 1 and len(told) > 1 and "localpeer" not in one.source.text:
            name = strange.pop()
            yield diagnostic_at(told[name], message=f"peer {name} is no node, and {missing.pop()} is no peer: it does not find "
                                      "itself, and shares no table: after a failover clients lose their servers")


@rule("proxy-asks-itself", "HAProxy, Configuration Manual: bind, server", SHOWN_BY_POWER_LOSS)
def itself(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A server that is the proxy's own address, and one that only its own node may ask."""
    there, own = floating_addresses(config), node_addresses(config)
    members = {short_name(name) for name in config.members}
    for file in sections(config):
        binds = {(one.name, address): place for one in file for place, words in one.all("bind")
                 for address in words[1].split(",")}
        ports = {address.rpartition(":")[2] for _, address in binds}
        everywhere = {match[1]: place for (_, address), place in binds.items()
                      if (match := re.fullmatch(r"(?:\*|0\.0\.0\.0|::|\[::\])?:(\d+)", address))}
        taken: dict[str, dict[str, str]] = {}
        for one in file:
            for place, words in one.all("server"):
                address, _, port = "".join(words[2:3]).rpartition(":")
                # a node's own service can't have the port as well
                is_node = address in own or short_name(words[1]) in members
                if is_node and address not in there and port in everywhere:
                    taken.setdefault(port, {})[words[1]] = place
                elif address in there and port in ports:
                    yield diagnostic_at(place, message=f"{words[1]} is {address}:{port}, where HAProxy itself listens: it asks "
                                         "itself, again and again, until it has no connection left")
        for port, places in taken.items():
            yield diagnostic_at(everywhere[port], *places.values(),
                     message=f"HAProxy wants port {port} at all addresses of the node, and on {' and '.join(places)}, of "
                          "the same nodes, the service behind it has it: one of the two does not start")
        for_clients = [(place, address) for (name, address), place in binds.items()
                       if not re.search("stat|admin|metric", name)]
        shut = {place: address for place, address in for_clients if re.match(r"127\.|localhost:|\[?::1\]?:", address)}
        if shut and there and all(place in shut for place, _ in for_clients) and not any(
                address in one.source.text for address in shut.values()
                for one in config.service_files if one.source is not file[0].source):
            yield diagnostic_at(*shut, message=f"HAProxy listens on {' '.join(shut.values())} alone: nobody reaches it at "
                                 f"{', '.join(sorted(there))}")


@rule("proxy-speaks-otherwise", "HAProxy, Configuration Manual: mode, server, ssl", SHOWN_BY_POWER_LOSS)
def otherwise(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """HTTP with a database, or without TLS at a port for it."""
    for one in _every(config):
        usual = {word for _, words in one.inherits("default-server") for word in words}
        for place, words in one.all("server") if one.mode == "http" else ():
            port = "".join(words[2:3]).rpartition(":")[2]
            if port in NO_HTTP:
                yield diagnostic_at(place, *(there for there, _ in one.inherits("mode")),
                         message=f"{one.name}: mode http, and on port {port} is {NO_HTTP[port]}: no client gets through")
            elif port == "443" and not {"ssl", "send-proxy"} & {*words, *usual}:
                yield diagnostic_at(place, message=f"{one.name}: {words[1]} is asked on port 443 without ssl: it refuses that")


@rule("proxy-left-disabled", "HAProxy, Configuration Manual: server, disabled", SHOWN_BY_REAL_SERVER_LOSS)
def disabled(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Servers that were taken out, and left so."""
    for one in _every(config):
        servers = one.all("server")
        out = [(place, words) for place, words in servers if "disabled" in words or (
            "weight" in words[:-1] and words[words.index("weight") + 1] == "0")]
        if out and len(servers) - len(out) < 2:
            names = ", ".join(words[1] for _, words in out)
            yield diagnostic_at(*(place for place, _ in out),
                     message=f"{one.name}: {names} disabled, or without weight: {len(servers) - len(out)} of "
                          f"{len(servers)} servers left: nobody takes over from it")


@rule("proxy-slow-check", "HAProxy, Configuration Manual: server, inter, fall", SHOWN_BY_REAL_SERVER_LOSS)
def slow(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """A dead server that gets clients for longer than the service may be away."""
    for one in _every(config):
        for place, words in (*one.all("default-server"), *one.all("server")):
            told = {word: words[words.index(word) + 1] for word in ("inter", "fall") if word in words[:-1]}
            wait = _seconds(told.get("inter", "")) * (int(fall) if (fall := told.get("fall", "3")).isdigit() else 3)
            if wait > max(budget, 60.0):
                yield diagnostic_at(place, message=f"inter {told['inter']}: {wait:g} s until a dead server is noticed, and the "
                                     f"budget is {budget:g} s")


def _seconds(text: str) -> float:
    """A time of HAProxy's, which is in milliseconds if nothing else is said."""
    return 0.0 if not text else (parse_seconds(text if not text.isdigit() else f"{text}ms") or 0.0)


@rule("proxy-several-writers", "MariaDB, Galera Cluster, known limitations: conflicting writes are rolled back",
      SHOWN_BY_REAL_SERVER_LOSS)
def writers(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Writes to all nodes of a database at once: two that meet are refused, and a replica has what others don't."""
    is_galera = any(re.search(r"wsrep|galera", one.source.text, re.IGNORECASE) for one in config.files)
    for one in _every(config):
        active = [(place, words) for place, words in one.all("server")
                  if not {"backup", "disabled"} & set(words) and re.search(r":(3306|5432)$", "".join(words[2:3]))]
        is_writer = re.search(r"writ|master|primary|(^|[-_])rw($|[-_])", one.name, re.IGNORECASE)
        is_reader = re.search(r"read|slave|replica|secondar|(^|[-_])ro($|[-_])", one.name, re.IGNORECASE)
        # patroni's and others' check lets one of them in; that of Galera all who are synced
        chooses = (not is_galera and bool(one.inherits("option", "httpchk"))) or any(
            re.search(r"/(master|primary|leader|read-write|writ)", " ".join(words))
            for word in ("option", "http-check") for _, words in one.all(word))
        sticks = any(words[:1] == ("stick",) for _, words in one.all("stick")) or any(
            words[1:2] == ("first",) for _, words in one.all("balance"))
        if len(active) > 1 and (is_writer or (is_galera and not is_reader)) and not chooses and not sticks:
            yield diagnostic_at(*(place for place, _ in active[1:]), active[0][0],
                     message=f"{one.name}: {' and '.join(words[1] for _, words in active)} are all written to: of two "
                          "writes that meet one is rolled back; all but one are to be backup")


@rule("proxy-check-of-a-port", "HAProxy, Configuration Manual: option httpchk; clustercheck", SHOWN_BY_REAL_SERVER_LOSS)
def of_a_port(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A check that answers 503 of a node which is not synced, and nobody reads the answer."""
    for one in _every(config):
        told = [(place, words) for place, words in (*one.all("default-server"), *one.all("server"))
                if "9200" in words and words[words.index("9200") - 1] == "port"]
        if told and not one.inherits("option", "httpchk") and not one.all("http-check"):
            yield diagnostic_at(told[0][0], message=f"{one.name}: port 9200 is asked without option httpchk: it is open on a node "
                                      "that is not synced, too: clients are sent there")
