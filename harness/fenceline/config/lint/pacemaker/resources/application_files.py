"""Rules that compare an agent's parameters with the application's own configuration files.

They cover ports, sockets, directories and the status page that the monitor requests.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import PurePosixPath

from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.source import Source
from fenceline.config.formats.typos import intended_name
from fenceline.config.lint.addresses import node_addresses
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_KILL,
    SHOWN_BY_MOVE,
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.line_files import read_ini
from fenceline.config.source.source_config import CibConfig, SourceConfig

_MYSQL_SECTION = re.compile(r"mysqld?|mariadbd?|server|(mysqld|mariadb)-[\d.]+")
_MONITOR_FAILS = "the monitor connects where nothing listens"
#: (agents, parameter, its default, sections of the application's file, key in that file, consequence of a mismatch)
_MATCHING_SETTINGS = (
    (("mysql", "mariadb"), "socket", "", _MYSQL_SECTION, "socket", _MONITOR_FAILS),
    (("mysql", "mariadb"), "pid", "", _MYSQL_SECTION, "pid-file", "the agent looks for a process that does not exist"),
    (
        ("mysql", "mariadb"),
        "datadir",
        "",
        _MYSQL_SECTION,
        "datadir",
        "the data directory depends on what starts the server",
    ),
    (
        ("mysql", "mariadb"),
        "replication_port",
        "3306",
        _MYSQL_SECTION,
        "port",
        "replicas connect where nothing listens",
    ),
    (("pgsql", "pgsqlms"), "pgport", "5432", re.compile(""), "port", _MONITOR_FAILS),
    (("pgsql",), "socketdir", "", re.compile(""), "unix-socket-directories", _MONITOR_FAILS),
)
#: Files of other programs that use the same keys.
_UNRELATED_FILES = re.compile(r"booth|redis|rsync|proftpd|sshd|pgbouncer|zookeeper|kafka")
#: Agent parameters that name the application's configuration file.
_CONFIG_PARAMETERS = ("configfile", "config", "conffile", "conf", "config_file", "configuration")
#: The files in which Apache lists its ports. The files of virtual hosts may add more ports.
_APACHE_MAIN_FILES = ("ports.conf", "httpd.conf", "apache2.conf", "listen.conf")
#: {agent: pattern that only the application's main file contains}
_MAIN_FILE_MARKERS = {"nginx": r"^\s*http\s*\{", "haproxy": r"^global\b"}
_URL = re.compile(r"(https?)://([\w.-]+|\[[\da-f:]+\])(?::(\d{1,5}))?(/[^?\s]*)?", re.IGNORECASE)
#: Access rules that admit the node itself, or everybody. Also used to recognise a loopback host in a URL.
_ALLOWS_LOCALHOST = re.compile(
    r"127\.|localhost|::1|\blocal\b|all granted|(from|allow) all|valid-user|env", re.IGNORECASE
)


def _normalized_path(value: str) -> str:
    """Normalize a path so that different spellings compare equal."""
    return re.sub(r"^/var/run/", "/run/", value.rstrip("/"))


@cib_rule("agent-application-config-mismatch", "the agent's metadata; the daemon's own file", SHOWN_BY_KILL)
def check_agent_matches_application_config(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent's socket, port, PID file or data directory differs from the application's own configuration."""
    files = [read_ini(file) for file in config.service_files if not _UNRELATED_FILES.search(file.basename)]
    for agents, parameter, default, sections, key, consequence in _MATCHING_SETTINGS:
        resources = [
            resource for resource in config.cib.resources if resource.type in agents and resource.kind == "ocf"
        ]
        settings = [
            setting
            for file in files
            for (section, name), setting in file.options.items()
            if name.replace("_", "-") == key and sections.fullmatch(section)
        ]
        # With more resources than settings, the input may lack the file of one of them.
        for resource in resources if len(resources) <= len(settings) else ():
            value, location = resource.parameters.get(parameter, (default, resource.location))
            if value and _normalized_path(value) not in {
                _normalized_path(item) for text, _ in settings for item in re.split(r",\s*", text)
            }:
                yield diagnostic_at(
                    location,
                    settings[-1][1],
                    message=(
                        f"{resource.id}: {parameter} is {value}, but the application's own file has {key} "
                        f"{settings[-1][0]}: {consequence}"
                    ),
                )


