"""MariaDB as a service's application, on any stack.

Its data is on the group's file system. It has one account and one table, in which clients commit numbered rows.
"""

from __future__ import annotations

from typing import cast

from fenceline.guest.seed import SeedDisk
from fenceline.model.daemon import DAEMON_KINDS, DATABASE_USER, RECORDS_TABLE, DaemonKind
from fenceline.model.topology import Daemon, Service, Topology
from fenceline.model.topology_view import TopologyView

CONF = "/etc/mysql/my.cnf"  # read by the OCF agent, the init script and the systemd unit
INIT = "/etc/mysql/fenceline.sql"
DATA = "mysql"  # the data directory on the file system, next to lost+found
_SOCKET, _PID, _LOG = "/run/mysqld/mysqld.sock", "/run/mysqld/mysqld.pid", "/var/log/mysql/error.log"
#: Runs at every start before clients can connect, one statement per line. The networks are isolated, so there is
#: no password.
_INIT_SQL = f"""\
CREATE DATABASE IF NOT EXISTS fenceline;
CREATE TABLE IF NOT EXISTS {RECORDS_TABLE} (sequence BIGINT UNSIGNED NOT NULL AUTO_INCREMENT PRIMARY KEY, \
id BIGINT UNSIGNED NOT NULL, node VARCHAR(64) NOT NULL) ENGINE=InnoDB;
CREATE USER IF NOT EXISTS {DATABASE_USER}@'%';
GRANT SELECT, INSERT ON fenceline.* TO {DATABASE_USER}@'%';
"""


#: The agents that can start MariaDB.
_AGENTS = ("ocf:heartbeat:mysql", "systemd:mariadb", "lsb:mariadb")
_MIN_DISK_BYTES = 128 * 2**20


class MariaDB(DaemonKind):
    """The ``DaemonKind`` for MariaDB."""

    name = "mariadb"
    agent = _AGENTS[0]
    port = 3306
    process = "mariadbd"
    protocol = "mysql"
    package_groups = frozenset({"mariadb"})
    supports_appends = True
    stored_data = "its data"

    def restarts(self, agent: str) -> bool:
        return agent == "lsb:mariadb"  # the init script runs mysqld_safe, which restarts the server

    def problems(self, topology: TopologyView) -> list[str]:
        topology = cast(Topology, topology)
        messages, service_names = [], []
        for path, name, index in self.resources(topology):
            service = topology.services[name]
            resource = cast(Daemon, service.group[index])
            service_names.append(name)
            if service.filesystem is not None and index < service.group.index(service.filesystem):
                messages.append(f"{path}: mariadb must start after the file system that holds its data")
            if resource.document_root is not None:
                messages.append(f"{path}.document_root: mariadb keeps its data on the group's file system")
            kind_and_disk = topology.disk_of(service.filesystem) if service.filesystem else None
            kind, disk = kind_and_disk or (None, None)
            if kind is not None and disk is not None and kind.is_block and disk.size < _MIN_DISK_BYTES:
                filesystem_index = service.group.index(service.required_filesystem)
                messages.append(
                    f"services.{name}.group.{filesystem_index}.{kind.disk_field}: mariadb needs a file system of "
                    f"{_MIN_DISK_BYTES // 2**20}M at least, {disk.name!r} has {disk.size // 2**20}M"
                )
            if resource.agent not in _AGENTS:
                messages.append(
                    f"{path}.agent: {resource.agent} does not start mariadb; use one of {', '.join(_AGENTS)}"
                )
        if len(service_names) > 1:
            messages.append(
                f"services: {' and '.join(service_names)} each have a mariadb, but a node has only one configuration "
                "for it"
            )
        return messages

    def seed(self, seed: SeedDisk, name: str, service: Service) -> None:
        seed.add(CONF, my_cnf(service))
        seed.add(INIT, _INIT_SQL)
        seed.setup += ["install -d -o mysql -g mysql /run/mysqld /var/log/mysql"]

    def parameters(self, name: str, service: Service) -> dict[str, str]:
        """Return the agent's parameters. It runs mariadbd directly, because mysqld_safe would hide failures by
        restarting it.
        """
        return {
            "binary": "/usr/sbin/mariadbd",
            "client_binary": "/usr/bin/mariadb",
            "config": CONF,
            "datadir": data_folder(service),
            "pid": _PID,
            "socket": _SOCKET,
            "log": _LOG,
        }


DAEMON_KINDS.register(MariaDB.name, MariaDB())


def data_folder(service: Service) -> str:
    """Return the data directory of the database."""
    return f"{service.required_filesystem.mountpoint}/{DATA}"


def my_cnf(service: Service) -> str:
    """Return the text of my.cnf, tuned for little memory and a fast start."""
    daemon = service.builtin_daemon
    lines = [
        "[client]",
        f"socket={_SOCKET}",
        "[mysqld]",
        "user=mysql",
        f"datadir={data_folder(service)}",
        f"socket={_SOCKET}",
        f"pid-file={_PID}",
        f"log-error={_LOG}",
        f"port={daemon.port}",
        "bind-address=0.0.0.0",
        "skip-name-resolve",
        f"init-file={INIT}",
        f"innodb_flush_log_at_trx_commit={int(daemon.sync)}",
        "innodb_buffer_pool_size=32M",
        "innodb_log_file_size=16M",
        "innodb_temp_data_file_path=ibtmp1:1M:autoextend",
        "key_buffer_size=1M",
        "aria_pagecache_buffer_size=4M",
        "performance_schema=OFF",
        "thread_cache_size=64",
        # Fenceline's client connects 100 times a second, and disconnects without closing the session.
        "max_connections=400",
        "max_connect_errors=4294967295",
        "log_warnings=1",
        "connect_timeout=3",
    ]
    if not daemon.sync:
        # Otherwise InnoDB would still flush its log once a second.
        lines += ["innodb_flush_log_at_timeout=600"]
    return "\n".join(lines) + "\n"
