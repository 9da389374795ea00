"""A parser for haproxy.cfg, and rules for its listeners, servers and health checks."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.cib.view import short_name
from fenceline.config.formats.source import Source
from fenceline.config.lint.addresses import floating_addresses, node_addresses
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_KILL,
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REAL_SERVER_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.source.failover_budget import budget_text
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig

_MIN_TIMEOUT_MS = 200  # A shorter timeout is probably a number of seconds that lacks its unit.
#: A check that detects a failure within this time is accepted, however small the failover budget is.
_ACCEPTED_DETECTION_S = 60.0
_DEFAULT_FALL = 3  # The number of failed checks after which HAProxy marks a server as down.
#: Bind options that supply a certificate, or make one unnecessary.
_CERTIFICATE_OPTIONS = frozenset({"crt", "crt-list", "default-crt", "strict-sni", "generate-certificates"})
NON_HTTP_PORTS = {
    "3306": "MySQL",
    "5432": "PostgreSQL",
    "6379": "Redis",
    "5672": "RabbitMQ",
    "25": "SMTP",
    "389": "LDAP",
    "636": "LDAP",
    "1521": "Oracle",
    "1433": "SQL Server",
    "11211": "memcached",
}
_SECTIONS = frozenset(
    {
        "global",
        "defaults",
        "frontend",
        "backend",
        "listen",
        "peers",
        "resolvers",
        "userlist",
        "mailers",
        "program",
        "cache",
        "http-errors",
        "ring",
        "log-forward",
        "fcgi-app",
    }
)


@rule(
    "haproxy-nonlocal-bind",
    "HAProxy, Configuration Manual: bind, transparent; ip(7): ip_nonlocal_bind",
    SHOWN_BY_POWER_LOSS,
)
def check_nonlocal_bind(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A proxy runs on all nodes, but cannot bind to a floating address that its node does not hold.

    Without the nodes' sysctl settings among the input files, the diagnostic is only a note.
    """
    floating = floating_addresses(config)

    def fails_over(agent_pattern: str) -> bool:
        """Return whether the cluster runs the proxy on only one node."""
        started = [token for file in config.haresources for _, tokens in file.lines for token in tokens[1:]]
        return any(re.search(agent_pattern, token) for token in started) or (
            config.cib is not None
            and any(
                re.search(agent_pattern, resource.type) and resource.clone is None for resource in config.cib.resources
            )
        )

    sysctl_values = [
        (source.at(number), match[1])
        for source, number, line in numbered_lines(config.service_files)
        if (match := re.match(r"\s*net\.ipv4\.ip_nonlocal_bind\s*=\s*(\d)", line))
    ]
    is_enabled = any(value != "0" for _, value in sysctl_values)
    is_set_by_script = not sysctl_values and any("ip_nonlocal_bind" in file.source.text for file in config.files)
    if is_enabled or is_set_by_script:
        return
    for file in config.service_files:
        binds = [
            (file.source.at(number), match[2])
            for number, line in enumerate(file.source.text.splitlines(), 1)
            if (match := re.match(r"\s*(bind|listen)\s+\[?([\da-fA-F.:]+?)\]?:\d", line.partition("#")[0], re.I))
            and match[2] in floating
            and not re.search(r"\btransparent\b", line)
            and not fails_over("haproxy" if match[1] == "bind" else "nginx|httpd|apache")
        ]
        if binds:
            yield diagnostic_at(
                *(location for location, _ in sysctl_values),
                *(location for location, _ in binds),
                is_note=not sysctl_values,
                message=(
                    f"the proxy also binds to {' and '.join(dict.fromkeys(address for _, address in binds))} on the "
                    "node that does not hold it: it does not start there unless net.ipv4.ip_nonlocal_bind is 1"
                ),
            )


