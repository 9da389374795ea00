"""Convert a ``virtual_server`` of keepalived.conf to a resource of a service.

In the notes for the user, "not expressed" means that the topology has no equivalent of a setting, and leaves it out.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, get_args

from fenceline.config.convert.draft import Draft
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.names import identifier
from fenceline.config.formats.source import Source
from fenceline.model.service import VirtualServer
from fenceline.model.units import format_duration

_ALGORITHMS = get_args(VirtualServer.model_fields["algorithm"].annotation)
_CHECKS = {"HTTP_GET": "http", "SSL_GET": "http", "TCP_CHECK": "tcp"}
_OTHER_CHECKS = ("MISC_CHECK", "SMTP_CHECK", "DNS_CHECK", "UDP_CHECK", "PING_CHECK", "BFD_CHECK", "FILE_CHECK")
_KNOWN_OPTIONS = frozenset(
    {
        "delay_loop",
        "lb_algo",
        "lvs_sched",
        "lb_kind",
        "lvs_method",
        "protocol",
        "real_server",
        "connect_timeout",
        "retry",
    }
)
_KNOWN_REAL_SERVER_OPTIONS = frozenset({*_CHECKS, *_OTHER_CHECKS, "weight", "connect_timeout", "retry"})


def virtual_servers(root: Directive) -> Iterator[Directive]:
    """Yield each virtual server with an address and a port. A group yields one for each of its addresses."""
    groups = {server.value: server for server in root.all("virtual_server_group")}
    for server in root.all("virtual_server"):
        if server.words[1:2] == ("group",) and (group := groups.get(" ".join(server.words[2:]))) is not None:
            for address in group.body or ():
                if address.name != "fwmark" and len(address.words) > 1:
                    yield Directive(("virtual_server", *address.words[:2]), server.line, server.body)
        elif len(server.words) > 1:
            yield server if len(server.words) > 2 else Directive((*server.words, "0"), server.line, server.body)


def import_first_virtual_server(draft: Draft, source: Source, servers: list[Directive]) -> dict[str, Any] | None:
    """Convert the first usable virtual server of one address. A topology has only one per address."""
    resource: dict[str, Any] | None = None
    for server in servers:
        if resource:
            protocol = server.last("protocol")
            draft.note(
                source.at(server.line),
                f"{' '.join(server.words)}{f' ({protocol.value})' if protocol else ''}: left out: a topology has one "
                f"virtual server per address, and keeps that on port {resource['port']}",
            )
        else:
            resource = import_virtual_server(draft, source, server)
    return resource


def import_virtual_server(draft: Draft, source: Source, block: Directive) -> dict[str, Any] | None:
    """Return the virtual server resource for ``block``, or None with a note.

    Raises:
        FencelineError: If a value is invalid.
    """
    location = source.at(block.line)
    protocol = block.last("protocol")
    servers = [server for server in block.all("real_server") if server.body is not None and len(server.words) > 1]
    if protocol and protocol.value.upper() != "TCP":
        draft.note(source.at(protocol.line), f"virtual_server with {protocol.value}: left out, only TCP is supported")
        return None
    if not servers:
        draft.note(location, "a virtual_server without a real_server: left out")
        return None
    port = draft.parse_number(block.words[2], location)
    if not port:
        draft.note(location, "a virtual_server for every port: left out, only single ports are supported")
        return None
    resource: dict[str, Any] = {
        "kind": "virtual-server",
        "port": port,
        "real_servers": [],
        "algorithm": "wlc",
        "forwarding": "nat",
    }  # keepalived's own defaults
    for server in servers:
        name = draft.helper_node(identifier(f"rs-{server.words[1]}", "rs"), "real-server")
        if name not in resource["real_servers"]:
            resource["real_servers"].append(name)
        if len(server.words) > 2 and server.words[2] != block.words[2]:
            draft.note(
                source.at(server.line), f"port {server.words[2]}: the topology uses the virtual server's port, {port}"
            )
        weight = server.last("weight")
        if weight and weight.value != "1":
            draft.note(
                source.at(weight.line), f"weight {weight.value}: all real servers have the same weight in the topology"
            )
        draft.note_unknown(source, server, _KNOWN_REAL_SERVER_OPTIONS)
    algorithm = block.last("lb_algo", "lvs_sched")
    if algorithm and algorithm.value in _ALGORITHMS:
        resource["algorithm"] = algorithm.value
    elif algorithm:
        draft.note(source.at(algorithm.line), f"{algorithm.name} {algorithm.value}: replaced by wlc")
    kind = block.last("lb_kind", "lvs_method")
    if kind and kind.value.upper() in ("NAT", "TUN", "DR"):
        resource["forwarding"] = kind.value.lower()
    elif kind:
        draft.note(source.at(kind.line), f"{kind.name} {kind.value}: replaced by nat")
    loop = block.last("delay_loop")
    resource["interval"] = _at_least_a_second(draft, source, loop) if loop else "60s"  # keepalived's default
    resource.update(_convert_check(draft, source, servers[0], block))
    for server in servers[1:]:
        if _checks(server) != _checks(servers[0]):
            draft.note(
                source.at(server.line),
                f"{' '.join(server.words)}: its health check is replaced by that of {servers[0].words[1]}",
            )
    draft.note_unknown(source, block, _KNOWN_OPTIONS)
    return resource


def _checks(server: Directive) -> list[tuple[str, ...]]:
    """Return the health check directives of a real server."""
    return [directive.flat() for directive in server.all(*_CHECKS, *_OTHER_CHECKS)]


def _convert_check(draft: Draft, source: Source, server: Directive, block: Directive) -> dict[str, Any]:
    """Convert the health check of ``server``, the first real server, which then applies to all.

    Options that the check lacks are inherited from the real server, and then from the virtual server ``block``.
    """
    check = next(server.all(*_CHECKS), None)
    other = next(server.all(*_OTHER_CHECKS), None)
    if check is None:
        check_name = other.name if other else "no check"
        draft.note(source.at((other or server).line), f"{check_name}: replaced by a TCP check")
        return {"check": "tcp"}
    for directive in server.all(*_CHECKS, *_OTHER_CHECKS):
        if directive is not check:
            draft.note(
                source.at(directive.line), f"{directive.name}: not expressed: only one check is kept, {check.name}"
            )
    if check.name == "SSL_GET":
        draft.note(source.at(check.line), "SSL_GET: the real servers speak HTTP; replaced by HTTP_GET")
    fields: dict[str, Any] = {"check": _CHECKS[check.name]}
    timeout, retry = (
        next((setting for directive in (check, server, block) if (setting := directive.last(*keys))), None)
        for keys in (("connect_timeout",), ("retry", "nb_get_retry"))
    )
    fields["timeout"] = _at_least_a_second(draft, source, timeout) if timeout else "5s"  # keepalived's default
    if retry:
        fields["retries"] = max(draft.parse_number(retry.value, source.at(retry.line)), 0)
    for directive in check.body or ():
        if directive.name == "url":
            for line in directive.body or ():
                if line.name == "path" and line.value != "/":
                    draft.note(source.at(line.line), f"path {line.value}: the check requests /")
                elif line.words not in (("path", "/"), ("status_code", "200")):
                    draft.note(source.at(line.line), f"{' '.join(line.words)}: the check expects the status 200")
        elif directive.name not in ("connect_timeout", "retry", "nb_get_retry"):
            draft.note(source.at(directive.line), f"{' '.join(directive.words)}: not expressed")
    return fields


def _at_least_a_second(draft: Draft, source: Source, directive: Directive) -> str:
    seconds = draft.parse_seconds(directive.value, source.at(directive.line))
    if seconds < 1:
        draft.note(source.at(directive.line), f"{directive.name} {directive.value}: replaced by 1s")
    return format_duration(max(seconds, 1.0))
