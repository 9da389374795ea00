"""A virtual_server of keepalived.conf as a part of a service."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, get_args

from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.names import identifier
from fenceline.config.formats.source import Source
from fenceline.model.service import VirtualServer
from fenceline.model.units import format_duration

_ALGORITHMS = get_args(VirtualServer.model_fields["algorithm"].annotation)
_CHECKS = {"HTTP_GET": "http", "SSL_GET": "http", "TCP_CHECK": "tcp"}
_OTHER_CHECKS = ("MISC_CHECK", "SMTP_CHECK", "DNS_CHECK", "UDP_CHECK", "PING_CHECK", "BFD_CHECK", "FILE_CHECK")
_READ = frozenset({"delay_loop", "lb_algo", "lvs_sched", "lb_kind", "lvs_method", "protocol", "real_server",
                   "connect_timeout", "retry"})
_READ_OF_SERVER = frozenset({*_CHECKS, *_OTHER_CHECKS, "weight", "connect_timeout", "retry"})


def virtual_servers(root: Directive) -> Iterator[Directive]:
    """Each with its address and its port: those of a group once for each of its addresses."""
    groups = {one.value: one for one in root.all("virtual_server_group")}
    for one in root.all("virtual_server"):
        if one.words[1:2] == ("group",) and (group := groups.get(" ".join(one.words[2:]))) is not None:
            for address in group.body or ():
                if address.name != "fwmark" and len(address.words) > 1:
                    yield Directive(("virtual_server", *address.words[:2]), one.line, one.body)
        elif len(one.words) > 1:
            yield one if len(one.words) > 2 else Directive((*one.words, "0"), one.line, one.body)


def balanced_by(draft: Draft, source: Source, servers: list[Directive]) -> dict[str, Any] | None:
    """The first of the virtual servers on one address that can be had; an address has one here."""
    answers: dict[str, Any] | None = None
    for one in servers:
        if answers:
            protocol = one.last("protocol")
            draft.note(source.at(one.line), f"{' '.join(one.words)}{f' ({protocol.value})' if protocol else ''}: left "
                                            f"out: an address has one virtual server here, that on {answers['port']}")
        else:
            answers = import_virtual_server(draft, source, one)
    return answers


def import_virtual_server(draft: Draft, source: Source, block: Directive) -> dict[str, Any] | None:
    """The part; None, with a note, where it can't be had.

    Raises:
        FencelineError: an argument is none.
    """
    place = source.at(block.line)
    protocol = block.last("protocol")
    servers = [one for one in block.all("real_server") if one.body is not None and len(one.words) > 1]
    if protocol and protocol.value.upper() != "TCP":
        draft.note(source.at(protocol.line), f"virtual_server with {protocol.value}: left out, there is TCP only")
        return None
    if not servers:
        draft.note(place, "a virtual_server without a real_server: left out")
        return None
    port = draft.parse_number(block.words[2], place)
    if not port:
        draft.note(place, "a virtual_server for every port: left out, there are those of one port only")
        return None
    part: dict[str, Any] = {"kind": "virtual-server", "port": port, "real_servers": [],
                            "algorithm": "wlc", "forwarding": "nat"}  # keepalived's own defaults
    for one in servers:
        name = draft.helper_node(identifier(f"rs-{one.words[1]}", "rs"), "real-server")
        if name not in part["real_servers"]:
            part["real_servers"].append(name)
        if len(one.words) > 2 and one.words[2] != block.words[2]:
            draft.note(source.at(one.line), f"port {one.words[2]}: it is the virtual server's here, {port}")
        weight = one.last("weight")
        if weight and weight.value != "1":
            draft.note(source.at(weight.line), f"weight {weight.value}: all real servers have the same")
        draft.note_unknown(source, one, _READ_OF_SERVER)
    algorithm = block.last("lb_algo", "lvs_sched")
    if algorithm and algorithm.value in _ALGORITHMS:
        part["algorithm"] = algorithm.value
    elif algorithm:
        draft.note(source.at(algorithm.line), f"{algorithm.name} {algorithm.value}: wlc in its place")
    kind = block.last("lb_kind", "lvs_method")
    if kind and kind.value.upper() in ("NAT", "TUN", "DR"):
        part["forwarding"] = kind.value.lower()
    elif kind:
        draft.note(source.at(kind.line), f"{kind.name} {kind.value}: nat in its place")
    loop = block.last("delay_loop")
    part["interval"] = _at_least_a_second(draft, source, loop) if loop else "60s"  # its default
    part.update(_check(draft, source, servers[0], block))
    for one in servers[1:]:
        if _checks(one) != _checks(servers[0]):
            draft.note(source.at(one.line), f"{' '.join(one.words)}: checked as {servers[0].words[1]} is, not as it "
                                              "says")
    draft.note_unknown(source, block, _READ)
    return part


def _checks(server: Directive) -> list[tuple[str, ...]]:
    """What says how a real server is checked."""
    return [one.flat() for one in server.all(*_CHECKS, *_OTHER_CHECKS)]


def _check(draft: Draft, source: Source, server: Directive, block: Directive) -> dict[str, Any]:
    """How real servers are checked: as the first one is; what its check does not say, it or the virtual server
    ``block`` may."""
    found = next(server.all(*_CHECKS), None)
    other = next(server.all(*_OTHER_CHECKS), None)
    if found is None:
        what = other.name if other else "no check"
        draft.note(source.at((other or server).line), f"{what}: a TCP check in its place")
        return {"check": "tcp"}
    for one in server.all(*_CHECKS, *_OTHER_CHECKS):
        if one is not found:
            draft.note(source.at(one.line), f"{one.name}: not expressed: one check is here, {found.name}")
    if found.name == "SSL_GET":
        draft.note(source.at(found.line), "SSL_GET: the real servers speak HTTP; HTTP_GET in its place")
    part: dict[str, Any] = {"check": _CHECKS[found.name]}
    timeout, retry = (next((told for one in (found, server, block) if (told := one.last(*words))), None)
                      for words in (("connect_timeout",), ("retry", "nb_get_retry")))
    part["timeout"] = _at_least_a_second(draft, source, timeout) if timeout else "5s"  # its default
    if retry:
        part["retries"] = max(draft.parse_number(retry.value, source.at(retry.line)), 0)
    for one in found.body or ():
        if one.name == "url":
            for line in one.body or ():
                if line.name == "path" and line.value != "/":
                    draft.note(source.at(line.line), f"path {line.value}: the page / is asked for")
                elif line.words not in (("path", "/"), ("status_code", "200")):
                    draft.note(source.at(line.line), f"{' '.join(line.words)}: the status 200 is looked for")
        elif one.name not in ("connect_timeout", "retry", "nb_get_retry"):
            draft.note(source.at(one.line), f"{' '.join(one.words)}: not expressed")
    return part


def _at_least_a_second(draft: Draft, source: Source, one: Directive) -> str:
    seconds = draft.parse_seconds(one.value, source.at(one.line))
    if seconds < 1:
        draft.note(source.at(one.line), f"{one.name} {one.value}: 1s in its place")
    return format_duration(max(seconds, 1.0))