@cib_rule("wrong-config-file-path", "the agent's metadata: the daemon's configuration file", SHOWN_BY_POWER_LOSS)
def check_config_file_parameter(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent's configuration file parameter does not name the file that exists on the nodes."""
    references = [
        (resource, parameter)
        for resource in config.cib.resources
        for parameter in _CONFIG_PARAMETERS
        if resource.kind == "ocf" and resource.type != "VirtualDomain" and resource.value(parameter).startswith("/")
    ]
    referenced = {resource.value(parameter) for resource, parameter in references}
    unreferenced = {
        file.path_on_node: file
        for file in config.service_files
        if file.path_on_node and file.path_on_node not in referenced
    }
    for resource, parameter in references:
        path = PurePosixPath(resource.value(parameter))
        if any(file.path_on_node == str(path) for file in config.service_files):
            continue
        candidates = [other for other in unreferenced if PurePosixPath(other).name == path.name] or [
            other
            for other in unreferenced
            if PurePosixPath(other).parent == path.parent and intended_name(path.name, [PurePosixPath(other).name])
        ]
        # A system has either /etc/apache2 or /etc/httpd, never both.
        candidates = (
            candidates
            or [
                other
                for other in unreferenced
                if resource.type == "apache"
                and {path.parts[2:3], PurePosixPath(other).parts[2:3]} == {("apache2",), ("httpd",)}
            ][:1]
        )
        candidates = candidates or [
            other
            for other in unreferenced
            if (marker := _MAIN_FILE_MARKERS.get(resource.type))
            and re.search(marker, unreferenced[other].source.text, re.MULTILINE)
        ]
        if len(candidates) == 1:
            yield diagnostic_at(
                resource.location_of(parameter),
                message=(
                    f"{resource.id}: {parameter} is {path}, but the file is {candidates[0]} "
                    f"({unreferenced[candidates[0]].name}): the application does not start, or starts with the wrong "
                    "configuration"
                ),
            )


@dataclass(frozen=True, slots=True)
class StatusPage:
    """The status page of a web server.

    Attributes:
        port: The port of its virtual host, or 0 if all virtual hosts serve it.
        denied_at: The location of the access rule that excludes the node itself, or "" if the node has access.
    """

    path: str
    port: int
    denied_at: str
    location: str


@dataclass(frozen=True, slots=True)
class WebServer:
    """What the configuration files of a web server define.

    Attributes:
        ports: {port: location of its listen directive}.
        virtual_hosts: (port, location) of each virtual host.
        has_main_file: Whether the input includes the main file, so that ``ports`` is complete.
    """

    ports: dict[int, str]
    virtual_hosts: list[tuple[int, str]]
    pages: list[StatusPage]
    has_main_file: bool


def _denying_location(source: Source, first_number: int, lines: list[str]) -> str:
    """Return the location of the first access rule in ``lines`` if the rules exclude the node itself, otherwise ""."""
    access_rules = [
        (source.at(number), line)
        for number, line in enumerate(lines, first_number)
        if re.match(r"\s*(Require|Allow\s+from|allow)\s", line, re.IGNORECASE)
    ]
    if not access_rules or any(_ALLOWS_LOCALHOST.search(line) for _, line in access_rules):
        return ""
    return access_rules[0][0]


def _read_apache(config: SourceConfig) -> WebServer:
    """Read the ports, virtual hosts and status pages from the Apache files in the input."""
    has_main_file = any(
        re.search(r"^\s*Listen\s", file.source.text, re.M)
        and {file.basename, PurePosixPath(file.path_on_node or "").name} & set(_APACHE_MAIN_FILES)
        for file in config.service_files
    )
    server = WebServer(ports={}, virtual_hosts=[], pages=[], has_main_file=has_main_file)
    for file in config.service_files:
        host_port, page_path, page_start = 0, "", 0
        lines = [line.partition("#")[0] for line in file.source.text.splitlines()]
        for number, line in enumerate(lines, 1):
            location = file.source.at(number)
            if match := re.match(r"\s*Listen\s+(?:\S+:)?(\d{1,5})\b", line, re.IGNORECASE):
                server.ports.setdefault(int(match[1]), location)
            elif match := re.match(r"\s*<VirtualHost\s+[^>]*?:(\d{1,5})", line, re.IGNORECASE):
                host_port = int(match[1])
                server.virtual_hosts.append((host_port, location))
            elif re.match(r"\s*</VirtualHost", line, re.IGNORECASE):
                host_port = 0
            elif match := re.match(r"\s*<Location\s+\"?([^\">\s]+)", line, re.IGNORECASE):
                page_path, page_start = match[1], number
            elif re.match(r"\s*</Location", line, re.IGNORECASE):
                inside = lines[page_start : number - 1]
                if any(re.search(r"SetHandler\s+\"?server-status", text, re.IGNORECASE) for text in inside):
                    server.pages.append(
                        StatusPage(
                            page_path,
                            host_port,
                            _denying_location(file.source, page_start + 1, inside),
                            file.source.at(page_start),
                        )
                    )
    return server


def _read_nginx(config: SourceConfig) -> WebServer:
    """Read the ports and status pages from the nginx files in the input."""
    has_main_file = any(re.search(r"^\s*http\s*\{", file.source.text, re.M) for file in config.service_files)
    server = WebServer(ports={}, virtual_hosts=[], pages=[], has_main_file=has_main_file)
    for file in config.service_files:
        text = file.source.text
        if not re.search(r"^\s*server\s*\{", text, re.MULTILINE):
            continue
        for match in re.finditer(r"^\s*listen\s+(?:[\w.*]+:|\[\S*\]:)?(\d{1,5})\b", text, re.MULTILINE):
            server.ports.setdefault(int(match[1]), file.source.at(file.source.line_of(match.start(1))))
        for match in re.finditer(r"location\s+(?:=\s*)?(/\S*)\s*\{([^}]*\bstub_status\b[^}]*)\}", text):
            number = file.source.line_of(match.start(1))
            inside = [line.replace("stub_status;", "") for line in match[2].splitlines()]
            server.pages.append(
                StatusPage(match[1], 0, _denying_location(file.source, number, inside), file.source.at(number))
            )
    return server


def _read_tomcat(config: SourceConfig) -> WebServer:
    """Read the connector ports from Tomcat's server.xml."""
    ports = [
        (int(match[1]), file.source.at(file.source.line_of(match.start())))
        for file in config.service_files
        for match in re.finditer(r"<Connector\s[^>]*\bport=\"(\d+)\"", file.source.text)
    ]
    return WebServer(ports=dict(ports), virtual_hosts=[], pages=[], has_main_file=bool(ports))


def _read_squid(config: SourceConfig) -> WebServer:
    """Read the ports from squid.conf."""
    ports = [
        (int(match[1]), source.at(number))
        for source, number, line in numbered_lines(config.service_files)
        if (match := re.match(r"\s*https?_port\s+(?:\S+:)?(\d{1,5})\b", line))
    ]
    return WebServer(ports=dict(ports), virtual_hosts=[], pages=[], has_main_file=bool(ports))


#: {agent: (reader of its files, default status URL)}
_WEB_SERVERS = {
    "apache": (_read_apache, ""),
    "nginx": (_read_nginx, ""),
    "tomcat": (_read_tomcat, "http://127.0.0.1:8080"),
    "Squid": (_read_squid, ""),
}


def _monitored_urls(resource: Primitive) -> Iterator[tuple[str, str, int, str]]:
    """Yield (parameter, host, port, path) for each URL that the resource's monitor requests."""
    defaults = {"statusurl": (_WEB_SERVERS[resource.type][1], "")}
    for parameter, (value, _) in (defaults | resource.parameters).items():
        if re.search("url$", parameter) and (match := _URL.match(value)):
            yield parameter, match[2], int(match[3] or (443 if match[1].lower() == "https" else 80)), match[4] or "/"


@cib_rule("monitor-url-not-served", "ocf_heartbeat_apache(7), nginx, tomcat: statusurl, port", SHOWN_BY_KILL)
def check_monitor_url(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The monitor requests a URL that the web server does not serve to it, so a healthy server counts as failed."""
    for resource in config.cib.resources:
        if resource.type not in _WEB_SERVERS or resource.kind != "ocf":
            continue
        read_server, _ = _WEB_SERVERS[resource.type]
        server = read_server(config)
        knows_all_ports = server.has_main_file and server.ports
        port_list = " ".join(map(str, sorted(server.ports)))
        parameter = "squid_port" if resource.type == "Squid" else "port"
        if (
            knows_all_ports
            and resource.value(parameter).isdecimal()
            and int(resource.value(parameter)) not in server.ports
        ):
            yield diagnostic_at(
                resource.location_of(parameter),
                *server.ports.values(),
                message=(
                    f"{resource.id}: {parameter} is {resource.value(parameter)}, but the server listens on "
                    f"{port_list}: {_MONITOR_FAILS}"
                ),
            )
        for parameter, host, port, path in _monitored_urls(resource):
            location = resource.location_of(parameter)
            if host.lower() in config.known_nodes | node_addresses(config):
                yield diagnostic_at(
                    location,
                    message=f"{resource.id}: {parameter} always points to {host}: on any other node the monitor fails",
                )
                continue
            if knows_all_ports and port not in server.ports:
                yield diagnostic_at(
                    location,
                    *server.ports.values(),
                    message=(
                        f"{resource.id}: {parameter} uses port {port}, but the server listens on {port_list}: "
                        f"{_MONITOR_FAILS}, so a healthy service is stopped"
                    ),
                )
                continue
            if not server.pages or not parameter.startswith("status"):
                continue
            matching = [
                status_page
                for status_page in server.pages
                if status_page.path.rstrip("/") == path.rstrip("/") and status_page.port in (0, port)
            ]
            if not matching:
                available = ", ".join(
                    f"{status_page.path}{f' on port {status_page.port}' if status_page.port else ''}"
                    for status_page in server.pages
                )
                yield diagnostic_at(
                    location,
                    *(status_page.location for status_page in server.pages),
                    message=(
                        f"{resource.id}: {parameter} requests {path} on port {port}, but the status page is at "
                        f"{available}: the monitor fails although the service is running"
                    ),
                )
            elif _ALLOWS_LOCALHOST.match(host) and all(status_page.denied_at for status_page in matching):
                yield diagnostic_at(
                    matching[0].denied_at,
                    location,
                    message=(
                        f"{path} denies access from the node itself, where the monitor of {resource.id} runs: the "
                        "monitor fails although the service is running"
                    ),
                )


@rule("apache-vhost-port-not-listening", "Apache HTTP Server, directives: Listen, VirtualHost", SHOWN_BY_MOVE)
def check_virtual_host_port(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An Apache virtual host uses a port on which the server does not listen."""
    server = _read_apache(config)
    for port, location in server.virtual_hosts if server.has_main_file and server.ports else ():
        if port not in server.ports:
            yield diagnostic_at(
                location,
                *server.ports.values(),
                message=(
                    f"a virtual host uses port {port}, but the server listens on "
                    f"{' '.join(map(str, sorted(server.ports)))}: clients cannot reach it"
                ),
            )
