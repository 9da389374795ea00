"""A parser for haproxy.cfg, and rules for its listeners, servers and health checks."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.formats.source import Source
from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REAL_SERVER_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.source.failover_budget import budget_text
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig

#: A check that detects a failure within this time is accepted, however small the failover budget is.
_ACCEPTED_DETECTION_S = 60.0
_DEFAULT_FALL = 3  # The number of failed checks after which HAProxy marks a server as down.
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
        if len(servers) <= 1:
            continue
        for location, tokens in servers:
            if "check" not in tokens and "backup" not in tokens:
                yield diagnostic_at(
                    location,
                    message=(
                        f"server {' '.join(tokens[1:3])} has no check: HAProxy keeps sending clients to it when it "
                        "is down"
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


def binds(section: Section) -> list[tuple[str, int, bool]]:
    """Return (address or "", port, whether it expects TLS) for each IPv4 socket of ``section``."""
    return [socket for _, tokens in section.all("bind") for socket in _sockets(tokens)]


def _sockets(bind: tuple[str, ...]) -> list[tuple[str, int, bool]]:
    return [
        (match[1].strip("*:").removesuffix("0.0.0.0"), int(match[2]), "ssl" in bind)
        for word in bind[1].split(",")
        if (match := re.fullmatch(r"([\w.*-]*|::):(\d{1,5})(?:-\d+)?", word)) and 0 < int(match[2]) < 2**16
    ]


def forwards(section: Section) -> bool:
    """Return whether ``section`` passes requests on to servers."""
    return bool(section.all("server") or section.all("default_backend") or section.all("use_backend"))


def loopback_binds(file: Sequence[Section]) -> list[tuple[str, int]]:
    """Return (location, port) for the front ends that listen only on loopback, and that no server line leads to."""
    chained = {
        word.rpartition(":")[2]
        for section in file
        for _, tokens in section.all("server")
        for word in tokens[2:3]
        if _is_loopback(word)
    }
    return [
        (location, port)
        for section in file
        for sockets in [[word for _, tokens in section.all("bind") for word in tokens[1].split(",")]]
        if forwards(section) and all(map(_is_loopback, sockets))
        for location, tokens in section.all("bind")
        for _, port, _ in _sockets(tokens)
        if str(port) not in chained
    ]


def _is_loopback(socket: str) -> bool:
    return socket.startswith(("127.", "localhost:", "::1:", "[::1]:"))