@dataclass(frozen=True, slots=True)
class Section:
    """A section of haproxy.cfg, such as ``listen web``, with the number and tokens of each line."""

    source: Source
    kind: str
    name: str
    lines: tuple[tuple[int, tuple[str, ...]], ...]

    #: The ``defaults`` section that applies to this one.
    defaults: Section | None = None

    def all(self, *prefix: str) -> list[tuple[str, tuple[str, ...]]]:
        """Return the location and tokens of each line that starts with ``prefix`` and has more than one token."""
        return [
            (self.source.at(number), tokens)
            for number, tokens in self.lines
            if tokens[: len(prefix)] == prefix and len(tokens) > 1
        ]

    def all_or_defaults(self, *prefix: str) -> list[tuple[str, tuple[str, ...]]]:
        """Like ``all``, but fall back to the ``defaults`` section if no line matches."""
        return self.all(*prefix) or (self.defaults.all(*prefix) if self.defaults is not None else [])

    @property
    def mode(self) -> str:
        """``tcp`` or ``http``."""
        return next((tokens[1] for _, tokens in reversed(self.all_or_defaults("mode")) if len(tokens) > 1), "tcp")


def sections(config: SourceConfig) -> Iterator[list[Section]]:
    """Yield the sections of each input file that looks like a haproxy.cfg."""
    for file in config.service_files:
        if not re.search(r"^(frontend|backend|listen)\s", file.source.text, re.MULTILINE):
            continue
        raw_sections: list[tuple[tuple[str, ...], list[tuple[int, tuple[str, ...]]]]] = []
        for number, line in enumerate(file.source.text.splitlines(), 1):
            tokens = tuple(line.partition(" #")[0].split()) if line.lstrip()[:1] != "#" else ()
            if tokens and tokens[0] in _SECTIONS:
                raw_sections.append((tokens, []))
            elif tokens and raw_sections:
                raw_sections[-1][1].append((number, tokens))
        parsed: list[Section] = []
        defaults = None
        for head, body in raw_sections:
            parsed.append(Section(file.source, head[0], " ".join(head[1:2]), tuple(body), defaults))
            defaults = parsed[-1] if head[0] == "defaults" else defaults
        yield parsed


def _all_sections(config: SourceConfig) -> Iterator[Section]:
    return (section for file in sections(config) for section in file)


