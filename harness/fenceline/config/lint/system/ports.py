"""Rules for the ports on which applications listen."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import combinations

from fenceline.config.formats.source import Location
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_POWER_LOSS,
    Diagnostic,
    cib_rule,
    diagnostic_at,
)
from fenceline.config.lint.pacemaker.resources.data_directories import may_share_node
from fenceline.config.source.source_config import CibConfig

_ADDRESS = r"(?:([\w.*-]*|\[\S*\]):)?"
#: Patterns for (agent, file name, required content of the file, listen line). The last captures the address and the
#: port; ``()`` captures an empty address where the line has none.
_LISTENERS = (
    (r"nginx", r".*", r"(?m)^\s*server\s*\{", rf"\s*listen\s+{_ADDRESS}(\d+)\b(?!.*\b(?:udp|quic)\b)"),
    (r"apache2?|httpd", r".*", r"", rf"\s*Listen\s+{_ADDRESS}(\d+)\b"),
    (r"haproxy", r"haproxy.*", r"", rf"\s*bind\s+{_ADDRESS}(\d+)\b"),
    (r"tomcat[\d.]*", r"server\.xml", r"", r"\s*<(?:Connector|Server)\b()[^>]*\bport=\"(\d+)\""),
    (r"pgsql|postgresql.*", r"postgresql.*\.conf", r"", r"()port\s*=\s*(\d+)"),
    (r"mysqld?|mariadb", r".*\.cnf", r"(?m)^\[(?:mysqld|mariadb|server)\]", r"()port\s*=\s*(\d+)"),
    (r"redis(-server)?", r"redis.*\.conf", r"", r"()port\s+(\d+)"),
    (r"squid", r"squid.*\.conf", r"", rf"\s*http_port\s+{_ADDRESS}(\d+)\b"),
    (r"vsftpd", r"vsftpd.*\.conf", r"", r"()listen_port\s*=\s*(\d+)"),
)
_WILDCARD_ADDRESSES = ("", "*", "0.0.0.0", None)


@cib_rule("port-conflict", "bind(2): EADDRINUSE", SHOWN_BY_POWER_LOSS)
def check_port_conflicts(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Two services that can share a node listen on the same port, or one service uses a port twice."""
    sockets = []
    for agent, file_name, required_content, listen_line in _LISTENERS:
        resources = [
            resource for resource in config.cib.resources if re.fullmatch(agent, resource.type.removesuffix(".service"))
        ]
        if len(resources) != 1:
            continue
        for file in config.service_files:
            # The port in a client section is not one to listen on. Blank the section, but keep the line numbers.
            text = re.sub(
                r"(?ms)^\[(?:client|mysql)\b.*?(?=^\[|\Z)", lambda match: "\n" * match[0].count("\n"), file.source.text
            )
            if re.fullmatch(file_name, file.basename) and re.search(required_content, text):
                sockets += [
                    (resources[0], match[1], match[2], file.source.at(number))
                    for number, line in enumerate(text.splitlines(), 1)
                    if (match := re.match(listen_line, line)) and match[2] != "0"
                ]
    for first_socket, second_socket in combinations(sockets, 2):
        first, first_address, first_port, first_location = first_socket
        second, second_address, second_port, second_location = second_socket
        addresses_overlap = (
            first_address == second_address
            or first_address in _WILDCARD_ADDRESSES
            or second_address in _WILDCARD_ADDRESSES
        )
        if first_port != second_port or not addresses_overlap:
            continue
        if first is second:
            # The virtual hosts of a web server share a port, and each node has its own copy of a file.
            is_same_file = Location.of(first_location).file == Location.of(second_location).file
            is_conflict = first.type.startswith("tomcat") and is_same_file
        else:
            is_conflict = may_share_node(config.cib, first, second)
        if is_conflict:
            yield diagnostic_at(
                second_location,
                first_location,
                message=(
                    f"{second.id} and {first.id} both listen on port {first_port}: when they share a node, the "
                    "second one does not start"
                )
                if first is not second
                else f"{first.id} listens on port {first_port} twice: it does not start completely",
            )
