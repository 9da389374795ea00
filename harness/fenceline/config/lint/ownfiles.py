"""What an agent is told of its daemon, against the daemon's own file: ports, sockets, folders, the page it asks for."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import PurePosixPath

from fenceline.config.source.typos import intended_name
from fenceline.config.source.cib_view import Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_KILL, SHOWN_BY_POWER_LOSS, SHOWN_BY_MOVE, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.line_files import read_ini
from fenceline.config.convert.source import Source
from fenceline.config.lint.addresses import own_addresses

_MYSQL = re.compile(r"mysqld?|mariadbd?|server|(mysqld|mariadb)-[\d.]+")
_ASKS = "its monitor asks where nobody answers"
#: (agents, the parameter, what it is if nobody says, sections of the daemon's file, its word there, what follows)
_SAME = (
    (("mysql", "mariadb"), "socket", "", _MYSQL, "socket", _ASKS),
    (("mysql", "mariadb"), "pid", "", _MYSQL, "pid-file", "one of them looks for a process that is not there"),
    (("mysql", "mariadb"), "datadir", "", _MYSQL, "datadir", "it depends on who starts it which data it has"),
    (("mysql", "mariadb"), "replication_port", "3306", _MYSQL, "port", "replicas ask where nobody answers"),
    (("pgsql", "pgsqlms"), "pgport", "5432", re.compile(""), "port", _ASKS),
    (("pgsql",), "socketdir", "", re.compile(""), "unix-socket-directories", _ASKS),
)
#: Files of others that have the same words.
_OTHERS = re.compile(r"booth|redis|rsync|proftpd|sshd|pgbouncer|zookeeper|kafka")
#: Parameters that name a daemon's own file.
_FILES = ("configfile", "config", "conffile", "conf", "config_file", "configuration")
#: Where Apache says on which ports it listens, unless a site adds one.
_MAIN = ("ports.conf", "httpd.conf", "apache2.conf", "listen.conf")
#: What only the first file of a daemon has, which names the others.
_WHOLE = {"nginx": r"^\s*http\s*\{", "haproxy": r"^global\b"}
_URL = re.compile(r"(https?)://([\w.-]+|\[[\da-f:]+\])(?::(\d{1,5}))?(/[^?\s]*)?", re.IGNORECASE)
#: Who asks from the node itself, or everybody.
_LOCAL = re.compile(r"127\.|localhost|::1|\blocal\b|all granted|(from|allow) all|valid-user|env", re.IGNORECASE)


def _plain(value: str) -> str:
    """``value`` as two files may write it."""
    return re.sub(r"^/var/run/", "/run/", value.rstrip("/"))


@cib_rule("agent-and-file-differ", "the agent's metadata; the daemon's own file", SHOWN_BY_KILL)
def differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent that looks for the daemon elsewhere than its own file puts it."""
    files = [read_ini(one) for one in config.service_files if not _OTHERS.search(one.basename)]
    for agents, parameter, usual, sections, word, why in _SAME:
        mine = [one for one in config.cib.resources if one.type in agents and one.kind == "ocf"]
        told = [found for one in files for (section, name), found in one.options.items()
                if name.replace("_", "-") == word and sections.fullmatch(section)]
        for one in mine if len(mine) <= len(told) else ():
            value, place = one.parameters.get(parameter, (usual, one.location))
            if value and _plain(value) not in {_plain(its) for text, _ in told for its in re.split(r",\s*", text)}:
                yield diagnostic_at(place, told[-1][1], message=f"{one.id}: {parameter} is {value}, and the daemon's own file has "
                                                  f"{word} {told[-1][0]}: {why}")