@rule("haproxy-server-without-check", "HAProxy, Configuration Manual: server, check", SHOWN_BY_REAL_SERVER_LOSS)
def check_servers_checked(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A server in a backend with several servers has no health check."""
    for section in _all_sections(config):
        if any("check" in tokens for _, tokens in section.all_or_defaults("default-server")):
            continue
        servers = section.all("server")
        for location, tokens in servers if len(servers) > 1 else ():
            if "check" not in tokens and "backup" not in tokens:
                yield diagnostic_at(
                    location,
                    message=(
                        f"server {' '.join(tokens[1:3])} has no check: HAProxy keeps sending clients to it when it "
                        "is down"
                    ),
                )


@rule("haproxy-duplicate-server", "HAProxy, Configuration Manual: server, cookie", SHOWN_BY_REAL_SERVER_LOSS)
def check_duplicate_server(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two servers of a backend have the same address or cookie."""
    for section in _all_sections(config):
        seen: dict[tuple[str, str], str] = {}
        for location, tokens in section.all("server"):
            cookie = tokens[tokens.index("cookie") + 1 :][:1] if "cookie" in tokens else ()
            for relation, value in (("is at", "".join(tokens[2:3])), ("has the cookie", "".join(cookie))):
                if value and (first := seen.setdefault((relation, value), location)) != location:
                    consequence = (
                        "the backend has one server fewer than it seems, and both entries fail together"
                        if relation == "is at"
                        else "clients of one server are sent to the other, which does not have their sessions"
                    )
                    yield diagnostic_at(
                        location,
                        first,
                        message=f"server {tokens[1]} {relation} {value}, like another server: {consequence}",
                    )


@rule("haproxy-invalid-config", "HAProxy, Configuration Manual: use_backend, server, peers", SHOWN_BY_POWER_LOSS)
def check_references(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """haproxy.cfg has an undefined reference, a duplicate server name, or TLS without a certificate.

    A running HAProxy keeps its old configuration, so the error shows only at the next start.
    """
    all_sections = list(_all_sections(config))  # One configuration may be split over several files.
    for file in sections(config):
        known = {
            kind: {section.name for section in all_sections if section.kind in kinds}
            for kind, kinds in (
                ("backend", ("backend", "listen")),
                ("peers", ("peers",)),
                ("resolvers", ("resolvers",)),
            )
        }
        for section in file:
            references = [
                ("backend", location, tokens[1:2])
                for token in ("default_backend", "use_backend")
                for location, tokens in section.all(token)
            ]
            references += [
                ("peers", location, tokens[index + 1 :][:1])
                for location, tokens in section.all("stick-table")
                for index, token in enumerate(tokens)
                if token == "peers"
            ]
            # HAProxy creates the resolvers section named "default" itself.
            references += [
                ("resolvers", location, tokens[tokens.index("resolvers") + 1 :][:1])
                for location, tokens in (
                    *section.all("default-server"),
                    *section.all("server"),
                    *section.all("server-template"),
                )
                if "resolvers" in tokens and "default" not in tokens
            ]
            for kind, location, name in references:
                if name and "%" not in name[0] and name[0] not in known[kind]:
                    yield diagnostic_at(
                        location,
                        message=(
                            f"{kind} {name[0]} is not defined (defined: {', '.join(sorted(known[kind])) or 'none'}): "
                            "HAProxy does not start"
                        ),
                    )
            acls = {
                tokens[1]
                for other in file
                if other in (section, file[0]) or other.kind == "defaults"
                for _, tokens in other.all("acl")
                if len(tokens) > 1
            }
            for location, tokens in (
                (section.source.at(number), tokens) for number, tokens in section.lines if section.kind != "global"
            ):
                used = _acls_used(tokens)
                # HAProxy's predefined ACLs are in upper case.
                if undefined := [name for name in used if name not in acls and not name.isupper()]:
                    yield diagnostic_at(
                        location,
                        message=f"{section.name}: acl {' '.join(undefined)} is not defined: HAProxy does not start",
                    )
            default_options = {token for _, options in file[0].all("ssl-default-bind-options") for token in options}
            for location, tokens in section.all("bind"):
                if "ssl" in tokens and not _CERTIFICATE_OPTIONS & {*tokens, *default_options}:
                    yield diagnostic_at(
                        location, message=f"{section.name}: ssl without a certificate (crt): HAProxy does not start"
                    )
            seen: dict[str, str] = {}
            for location, tokens in section.all("server"):
                if len(tokens) > 1 and (first := seen.setdefault(tokens[1], location)) != location:
                    yield diagnostic_at(
                        location,
                        first,
                        message=f"{section.name}: two servers are named {tokens[1]}: HAProxy does not start",
                    )


def _acls_used(tokens: tuple[str, ...]) -> list[str]:
    """Return the ACL names in a line's ``if`` or ``unless`` condition."""
    index = next((index for index, token in enumerate(tokens) if token in ("if", "unless")), None)
    if index is None or tokens[0] not in (
        "use_backend",
        "http-request",
        "http-response",
        "tcp-request",
        "redirect",
        "use-server",
    ):
        return []
    text = re.sub(r"\{.*?\s\}", " ", " ".join(tokens[index + 1 :]))  # Remove anonymous ACLs: { ... }.
    return [name.lstrip("!") for name in text.split() if name not in ("or", "||", "!", "and") and '"' not in text]


@rule("haproxy-harmful-setting", "HAProxy, Configuration Manual: mode, bind, timeout, http-check expect", SHOWN_BY_KILL)
def check_modes_and_timeouts(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """HAProxy has mismatched modes, a duplicate bind, a timeout without its unit, or an inverted check."""
    for file in sections(config):
        backends = {section.name: section for section in file if section.kind in ("backend", "listen")}
        binds: dict[str, str] = {}
        for section in file:
            for location, tokens in (*section.all("default_backend"), *section.all("use_backend")):
                other = backends.get(tokens[1])
                # HAProxy upgrades the connection of a TCP frontend for an HTTP backend.
                if other is not None and section.mode != other.mode and (section.mode, other.mode) != ("tcp", "http"):
                    yield diagnostic_at(
                        *(mode_location for mode_location, _ in other.all("mode")),
                        location,
                        message=(
                            f"{section.name} has mode {section.mode}, but {other.name} has mode {other.mode}: "
                            "HAProxy does not start"
                        ),
                    )
            for location, tokens in section.all("bind"):
                if binds.setdefault(tokens[1], location) != location:
                    yield diagnostic_at(
                        location,
                        binds[tokens[1]],
                        message=f"{tokens[1]} is bound twice: each listener gets some of the clients",
                    )
            for location, tokens in section.all("timeout"):
                # A connect timeout of a few milliseconds may be intended if the unit is explicit.
                match = re.fullmatch(
                    r"(\d{1,9})" if tokens[1] == "connect" else r"(\d{1,9})(ms)?", "".join(tokens[2:3])
                )
                if tokens[1] in ("client", "server", "connect") and match and 0 < int(match[1]) < _MIN_TIMEOUT_MS:
                    yield diagnostic_at(
                        location,
                        message=(
                            f"{' '.join(tokens)} means {match[1]} ms, which is too short for any reply: add the unit s"
                        ),
                    )
            for location, tokens in section.all("http-check", "expect"):
                if re.search(r"(?<!! )\br?status \^?5", " ".join(tokens)):  # It expects a 5xx status.
                    yield diagnostic_at(
                        location,
                        message=(
                            f"{' '.join(tokens)}: a healthy server is marked down, and a failing one gets the clients"
                        ),
                    )


@rule(
    "haproxy-unknown-peer",
    "HAProxy, Configuration Manual: peers; -L: a peer is named after its host",
    SHOWN_BY_POWER_LOSS,
)
def check_peer_names(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A node is missing from HAProxy's peers section, which names an unknown host instead."""
    members = {short_name(name) for name in config.members}
    for section in (section for section in _all_sections(config) if section.kind == "peers"):
        peers_by_name = {
            short_name(tokens[1]): location
            for token in ("peer", "server")
            for location, tokens in section.all(token)
            if len(tokens) > 1
        }
        unknown, missing = peers_by_name.keys() - members, members - peers_by_name.keys()
        if len(unknown) == len(missing) == 1 and len(peers_by_name) > 1 and "localpeer" not in section.source.text:
            name = unknown.pop()
            yield diagnostic_at(
                peers_by_name[name],
                message=(
                    f"peer {name} is not a node, and {missing.pop()} is not a peer: that node does not find itself "
                    "and shares no stick table, so clients lose their servers after a failover"
                ),
            )


@rule("haproxy-bind-conflict", "HAProxy, Configuration Manual: bind, server", SHOWN_BY_POWER_LOSS, severity="warning")
def check_proxy_loop(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """HAProxy forwards to itself, competes with a local server for a port, or listens only on loopback."""
    floating, fixed = floating_addresses(config), node_addresses(config)
    members = {short_name(name) for name in config.members}
    for file in sections(config):
        binds = {
            (section.name, address): location
            for section in file
            for location, tokens in section.all("bind")
            for address in tokens[1].split(",")
        }
        ports = {address.rpartition(":")[2] for _, address in binds}
        wildcard_binds = {
            match[1]: location
            for (_, address), location in binds.items()
            if (match := re.fullmatch(r"(?:\*|0\.0\.0\.0|::|\[::\])?:(\d+)", address))
        }
        conflicts: dict[str, dict[str, str]] = {}
        for section in file:
            for location, tokens in section.all("server"):
                address, _, port = "".join(tokens[2:3]).rpartition(":")
                # A service on the same node cannot use the port too.
                is_node = address in fixed or short_name(tokens[1]) in members
                if is_node and address not in floating and port in wildcard_binds:
                    conflicts.setdefault(port, {})[tokens[1]] = location
                elif address in floating and port in ports:
                    yield diagnostic_at(
                        location,
                        message=(
                            f"{tokens[1]} is {address}:{port}, where HAProxy itself listens: it forwards to itself "
                            "until it runs out of connections"
                        ),
                    )
        for port, locations in conflicts.items():
            yield diagnostic_at(
                wildcard_binds[port],
                *locations.values(),
                message=(
                    f"HAProxy binds port {port} on all addresses, but the backend service uses that port on the same "
                    f"nodes ({' and '.join(locations)}): one of the two does not start"
                ),
            )
        client_binds = [
            (location, address)
            for (name, address), location in binds.items()
            if not re.search("stat|admin|metric", name)
        ]
        loopback_binds = {
            location: address for location, address in client_binds if re.match(r"127\.|localhost:|\[?::1\]?:", address)
        }
        is_loopback_only = loopback_binds and all(location in loopback_binds for location, _ in client_binds)
        has_local_client = any(
            address in input_file.source.text
            for address in loopback_binds.values()
            for input_file in config.service_files
            if input_file.source is not file[0].source
        )
        if floating and is_loopback_only and not has_local_client:
            yield diagnostic_at(
                *loopback_binds,
                message=(
                    f"HAProxy listens only on {' '.join(loopback_binds.values())}: it is unreachable at "
                    f"{', '.join(sorted(floating))}"
                ),
            )


@rule("haproxy-protocol-mismatch", "HAProxy, Configuration Manual: mode, server, ssl", SHOWN_BY_POWER_LOSS)
def check_server_protocol(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """HAProxy speaks HTTP to a non-HTTP server, or plain text to a TLS port."""
    for section in _all_sections(config):
        default_options = {token for _, tokens in section.all_or_defaults("default-server") for token in tokens}
        for location, tokens in section.all("server") if section.mode == "http" else ():
            port = "".join(tokens[2:3]).rpartition(":")[2]
            if port in NON_HTTP_PORTS:
                yield diagnostic_at(
                    location,
                    *(mode_location for mode_location, _ in section.all_or_defaults("mode")),
                    message=(
                        f"{section.name}: mode is http, but port {port} is {NON_HTTP_PORTS[port]}: no client gets "
                        "through"
                    ),
                )
            elif port == "443" and not {"ssl", "send-proxy"} & {*tokens, *default_options}:
                yield diagnostic_at(
                    location,
                    message=(
                        f"{section.name}: {tokens[1]} is contacted on port 443 without ssl: it rejects the requests"
                    ),
                )


@rule("haproxy-disabled-servers", "HAProxy, Configuration Manual: server, disabled", SHOWN_BY_REAL_SERVER_LOSS)
def check_disabled_servers(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Disabled servers leave a backend without redundancy."""
    for section in _all_sections(config):
        servers = section.all("server")
        inactive = [
            (location, tokens)
            for location, tokens in servers
            if "disabled" in tokens or ("weight" in tokens[:-1] and tokens[tokens.index("weight") + 1] == "0")
        ]
        if inactive and len(servers) - len(inactive) < 2:
            names = ", ".join(tokens[1] for _, tokens in inactive)
            yield diagnostic_at(
                *(location for location, _ in inactive),
                message=(
                    f"{section.name}: {names} disabled or with weight 0: {len(servers) - len(inactive)} of "
                    f"{len(servers)} servers left, so no server can take over"
                ),
            )


@rule("haproxy-slow-check", "HAProxy, Configuration Manual: server, inter, fall", SHOWN_BY_REAL_SERVER_LOSS)
def check_detection_time(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """HAProxy takes longer to detect a dead server than the failover budget allows."""
    for section in _all_sections(config):
        for location, tokens in (*section.all("default-server"), *section.all("server")):
            options = {token: tokens[tokens.index(token) + 1] for token in ("inter", "fall") if token in tokens[:-1]}
            fall = options.get("fall", "")
            detection_s = _seconds(options.get("inter", "")) * (int(fall) if fall.isdecimal() else _DEFAULT_FALL)
            if detection_s > max(budget, _ACCEPTED_DETECTION_S):
                yield diagnostic_at(
                    location,
                    message=(
                        f"inter {options['inter']}: a dead server is detected after {detection_s:g} s, but "
                        f"{budget_text(config, budget)}"
                    ),
                )


def _seconds(text: str) -> float:
    """Convert an HAProxy time, whose default unit is milliseconds, to seconds."""
    if not text:
        return 0.0
    return parse_seconds(f"{text}ms" if text.isdecimal() else text) or 0.0


@rule(
    "haproxy-multiple-writers",
    "MariaDB, Galera Cluster, known limitations: conflicting writes are rolled back",
    SHOWN_BY_REAL_SERVER_LOSS,
)
def check_single_writer(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """HAProxy sends writes to several database nodes at once."""
    is_galera = any(re.search(r"wsrep|galera", file.source.text, re.IGNORECASE) for file in config.files)
    for section in _all_sections(config):
        active = [
            (location, tokens)
            for location, tokens in section.all("server")
            if not {"backup", "disabled"} & set(tokens) and re.search(r":(3306|5432)$", "".join(tokens[2:3]))
        ]
        is_writer = re.search(r"writ|master|primary|(^|[-_])rw($|[-_])", section.name, re.IGNORECASE)
        is_reader = re.search(r"read|slave|replica|secondar|(^|[-_])ro($|[-_])", section.name, re.IGNORECASE)
        # The HTTP checks of Patroni and similar tools pass only on the primary. Galera's passes on every synced node.
        check_selects_primary = (not is_galera and bool(section.all_or_defaults("option", "httpchk"))) or any(
            re.search(r"/(master|primary|leader|read-write|writ)", " ".join(tokens))
            for token in ("option", "http-check")
            for _, tokens in section.all(token)
        )
        is_sticky = any(tokens[:1] == ("stick",) for _, tokens in section.all("stick")) or any(
            tokens[1:2] == ("first",) for _, tokens in section.all("balance")
        )
        receives_writes = is_writer or (is_galera and not is_reader)
        uses_one_server = len(active) <= 1 or check_selects_primary or is_sticky
        if receives_writes and not uses_one_server:
            yield diagnostic_at(
                *(location for location, _ in active[1:]),
                active[0][0],
                message=(
                    f"{section.name}: {' and '.join(tokens[1] for _, tokens in active)} all receive writes: of two "
                    "conflicting writes one is rolled back; mark all but one server as backup"
                ),
            )


@rule(
    "haproxy-clustercheck-tcp-only",
    "HAProxy, Configuration Manual: option httpchk; clustercheck",
    SHOWN_BY_REAL_SERVER_LOSS,
)
def check_clustercheck_port(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """HAProxy checks Galera's clustercheck port by TCP only, and so ignores its HTTP 503 reply."""
    for section in _all_sections(config):
        checked = [
            (location, tokens)
            for location, tokens in (*section.all("default-server"), *section.all("server"))
            if "9200" in tokens and tokens[tokens.index("9200") - 1] == "port"
        ]
        if checked and not section.all_or_defaults("option", "httpchk") and not section.all("http-check"):
            yield diagnostic_at(
                checked[0][0],
                message=(
                    f"{section.name}: port 9200 is checked without option httpchk: the port is also open on a node "
                    "that is not synced, so clients are sent there"
                ),
            )
