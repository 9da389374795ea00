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
        file: The path of its configuration.
        setup: Shell commands that it always needs.
        listen: A shell command that makes Debian's configuration listen on every address.
    """

    package: str
    unit: str
    file: str
    setup: tuple[str, ...] = ()
    listen: str = ""


#: By the name of the application.
SERVERS = {
    "postfix": _Server(
        *("postfix", "postfix@-", "/etc/postfix/main.cf"),
        listen="postconf inet_interfaces=all inet_protocols=ipv4",
    ),
    "dovecot": _Server(
        *("dovecot-imapd", "dovecot", "/etc/dovecot/dovecot.conf"),
        listen="echo 'listen = *' >/etc/dovecot/local.conf",
    ),
    "samba": _Server("samba", "smbd", "/etc/samba/smb.conf", ("mkdir -p /run/samba /var/log/samba",)),
    "vsftpd": _Server(
        *("vsftpd", "vsftpd", "/etc/vsftpd.conf"),
        listen="sed -i 's/^listen=NO/listen=YES/; /^listen_ipv6/d' /etc/vsftpd.conf",
    ),
    "lighttpd": _Server(
        *("lighttpd", "lighttpd", "/etc/lighttpd/lighttpd.conf"),
        setup=("install -d -o www-data /var/log/lighttpd /var/cache/lighttpd/uploads",),
        listen="sed -i /use-ipv6/d /etc/lighttpd/lighttpd.conf",
    ),
    "memcached": _Server(
        *("memcached", "memcached", "/etc/memcached.conf"),
        setup=("install -d -o memcache /run/memcached",),
        listen="sed -i '/^-l /d' /etc/memcached.conf",
    ),
    "mosquitto": _Server(
        *("mosquitto", "mosquitto", "/etc/mosquitto/mosquitto.conf"),
        listen="echo listener 1883 >/etc/mosquitto/conf.d/all.conf",
    ),
}
#: Samba's CTDB and domain membership, and the folders of another distribution's Postfix.
_SITE_SETTINGS = r"clustering|security(?=\s*=\s*(ads|domain))|(daemon|shlib|meta|command)_directory"


def server(site: Site) -> Recipe:
    """Return the recipe for one of ``SERVERS``."""
    application, known = site.application, SERVERS[site.application.name]
    # Most of these servers start a process for each connection, so the usual 125 probes a second would overload them.
    probe = {"probe": {"tcp": UNCONFIRMED}, "probe_interval": "250ms"}
    edits = disabled(_SITE_SETTINGS, SITE_SETTING), site.listening_edit("(inet_)?interfaces|listen(_address)?")
    files = site.files(rf"(^|/){re.escape(known.file.rpartition('/')[2])}$")
    return Recipe(
        {"port": application.port, "process": application.process, "packages": [known.package]} | probe,
        agent=f"systemd:{known.unit}",
        parameters=removed(*site.resource.parameters),
        supplied=tuple(Supplied(file.source, known.file, edits, file.node) for file in files),
        setup=(*known.setup, *([known.listen] if known.listen and not files else [])),
        not_tested=site.default_settings(files),
        assumption=("Does the server listen on its usual port?", f"yes, {application.port}"),
    )