@cib_rule("config-of-another", "the agent's metadata: the daemon's configuration file", SHOWN_BY_POWER_LOSS)
def other_file(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent that starts its daemon with another file than the one that is there."""
    told = [(one, word) for one in config.cib.resources for word in _FILES
            if one.kind == "ocf" and one.type != "VirtualDomain" and one.value(word).startswith("/")]
    named = {one.value(word) for one, word in told}
    there = {path: file for file in config.service_files if (path := file.path_on_node) and path not in named}
    for one, word in told:
        path = PurePosixPath(one.value(word))
        if any(file.path_on_node == str(path) for file in config.service_files):
            continue
        same = [other for other in there if PurePosixPath(other).name == path.name] or [
            other for other in there if PurePosixPath(other).parent == path.parent
            and intended_name(path.name, [PurePosixPath(other).name])]
        # of two ways to call Apache's folder a system has one
        same = same or [other for other in there if one.type == "apache" and {path.parts[2:3], PurePosixPath(
            other).parts[2:3]} == {("apache2",), ("httpd",)}][:1]
        same = same or [other for other in there if (whole := _WHOLE.get(one.type))
                        and re.search(whole, there[other].source.text, re.MULTILINE)]
        if len(same) == 1:
            yield diagnostic_at(one.parameters[word][1], message=f"{one.id}: {word} is {path}, and the file is {same[0]} "
                                                   f"({there[same[0]].name}): it does not start, or as somebody else "
                                                   "wanted it")


@dataclass(frozen=True, slots=True)
class Page:
    """Where a web server tells of itself: ``port`` is that of its host, 0 where all have it; ``shut``: where it says
    that its own node may not ask, "" where it may."""

    path: str
    port: int
    shut: str
    place: str


@dataclass(frozen=True, slots=True)
class Web:
    """The files of a web server: {port: the place where it listens}, hosts by port, its pages; ``is_whole``: the file
    that is there on every machine, which says where it listens, is among them."""

    ports: dict[int, str]
    hosts: list[tuple[int, str]]
    pages: list[Page]
    is_whole: bool


def _shut(source: Source, begun: int, lines: list[str]) -> str:
    """The line of those from ``begun`` on that lets others in, but nobody from the node itself."""
    told = [(source.at(number), line) for number, line in enumerate(lines, begun)
            if re.match(r"\s*(Require|Allow\s+from|allow)\s", line, re.IGNORECASE)]
    return "" if not told or any(_LOCAL.search(line) for _, line in told) else told[0][0]


def apache(config: SourceConfig) -> Web:
    """What Apache's files say, as far as they were handed over."""
    web = Web({}, [], [], any(re.search(r"^\s*Listen\s", one.source.text, re.M) and {
        one.basename, PurePosixPath(one.path_on_node or "").name} & set(_MAIN) for one in config.service_files))
    for one in config.service_files:
        host, page, begun = 0, "", 0
        lines = [line.partition("#")[0] for line in one.source.text.splitlines()]
        for number, line in enumerate(lines, 1):
            place = one.source.at(number)
            if match := re.match(r"\s*Listen\s+(?:\S+:)?(\d{1,5})\b", line, re.IGNORECASE):
                web.ports.setdefault(int(match[1]), place)
            elif match := re.match(r"\s*<VirtualHost\s+[^>]*?:(\d{1,5})", line, re.IGNORECASE):
                host = int(match[1])
                web.hosts.append((host, place))
            elif re.match(r"\s*</VirtualHost", line, re.IGNORECASE):
                host = 0
            elif match := re.match(r"\s*<Location\s+\"?([^\">\s]+)", line, re.IGNORECASE):
                page, begun = match[1], number
            elif re.match(r"\s*</Location", line, re.IGNORECASE):
                inside = lines[begun:number - 1]
                if any(re.search(r"SetHandler\s+\"?server-status", text, re.IGNORECASE) for text in inside):
                    web.pages.append(Page(page, host, _shut(one.source, begun + 1, inside), one.source.at(begun)))
    return web


def nginx(config: SourceConfig) -> Web:
    """What nginx's files say."""
    web = Web({}, [], [], any(re.search(r"^\s*http\s*\{", one.source.text, re.M) for one in config.service_files))
    for one in config.service_files:
        text = one.source.text
        if not re.search(r"^\s*server\s*\{", text, re.MULTILINE):
            continue
        for match in re.finditer(r"^\s*listen\s+(?:[\w.*]+:|\[\S*\]:)?(\d{1,5})\b", text, re.MULTILINE):
            web.ports.setdefault(int(match[1]), one.source.at(one.source.line_of(match.start(1))))
        for match in re.finditer(r"location\s+(?:=\s*)?(/\S*)\s*\{([^}]*\bstub_status\b[^}]*)\}", text):
            number = one.source.line_of(match.start(1))
            inside = [line.replace("stub_status;", "") for line in match[2].splitlines()]
            web.pages.append(Page(match[1], 0, _shut(one.source, number, inside), one.source.at(number)))
    return web


def tomcat(config: SourceConfig) -> Web:
    """What the server.xml of Tomcat says."""
    found = [(int(match[1]), one.source.at(one.source.line_of(match.start()))) for one in config.service_files
             for match in re.finditer(r"<Connector\s[^>]*\bport=\"(\d+)\"", one.source.text)]
    return Web(dict(found), [], [], bool(found))


def squid(config: SourceConfig) -> Web:
    """What squid.conf says."""
    found = [(int(match[1]), source.at(number)) for source, number, line in numbered_lines(config.service_files)
             if (match := re.match(r"\s*https?_port\s+(?:\S+:)?(\d{1,5})\b", line))]
    return Web(dict(found), [], [], bool(found))


#: {an agent: (who reads its files, the page that it asks for if nobody says one)}
_SERVERS = {"apache": (apache, ""), "nginx": (nginx, ""), "tomcat": (tomcat, "http://127.0.0.1:8080"),
            "Squid": (squid, "")}


def _asked(one: Primitive) -> Iterator[tuple[str, str, int, str]]:
    """(parameter, host, port, path) of every page that the monitor of ``one`` asks for."""
    usual = {"statusurl": (_SERVERS[one.type][1], "")}
    for word, (value, _) in (usual | one.parameters).items():
        if match := _URL.match(value) if re.search("url$", word) else None:
            yield word, match[2], int(match[3] or (443 if match[1].lower() == "https" else 80)), match[4] or "/"


@cib_rule("page-not-there", "ocf_heartbeat_apache(7), nginx, tomcat: statusurl, port", SHOWN_BY_KILL)
def page(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A monitor that asks for a page which the server's own files don't have: it runs, and is taken for dead."""
    for one in config.cib.resources:
        if one.type not in _SERVERS or one.kind != "ocf":
            continue
        web = _SERVERS[one.type][0](config)
        listens = " ".join(map(str, sorted(web.ports)))
        word = "squid_port" if one.type == "Squid" else "port"
        if one.value(word).isdigit() and web.is_whole and web.ports and int(one.value(word)) not in web.ports:
            yield diagnostic_at(one.parameters[word][1], *web.ports.values(),
                     message=f"{one.id}: {word} is {one.value(word)}, and the server listens on {listens}: {_ASKS}")
        for word, host, port, path in _asked(one):
            place = one.parameters.get(word, ("", one.location))[1]
            if host.lower() in config.known_nodes | own_addresses(config):
                yield diagnostic_at(place, message=f"{one.id}: {word} asks {host}, wherever it runs: on the other node it is taken "
                                     "for dead")
                continue
            if web.ports and web.is_whole and port not in web.ports:
                yield diagnostic_at(place, *web.ports.values(), message=f"{one.id}: {word} asks port {port}, and the server listens "
                                                          f"on {listens}: {_ASKS}, and a service that runs is stopped")
                continue
            if not web.pages or not word.startswith("status"):
                continue
            mine = [its for its in web.pages if its.path.rstrip("/") == path.rstrip("/") and its.port in (0, port)]
            if not mine:
                there = ", ".join(f"{its.path}{f' on port {its.port}' if its.port else ''}" for its in web.pages)
                yield diagnostic_at(place, *(its.place for its in web.pages),
                         message=f"{one.id}: {word} asks for {path} on port {port}, and the status is at {there}: a "
                              "service that runs is taken for dead")
            elif _LOCAL.match(host) and all(its.shut for its in mine):
                yield diagnostic_at(mine[0].shut, place, message=f"{path} is not open to the node itself, which {one.id} asks "
                                                    f"from: a service that runs is taken for dead")


@rule("host-without-port", "Apache HTTP Server, mod_core: Listen, VirtualHost", SHOWN_BY_MOVE)
def host(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A virtual host on a port on which nobody listens."""
    web = apache(config)
    for port, place in web.hosts if web.is_whole and web.ports else ():
        if port not in web.ports:
            yield diagnostic_at(place, *web.ports.values(), message=f"a host on port {port}, and the server listens on "
                                                      f"{' '.join(map(str, sorted(web.ports)))}: nobody reaches it")
