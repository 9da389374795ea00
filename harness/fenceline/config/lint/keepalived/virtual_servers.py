"""Rules for keepalived's LVS virtual servers, their real servers and their health checks.

A director is a node that runs keepalived.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_NOTHING,
    SHOWN_BY_POWER_LOSS,
    SHOWN_BY_REAL_SERVER_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.source.source_config import BlockFile, SourceConfig

#: {keyword that must be the same on all directors: its synonyms}
_SHARED_KEYWORDS = {"sorry_server": (), "persistence_timeout": (), "lb_algo": ("lvs_sched",), "quorum": ()}


def _virtual_servers(config: SourceConfig) -> Iterator[tuple[BlockFile, Directive]]:
    return ((file, server) for file in config.keepalived for server in file.root.all("virtual_server"))


def _weight(real: Directive) -> int:
    weight = real.last("weight")
    return int(weight.value) if weight is not None and weight.value.isdecimal() else 1


@rule(
    "lvs-quorum-or-sorry-server",
    "keepalived.conf(5), virtual_server: quorum is a sum of the servers' weights",
    SHOWN_BY_REAL_SERVER_LOSS,
)
def check_quorum_and_sorry_server(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A virtual server's quorum exceeds its total weight, or its sorry_server is one of its real servers."""
    for file, server in _virtual_servers(config):
        real_servers = list(server.all("real_server"))
        quorum, total_weight = server.last("quorum"), sum(map(_weight, real_servers))
        if quorum is not None and quorum.value.isdecimal() and int(quorum.value) > total_weight:
            yield diagnostic_at(
                file.at(quorum),
                message=(
                    f"{' '.join(server.words)}: quorum is {quorum.value}, but the weights of all servers add up to "
                    f"{total_weight}: it is never up"
                ),
            )
        sorry = server.last("sorry_server")
        if sorry is not None and any(real.words[1:] == sorry.words[1:] for real in real_servers):
            yield diagnostic_at(
                file.at(sorry),
                message=(
                    f"{' '.join(server.words)}: the sorry_server {sorry.value} is one of the real servers: it is "
                    "down when it is needed"
                ),
            )


