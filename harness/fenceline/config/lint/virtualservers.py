"""keepalived's virtual servers: pools that are never up, servers that get nobody, what real servers need for DR."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_REAL_SERVER_LOSS, SHOWN_BY_POWER_LOSS, SHOWN_BY_NOTHING, Diagnostic, diagnostic_at, rule
from fenceline.config.source.source_config import BlockFile, SourceConfig
from fenceline.config.formats.blocks import Directive

#: Words of a virtual server that are the same on both directors, and how else they may be called.
_ALIKE = {"sorry_server": (), "persistence_timeout": (), "lb_algo": ("lvs_sched",), "quorum": ()}


def _virtual(config: SourceConfig) -> Iterator[tuple[BlockFile, Directive]]:
    return ((one, server) for one in config.keepalived for server in one.root.all("virtual_server"))


def _weight(real: Directive) -> int:
    told = real.last("weight")
    return int(told.value) if told is not None and told.value.isdigit() else 1


@rule("pool-never-up", "keepalived.conf(5), virtual_server: quorum is of the servers' weights", SHOWN_BY_REAL_SERVER_LOSS)
def never_up(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A pool that wants more than all its servers together, or that has nobody when they are lost."""
    for one, server in _virtual(config):
        reals = list(server.all("real_server"))
        wanted, there = server.last("quorum"), sum(map(_weight, reals))
        if wanted is not None and wanted.value.isdigit() and int(wanted.value) > there:
            yield diagnostic_at(one.at(wanted), message=f"{' '.join(server.words)}: quorum {wanted.value}, and all servers together "
                                          f"have a weight of {there}: it is never up")
        sorry = server.last("sorry_server")
        if sorry is not None and any(real.words[1:] == sorry.words[1:] for real in reals):
            yield diagnostic_at(one.at(sorry), message=f"{' '.join(server.words)}: the sorry_server {sorry.value} is one of the real "
                                         "servers: it is dead when it is needed")


