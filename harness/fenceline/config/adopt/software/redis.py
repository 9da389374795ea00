"""The recipe for Redis: under the agent redis, or as a systemd unit."""

from __future__ import annotations

from fenceline.config.adopt.software.recipe import SITE_SETTING, Recipe, Site, removed
from fenceline.config.adopt.supplied import Supplied, disabled
from fenceline.model.declared_daemons import DAEMONS

_CONFIG, _SERVER = "/etc/redis/redis.conf", "/usr/local/bin/redis-server"
_SUPPLIED = "/etc/redis/supplied.conf"
_SITE_SETTINGS = (
    r"dir|logfile|pidfile|daemonize|supervised|unixsocket\w*|include|loadmodule|requirepass|masterauth|masteruser|user|"
    r"aclfile|protected-mode|tls-[\w-]+|rename-command|replicaof|slaveof|(replica|slave)-announce-\w+"
)
#: Clients learn the node's name from the name of the configuration file. The agent's first argument is the common one.
_SERVER_SCRIPT = '#!/bin/sh\nshift\nexec /usr/bin/redis-server "/etc/redis/$(cat /etc/hostname).conf" "$@"\n'


def redis(site: Site) -> Recipe:
    """Return the recipe for Redis, which writes each change to its disk unless the input has its settings."""
    declared, port, is_ocf = DAEMONS.find("redis-sentinel"), site.application.port, site.resource.kind == "ocf"
    data = site.data_folder("redis")
    parameters = removed("client_bin", "user", "rundir", "tunnel_host", "tunnel_port_map")
    edits = disabled(_SITE_SETTINGS, SITE_SETTING), site.listening_edit("bind")
    supplied = tuple(Supplied(file.source, _SUPPLIED, edits, file.node) for file in site.files(r"redis[^/]*\.conf$"))
    config = f"port {port}\nprotected-mode no\ndir {data}\nlogfile /var/log/redis/redis.log\n"
    config += (
        f"include {_SUPPLIED}\n" if supplied else "appendonly yes\nappendfsync always\nrepl-diskless-sync-delay 0\n"
    )
    # Otherwise an instance accepts writes between its start and the agent's first command.
    config += f"replicaof no-such-master {port}\n" if site.is_promotable else ""
    return Recipe(
        {"port": port} | {key: declared[key] for key in ("process", "packages", "probe", "probe_interval")},
        parameters=parameters | {"bin": _SERVER, "config": _CONFIG} if is_ocf else {},
        files={_SERVER: _SERVER_SCRIPT, _CONFIG: config}
        | ({} if is_ocf else site.unit(f"{_SERVER} {_CONFIG} --supervised systemd", "redis")),
        setup=(
            "install -d -o redis -g redis /var/log/redis",
            f'echo include {_CONFIG} >"/etc/redis/$(cat /etc/hostname).conf"',
        ),
        before_start=site.if_mounted(data, f"install -d -o redis -g redis {data}"),
        supplied=supplied,
        not_tested=site.default_settings(supplied),
        assumption=None if supplied else ("Does Redis keep its data on disk?", "yes, with appendfsync always"),
    )