@rule("lvs-check-wrong-server", "keepalived.conf(5), MISC_CHECK: misc_path; connect_ip", SHOWN_BY_REAL_SERVER_LOSS)
def check_health_check_target(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The health check of a real server tests a different real server."""
    for file, server in _virtual_servers(config):
        real_servers = {real.words[1] for real in server.all("real_server") if len(real.words) > 1}
        for real in server.all("real_server"):
            for directive in (
                directive
                for check in real.body or ()
                if check.body
                for directive in check.all("misc_path", "connect_ip")
            ):
                checked = set(re.findall(r"(?<![\d.])\d+(?:\.\d+){3}(?![\d.])", " ".join(directive.words)))
                if checked & real_servers and real.words[1] not in checked:
                    yield diagnostic_at(
                        file.at(directive),
                        message=(
                            f"{' '.join(real.words)}: its check tests {' '.join(checked & real_servers)}: "
                            "it gets clients "
                            "when it is down, and none when the other server is down"
                        ),
                    )


@rule("lvs-unknown-server-group", "keepalived.conf(5), virtual_server_group", SHOWN_BY_POWER_LOSS)
def check_unknown_virtual_server_group(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A virtual server names a virtual_server_group that does not exist."""
    known = {group.value for file in config.keepalived for group in file.root.all("virtual_server_group")}
    for file, server in _virtual_servers(config):
        if server.words[1:2] == ("group",) and len(server.words) > 2 and server.words[2] not in known:
            yield diagnostic_at(
                file.at(server),
                message=(
                    f"there is no virtual_server_group {server.words[2]} (defined: "
                    f"{', '.join(sorted(known)) or 'none'}): nothing answers on its addresses"
                ),
            )


def _identity(server: Directive) -> tuple[tuple[str, ...], str]:
    """Return what identifies a virtual server: its address and port or firewall mark, and its protocol."""
    protocol = server.last("protocol")
    return server.words[1:], protocol.value.upper() if protocol else "TCP"


def _pools(file: BlockFile) -> dict[tuple[tuple[str, ...], str], tuple[str, frozenset[str]]]:
    """Return {identity of a virtual server: (location, its real servers)}."""
    return {
        _identity(server): (file.at(server), frozenset(" ".join(real.words[1:]) for real in server.all("real_server")))
        for server in file.root.all("virtual_server")
    }


@rule("virtual-servers-differ", "keepalived.conf(5): the same virtual_server on all directors", SHOWN_BY_NOTHING)
def virtual_servers_differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The directors define a virtual server differently."""
    directors = [file for file in config.keepalived if any(True for _ in file.root.all("vrrp_instance"))]
    for other in directors[1:]:
        first_pools, other_pools = _pools(directors[0]), _pools(other)
        changed = [
            key
            for key in dict.fromkeys((*first_pools, *other_pools))
            if first_pools.get(key, ("", None))[1] != other_pools.get(key, ("", None))[1]
        ]
        if changed:
            yield diagnostic_at(
                *(pools[key][0] for key in changed for pools in (other_pools, first_pools) if key in pools),
                message=(
                    f"virtual_server {', '.join(' '.join(address) for address, _ in changed)}: the directors have "
                    "different real servers: after a failover clients go to other servers, or to none"
                ),
            )
    seen: dict[tuple[tuple[str, ...], str], tuple[BlockFile, Directive]] = {}
    for file, server in _virtual_servers(config):
        first, first_server = seen.setdefault(_identity(server), (file, server))
        if first is file:
            continue
        for keyword, aliases in _SHARED_KEYWORDS.items():
            setting, first_setting = server.last(keyword, *aliases), first_server.last(keyword, *aliases)
            if (setting.words[1:] if setting else ()) != (first_setting.words[1:] if first_setting else ()):
                yield diagnostic_at(
                    file.at(setting or server),
                    first.at(first_setting or first_server),
                    message=(
                        f"{' '.join(server.words)}: {keyword} is {setting.value if setting else 'missing'} here, but "
                        f"{first_setting.value if first_setting else 'missing'} on the other director: the service "
                        "behaves differently after a failover"
                    ),
                )


@rule(
    "lvs-sync-daemon-unknown-instance",
    "keepalived.conf(5), lvs_sync_daemon: interface, vrrp_instance",
    SHOWN_BY_POWER_LOSS,
)
def check_sync_daemon_instance(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """lvs_sync_daemon names a VRRP instance that does not exist."""
    for file in config.keepalived:
        known = [block.value for block in file.root.all("vrrp_instance")]
        for directive in (
            directive for block in file.root.all("global_defs") for directive in block.all("lvs_sync_daemon")
        ):
            if len(directive.words) > 2 and known and directive.words[2] not in known:
                yield diagnostic_at(
                    file.at(directive),
                    message=(
                        f"lvs_sync_daemon: there is no vrrp_instance {directive.words[2]} (defined: "
                        f"{', '.join(known)}): the other director knows no connections, so all of them break in a "
                        "failover"
                    ),
                )


@rule("lvs-real-server-check-or-port", "keepalived.conf(5), real_server: its checkers", SHOWN_BY_REAL_SERVER_LOSS)
def check_real_server_check_and_port(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A real server has no health check, or has a port that direct routing or tunneling cannot map to."""
    for file, server in _virtual_servers(config):
        kind = server.last("lb_kind", "lvs_method")
        for real in server.all("real_server"):
            if real.body is not None and not any(
                directive.name.endswith(("_CHECK", "_GET")) for directive in real.body
            ):
                yield diagnostic_at(
                    file.at(real), message=f"{' '.join(real.words)} has no check: it gets clients even when it is down"
                )
            if kind is None or kind.value.upper() not in ("DR", "TUN"):
                continue
            has_port = len(server.words) > 2 and server.words[1] not in ("group", "fwmark")
            if has_port and len(real.words) > 2 and real.words[2] not in ("0", server.words[2]):
                yield diagnostic_at(
                    file.at(real),
                    message=(
                        f"{' '.join(real.words)}: {kind.value} cannot change the port {server.words[2]}: clients "
                        "arrive on a port on which the server does not listen"
                    ),
                )
