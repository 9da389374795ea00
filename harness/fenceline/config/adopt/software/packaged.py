"""Recipes for servers that run from their Debian package, with its default configuration. Clients only connect."""

from __future__ import annotations

import re
from dataclasses import dataclass

from fenceline.config.adopt.software.recipe import Recipe, Site, removed


@dataclass(frozen=True, slots=True)
class _Server:
    """A server in Debian 12.

    Attributes:
        names: A pattern for its unit's or init script's name in Debian, RHEL and SLES.
        setup: Shell commands that make it listen on every address, if its default is localhost.
    """

    names: str
    package: str
    unit: str
    process: str
    port: int
    setup: tuple[str, ...] = ()


_SERVERS = (
    _Server(
        "postfix(@-)?", "postfix", "postfix@-", "master", 25, ("postconf inet_interfaces=all inet_protocols=ipv4",)
    ),
    _Server("dovecot", "dovecot-imapd", "dovecot", "dovecot", 143, ("echo 'listen = *' >/etc/dovecot/local.conf",)),
    _Server("smbd?", "samba", "smbd", "smbd", 445, ("mkdir -p /run/samba /var/log/samba",)),
    _Server(
        "vsftpd",
        "vsftpd",
        "vsftpd",
        "vsftpd",
        21,
        ("sed -i 's/^listen=NO/listen=YES/; /^listen_ipv6/d' /etc/vsftpd.conf",),
    ),
    _Server(
        "lighttpd",
        "lighttpd",
        "lighttpd",
        "lighttpd",
        80,
        (
            "sed -i /use-ipv6/d /etc/lighttpd/lighttpd.conf",
            "install -d -o www-data /var/log/lighttpd /var/cache/lighttpd/uploads",
        ),
    ),
    _Server(
        "memcached",
        "memcached",
        "memcached",
        "memcached",
        11211,
        ("sed -i '/^-l /d' /etc/memcached.conf", "install -d -o memcache /run/memcached"),
    ),
    _Server(
        "mosquitto",
        "mosquitto",
        "mosquitto",
        "mosquitto",
        1883,
        ("echo listener 1883 >/etc/mosquitto/conf.d/all.conf",),
    ),
)
#: A pattern for the name of any of these servers.
UNIT_NAMES = "|".join(server.names for server in _SERVERS)


def server(site: Site) -> Recipe:
    """Return the recipe for a unit or an init script whose name matches ``UNIT_NAMES``."""
    name = site.resource.type.removesuffix(".service")
    known = next(known for known in _SERVERS if re.fullmatch(known.names, name))
    # Most of these servers start a process for each connection, so the usual 125 probes a second would overload them.
    probe = {"probe": {"tcp": ""}, "probe_interval": "250ms"}
    return Recipe(
        {"port": known.port, "process": known.process, "packages": [known.package]} | probe,
        start_s=3.0,
        agent=f"systemd:{known.unit}",
        parameters=removed(*site.resource.parameters),
        setup=known.setup,
        ignored_files=known.package.partition("-")[0],
        assumption=("Does the server listen on its usual port?", f"yes, {known.port}, with Debian's configuration"),
    )