@rule("asked-by-tcp", "keepalived.conf(5), virtual_server: protocol", SHOWN_BY_POWER_LOSS)
def by_tcp(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Pages and mail by UDP. HTTP/3 is, beside the same port by TCP."""
    others = {server.words for _, server in _virtual(config) if not (told := server.last("protocol"))
              or told.value.upper() == "TCP"}
    for one, server in _virtual(config):
        told = server.last("protocol")
        checks = {inner.name for inner in server.inside("real_server")}
        if told and told.value.upper() == "UDP" and server.words not in others and checks & {
                "HTTP_GET", "SSL_GET", "SMTP_CHECK"}:
            yield diagnostic_at(one.at(told), message=f"{' '.join(server.words)}: protocol UDP, and its servers are asked by TCP: "
                                        "no client gets an answer")


@rule("server-left-out", "keepalived.conf(5), real_server: weight", SHOWN_BY_REAL_SERVER_LOSS)
def left_out(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A server that was taken out of the pool, and left so."""
    for one, server in _virtual(config):
        reals = list(server.all("real_server"))
        for real in reals:
            if _weight(real) == 0 and any(map(_weight, reals)):
                yield diagnostic_at(one.at(real.last("weight")), message=f"{' '.join(real.words)} has weight 0: no client is sent to "
                                                           "it: there is a server less than it seems")


@rule("checked-elsewhere", "keepalived.conf(5), real_server: connect_port", SHOWN_BY_REAL_SERVER_LOSS)
def elsewhere(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Of several servers one that is asked on another port than all others."""
    for one, server in _virtual(config):
        asked = {id(real): (port.value if (port := next((told for check in real.body or () if (
            told := check.last("connect_port"))), None)) else "", port) for real in server.all("real_server")
            if real.body is not None}
        counts = Counter(value for value, _ in asked.values())
        if len(asked) > 2 and len(counts) == 2 and min(counts.values()) == 1:
            for value, place in asked.values():
                if place is not None and counts[value] == 1:
                    yield diagnostic_at(one.at(place), message=f"connect_port {value}, and the other servers of "
                                                 f"{' '.join(server.words)} are asked elsewhere: it is out of the "
                                                 "pool, or in it when it is dead")


@rule("checks-another", "keepalived.conf(5), MISC_CHECK: misc_path; connect_ip", SHOWN_BY_REAL_SERVER_LOSS)
def another(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A real server that is in the pool as long as another one lives."""
    for one, server in _virtual(config):
        reals = {real.words[1] for real in server.all("real_server") if len(real.words) > 1}
        for real in server.all("real_server"):
            for told in (told for check in real.body or () if check.body
                         for told in check.all("misc_path", "connect_ip")):
                asked = set(re.findall(r"(?<![\d.])\d+(?:\.\d+){3}(?![\d.])", " ".join(told.words)))
                if asked & reals and real.words[1] not in asked:
                    yield diagnostic_at(one.at(told), message=f"{' '.join(real.words)}: its check asks {' '.join(asked & reals)}: it "
                                                "gets clients when it is dead, and none when the other one is")


@rule("group-of-servers-unknown", "keepalived.conf(5), virtual_server_group", SHOWN_BY_POWER_LOSS)
def group_unknown(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A virtual server of a group that there is not."""
    known = {group.value for one in config.keepalived for group in one.root.all("virtual_server_group")}
    for one, server in _virtual(config):
        if server.words[1:2] == ("group",) and len(server.words) > 2 and server.words[2] not in known:
            yield diagnostic_at(one.at(server), message=f"there is no virtual_server_group {server.words[2]} (but "
                                          f"{', '.join(sorted(known)) or 'none'}): nobody answers for its addresses")


def _named(server: Directive) -> tuple[tuple[str, ...], str]:
    """What tells a virtual server from others: its address and port, or its mark, and its protocol."""
    protocol = server.last("protocol")
    return server.words[1:], protocol.value.upper() if protocol else "TCP"


def _pools(file: BlockFile) -> dict[tuple[tuple[str, ...], str], tuple[str, frozenset[str]]]:
    """{a virtual server and its protocol: where it stands, its real servers}."""
    return {_named(one): (file.at(one), frozenset(" ".join(real.words[1:]) for real in one.all("real_server")))
            for one in file.root.all("virtual_server")}


@rule("virtual-servers-differ", "keepalived.conf(5): the same virtual_server on all directors", SHOWN_BY_NOTHING)
def differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Directors that send clients elsewhere after a failover."""
    first, *others = [one for one in config.keepalived if any(True for _ in one.root.all("vrrp_instance"))] or (None,)
    for other in others:
        mine, theirs = _pools(first), _pools(other)
        changed = [key for key in dict.fromkeys((*mine, *theirs))
                   if mine.get(key, ("", None))[1] != theirs.get(key, ("", None))[1]]
        if changed:
            yield diagnostic_at(*(found[key][0] for key in changed for found in (theirs, mine) if key in found),
                     message=f"virtual_server {', '.join(' '.join(words) for words, _ in changed)}: not the same real "
                          "servers on both directors: after a failover clients are sent elsewhere, or nowhere")
    seen: dict[tuple[tuple[str, ...], str], tuple[BlockFile, Directive]] = {}
    for one, server in _virtual(config):
        first, its = seen.setdefault(_named(server), (one, server))
        for word, others in _ALIKE.items() if first is not one else ():
            here, there = server.last(word, *others), its.last(word, *others)
            if (here.words[1:] if here else ()) != (there.words[1:] if there else ()):
                yield diagnostic_at(one.at(here or server), first.at(there or its),
                         message=f"{' '.join(server.words)}: {word} {here.value if here else 'missing'} here, "
                              f"{there.value if there else 'missing'} there: after a failover it is another service")


@rule("real-server-answers-arp", "LVS-HOWTO, LVS-DR: arp_ignore, arp_announce; ip_forward of a director", SHOWN_BY_POWER_LOSS)
def arp(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Real servers that take the address from the director, or a director that passes nothing on."""
    kinds = {told.value.upper() for _, server in _virtual(config) if (told := server.last("lb_kind", "lvs_method"))}
    wanted = {"arp_ignore": kinds & {"DR", "TUN"}, "arp_announce": kinds & {"DR", "TUN"}, "ip_forward": kinds & {"NAT"}}
    for one in config.service_files if kinds else ():
        lines = [(number, match) for number, line in enumerate(one.source.text.splitlines(), 1) if (match := re.match(
            r"\s*net\.ipv4\.(?:conf\.([\w-]+)\.)?(arp_ignore|arp_announce|ip_forward)\s*=\s*(\d)", line))]
        for number, match in lines:
            # the larger of all and the interface's own holds
            if match[3] == "0" and wanted[match[2]] and not any(
                    other[2] == match[2] and other[3] != "0" for _, other in lines):
                why = "the director passes nothing on to its real servers" if match[2] == "ip_forward" else \
                    "a real server answers for the address itself, and clients get to it past the director"
                yield diagnostic_at(one.source.at(number), message=f"{match[2]} is 0 with "
                                                    f"{' '.join(sorted(wanted[match[2]]))}: {why}")


@rule("sync-daemon-unknown", "keepalived.conf(5), lvs_sync_daemon: interface, vrrp_instance", SHOWN_BY_POWER_LOSS)
def sync_daemon(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Connections that are copied for an instance which there is not."""
    for one in config.keepalived:
        known = [block.value for block in one.root.all("vrrp_instance")]
        for told in (told for block in one.root.all("global_defs") for told in block.all("lvs_sync_daemon")):
            if len(told.words) > 2 and known and told.words[2] not in known:
                yield diagnostic_at(one.at(told), message=f"lvs_sync_daemon: there is no vrrp_instance {told.words[2]} (but "
                                            f"{', '.join(known)}): the other director knows no connection, and all "
                                            "break in a failover")


@rule("server-not-checked", "keepalived.conf(5), real_server: its checkers", SHOWN_BY_REAL_SERVER_LOSS)
def not_checked(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A real server that stays in the pool when it is dead, or is asked on a port that it has not."""
    for one, server in _virtual(config):
        kind = server.last("lb_kind", "lvs_method")
        for real in server.all("real_server"):
            if real.body is not None and not any(inner.name.endswith(("_CHECK", "_GET")) for inner in real.body):
                yield diagnostic_at(one.at(real), message=f"{' '.join(real.words)} has no check: clients are sent to it when it "
                                            "is dead, too")
            if (kind is not None and kind.value.upper() in ("DR", "TUN") and len(real.words) > 2
                    and len(server.words) > 2 and server.words[1] not in ("group", "fwmark")
                    and real.words[2] not in ("0", server.words[2])):
                yield diagnostic_at(one.at(real), message=f"{' '.join(real.words)}: {kind.value} can't change the port "
                                            f"{server.words[2]}: the server is asked on a port that it does not "
                                            "listen on")
