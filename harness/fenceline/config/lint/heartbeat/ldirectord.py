"""A parser and rules for the virtual and real servers in ldirectord.cf."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from difflib import get_close_matches

from fenceline.config.lint.addresses import floating_addresses
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REAL_SERVER_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans


@dataclass(frozen=True, slots=True)
class VirtualServer:
    """A ``virtual=`` section. Both settings fields have the shape ``{key: [(value, location)]}``."""

    address: str
    location: str
    global_settings: dict[str, list[tuple[str, str]]]
    settings: dict[str, list[tuple[str, str]]] = field(default_factory=dict)

    def last(self, key: str) -> tuple[str, str]:
        """Return the value and location that apply for ``key``. The value is empty if nothing sets it."""
        return (self.settings.get(key) or self.global_settings.get(key) or [("", self.location)])[-1]


def _files(config: SourceConfig) -> Iterator[InputFile]:
    return (
        file
        for file in config.service_files
        if re.search(r"^virtual\s*=", file.source.text, re.MULTILINE)
        and re.search(r"^\s+real\s*=", file.source.text, re.MULTILINE)
    )


def virtual_servers(config: SourceConfig) -> Iterator[VirtualServer]:
    """Yield the virtual servers of all ldirectord files."""
    for file in _files(config):
        global_settings: dict[str, list[tuple[str, str]]] = {}
        current: VirtualServer | None = None
        for number, line in enumerate(file.source.text.splitlines(), 1):
            # Indentation, key and value. An indented line belongs to the virtual server above it.
            match = re.match(r"(\s*)(\w+)\s*=\s*(.*?)\s*$", line.partition("#")[0])
            if match and re.match(r"virtual\s*=", line):
                if current is not None:
                    yield current
                current = VirtualServer(match[3], file.source.at(number), global_settings)
            elif match:
                settings = current.settings if current is not None and match[1] else global_settings
                settings.setdefault(match[2], []).append((match[3].strip('"'), file.source.at(number)))
        if current is not None:
            yield current


@rule("ldirectord-wrong-address-or-file", "ldirectord(8): virtual; haresources: ldirectord::FILE", SHOWN_BY_POWER_LOSS)
def check_virtual_address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A virtual server has an address that the cluster does not manage, or haresources misspells the file name."""
    floating = floating_addresses(config)
    for server in virtual_servers(config):
        address = re.sub(r":\w+$", "", server.address)
        if re.fullmatch(r"[\d.]+\.[\d.]+", address) and floating and address not in floating:
            yield diagnostic_at(
                server.location,
                message=(
                    f"virtual={server.address}: this is not one of the floating addresses "
                    f"({', '.join(sorted(floating))}): nothing answers there"
                ),
            )
    names = [input_file.basename for input_file in _files(config)]
    for file in config.haresources:
        for line, tokens in file.lines:
            for token in tokens:
                file_name = token.partition("ldirectord::")[2].rpartition("/")[2]
                if file_name and file_name not in names and get_close_matches(file_name, names, n=1, cutoff=0.8):
                    yield diagnostic_at(
                        file.at_word(line, token),
                        message=(
                            f"{token}: the file is named {' and '.join(sorted(set(names)))}: ldirectord does not start"
                        ),
                    )


@rule("ldirectord-servers", "ldirectord(8): real, checktype, quiescent", SHOWN_BY_REAL_SERVER_LOSS)
def check_real_servers(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """ldirectord's real servers are duplicated, use the wrong port or method, or are not checked properly."""
    for server in virtual_servers(config):
        seen: dict[str, str] = {}
        methods: dict[str, str] = {}
        for text, location in server.settings.get("real", ()):
            address, method, *_ = [*text.split(), ""]
            if (first := seen.setdefault(address, location)) != location:
                yield diagnostic_at(
                    location, first, message=f"real={address} is listed twice: there is one server fewer than it seems"
                )
            port, virtual_port = (endpoint.rpartition(":")[2] for endpoint in (address, server.address))
            both_have_ports = ":" in server.address and ":" in address
            if method in ("gate", "ipip") and both_have_ports and port != virtual_port:
                yield diagnostic_at(
                    location,
                    message=(
                        f"real={address}: {method} cannot change the port {virtual_port}: the server gets requests "
                        "on a port that it does not listen on"
                    ),
                )
            methods.setdefault(method, location)
        if len(methods) > 1:
            yield diagnostic_at(
                *reversed(methods.values()),
                message=(
                    f"virtual={server.address}: its servers mix {' and '.join(methods)}: they are set up for only "
                    "one forwarding method"
                ),
            )
        port = server.last("checkport")[0] or server.address.rpartition(":")[2]
        protocol, protocol_location = server.last("service")
        is_negotiated = server.last("checktype")[0] in ("", "negotiate")
        if is_negotiated and (protocol, port) in (("http", "443"), ("https", "80")):
            yield diagnostic_at(
                protocol_location,
                message=(
                    f"virtual={server.address}: service={protocol} is checked on port {port}, which uses another "
                    "protocol: all servers are marked down"
                ),
            )
        kind, location = server.last("checktype")
        if kind in ("off", "on"):
            yield diagnostic_at(
                location,
                message=f"virtual={server.address}: checktype={kind}: "
                + ("no server is ever used" if kind == "off" else "clients are also sent to a server that is down"),
            )
    quiescent = [
        (location, persistent)
        for server in virtual_servers(config)
        for value, location in [server.last("quiescent")]
        if booleans.LDIRECTORD.is_true(value) and (persistent := server.last("persistent"))[0]
    ]
    if quiescent:
        yield diagnostic_at(
            *(location for location, _ in quiescent),
            *(location for _, (_, location) in quiescent),
            message=(
                f"quiescent=yes with persistent={quiescent[0][1][0]}: clients stay assigned to a server after it has "
                "failed"
            ),
        )
