"""Rules for keepalived's LVS virtual servers, their real servers and their health checks.

A director is a node that runs keepalived.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.blocks import Directive
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_REAL_SERVER_LOSS,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.source.source_config import BlockFile, SourceConfig


def _virtual_servers(config: SourceConfig) -> Iterator[tuple[BlockFile, Directive]]:
    return ((file, server) for file in config.keepalived for server in file.root.all("virtual_server"))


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
