"""Recipes for servers that run from their Debian package, with the input's configuration or Debian's."""

from __future__ import annotations

import re
from dataclasses import dataclass

from fenceline.config.adopt.software.recipe import SITE_SETTING, Recipe, Site, removed
from fenceline.config.adopt.supplied import Supplied, disabled
from fenceline.model.probes import UNCONFIRMED


@dataclass(frozen=True, slots=True)
class _Server:
    """A server in Debian 12.

    Attributes:
        names: A pattern for its unit's or init script's name in Debian, RHEL and SLES.
        file: The path of its configuration.
        setup: Shell commands that it always needs.
        listen: A shell command that makes Debian's configuration listen on every address.
    """

    names: str
    package: str
    unit: str
    process: str
    port: int
    file: str
    setup: tuple[str, ...] = ()
    listen: str = ""


_SERVERS = (
    _Server(
        *("postfix(@-)?", "postfix", "postfix@-", "master", 25, "/etc/postfix/main.cf"),
        listen="postconf inet_interfaces=all inet_protocols=ipv4",
    ),
    _Server(
        *("dovecot", "dovecot-imapd", "dovecot", "dovecot", 143, "/etc/dovecot/dovecot.conf"),
        listen="echo 'listen = *' >/etc/dovecot/local.conf",
    ),
    _Server(
        "smbd?|samba", "samba", "smbd", "smbd", 445, "/etc/samba/smb.conf", ("mkdir -p /run/samba /var/log/samba",)
    ),
    _Server(
        *("vsftpd", "vsftpd", "vsftpd", "vsftpd", 21, "/etc/vsftpd.conf"),
        listen="sed -i 's/^listen=NO/listen=YES/; /^listen_ipv6/d' /etc/vsftpd.conf",
    ),
    _Server(
        *("lighttpd", "lighttpd", "lighttpd", "lighttpd", 80, "/etc/lighttpd/lighttpd.conf"),
        setup=("install -d -o www-data /var/log/lighttpd /var/cache/lighttpd/uploads",),
        listen="sed -i /use-ipv6/d /etc/lighttpd/lighttpd.conf",
    ),
    _Server(
        *("memcached", "memcached", "memcached", "memcached", 11211, "/etc/memcached.conf"),
        setup=("install -d -o memcache /run/memcached",),
        listen="sed -i '/^-l /d' /etc/memcached.conf",
    ),
    _Server(
        *("mosquitto", "mosquitto", "mosquitto", "mosquitto", 1883, "/etc/mosquitto/mosquitto.conf"),
        listen="echo listener 1883 >/etc/mosquitto/conf.d/all.conf",
    ),
)
#: Samba's CTDB and domain membership, and the folders of another distribution's Postfix.
_SITE_SETTINGS = r"clustering|security(?=\s*=\s*(ads|domain))|(daemon|shlib|meta|command)_directory"
#: A pattern for the name of any of these servers.
UNIT_NAMES = "|".join(server.names for server in _SERVERS)


def server(site: Site) -> Recipe:
    """Return the recipe for a unit or an init script whose name matches ``UNIT_NAMES``."""
    name = site.resource.type.removesuffix(".service")
    known = next(known for known in _SERVERS if re.fullmatch(known.names, name))
    # Most of these servers start a process for each connection, so the usual 125 probes a second would overload them.
    probe = {"probe": {"tcp": UNCONFIRMED}, "probe_interval": "250ms"}
    edits = disabled(_SITE_SETTINGS, SITE_SETTING), site.listening_edit("(inet_)?interfaces|listen(_address)?")
    files = site.files(rf"(^|/){re.escape(known.file.rpartition('/')[2])}$")
    return Recipe(
        {"port": known.port, "process": known.process, "packages": [known.package]} | probe,
        start_s=3.0,
        agent=f"systemd:{known.unit}",
        parameters=removed(*site.resource.parameters),
        supplied=tuple(Supplied(file.source, known.file, edits, file.node) for file in files),
        setup=(*known.setup, *([known.listen] if known.listen and not files else [])),
        not_tested=site.default_settings(files),
        assumption=("Does the server listen on its usual port?", f"yes, {known.port}"),
    )
