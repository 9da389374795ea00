"""MariaDB as the service of a cluster, whatever its stack: its files on the group's file system, and an account with
one table for the clients that commit numbered rows."""

from __future__ import annotations

from fenceline.guest.seed import Seed
from fenceline.model.daemon import DAEMON_KINDS, DATABASE_USER, RECORDS_TABLE, DaemonKind
from fenceline.model.topology import Service, Topology

CONF = "/etc/mysql/my.cnf"  # what the OCF agent, the init script and the unit all read
INIT = "/etc/mysql/fenceline.sql"
DATA = "mysql"  # the folder of the data on the file system, beside lost+found
_SOCKET, _PID, _LOG = "/run/mysqld/mysqld.sock", "/run/mysqld/mysqld.pid", "/var/log/mysql/error.log"
#: Read at every start before any client is let in, one statement a line. No password: the fabric is closed.
_INIT_SQL = f"""\
CREATE DATABASE IF NOT EXISTS fenceline;
CREATE TABLE IF NOT EXISTS {RECORDS_TABLE} (sequence BIGINT UNSIGNED NOT NULL AUTO_INCREMENT PRIMARY KEY, \
id BIGINT UNSIGNED NOT NULL, node VARCHAR(64) NOT NULL) ENGINE=InnoDB;
CREATE USER IF NOT EXISTS {DATABASE_USER}@'%';
GRANT SELECT, INSERT ON fenceline.* TO {DATABASE_USER}@'%';
"""


#: What can start it, and the least that a disk of it has (bytes).
_AGENTS = ("ocf:heartbeat:mysql", "systemd:mariadb", "lsb:mariadb")
_SIZE = 128 * 2**20


class MariaDB(DaemonKind):
    """See ``DaemonKind``."""

    name = "mariadb"
    agent = _AGENTS[0]
    port = 3306
    process = "mariadbd"
    protocol = "mysql"
    supports_appends = True
    stored_data = "its data"

    def restarts(self, agent: str) -> bool:
        return agent == "lsb:mariadb"  # it starts mysqld_safe, which does that

    def problems(self, topology: Topology) -> list[str]:
        found, seen = [], []
        for path, name, index in self.resources(topology):
            service = topology.services[name]
            part = service.group[index]
            seen.append(name)
            if service.filesystem is not None and index < service.group.index(service.filesystem):
                found.append(f"{path}: mariadb starts after the file system that it keeps its data on")
            if part.document_root is not None:
                found.append(f"{path}.document_root: mariadb keeps its data on the group's file system")
            kind, disk = (topology.disk_of(service.filesystem) if service.filesystem else None) or (None, None)
            if kind is not None and kind.is_block and disk.size < _SIZE:
                place = service.group.index(service.filesystem)
                found.append(f"services.{name}.group.{place}.{kind.disk_field}: mariadb needs a file system of "
                             f"{_SIZE // 2**20}M at least, {disk.name!r} has {disk.size // 2**20}M")
            if part.agent not in _AGENTS:
                found.append(f"{path}.agent: {part.agent} does not start mariadb; take one of {', '.join(_AGENTS)}")
        if len(seen) > 1:
            found.append(f"services: {' and '.join(seen)} have a mariadb each, and a node has one configuration of it")
        return found

    def seed(self, seed: Seed, name: str, service: Service) -> None:
        seed.add(CONF, my_cnf(service))
        seed.add(INIT, _INIT_SQL)
        seed.setup += ["install -d -o mysql -g mysql /run/mysqld /var/log/mysql"]

    def parameters(self, name: str, service: Service) -> dict[str, str]:
        """The daemon itself, not mysqld_safe: that one would restart it behind the cluster's back."""
        return {"binary": "/usr/sbin/mariadbd", "client_binary": "/usr/bin/mariadb", "config": CONF,
                "datadir": data_folder(service), "pid": _PID, "socket": _SOCKET, "log": _LOG}


DAEMON_KINDS.register(MariaDB.name, MariaDB())


def data_folder(service: Service) -> str:
    """Where the database has its files."""
    return f"{service.filesystem.mountpoint}/{DATA}"


def my_cnf(service: Service) -> str:
    """my.cnf: small, and quick to start."""
    daemon = service.daemon
    lines = ["[client]", f"socket={_SOCKET}", "[mysqld]", "user=mysql", f"datadir={data_folder(service)}",
             f"socket={_SOCKET}", f"pid-file={_PID}", f"log-error={_LOG}", f"port={daemon.port}",
             "bind-address=0.0.0.0", "skip-name-resolve", f"init-file={INIT}",
             f"innodb_flush_log_at_trx_commit={int(daemon.sync)}",
             "innodb_buffer_pool_size=32M", "innodb_log_file_size=16M",
             "innodb_temp_data_file_path=ibtmp1:1M:autoextend", "key_buffer_size=1M",
             "aria_pagecache_buffer_size=4M", "performance_schema=OFF", "thread_cache_size=64",
             # the client observer connects 100 times a second, and leaves without a word when it has its answer
             "max_connections=400", "max_connect_errors=4294967295", "log_warnings=1", "connect_timeout=3"]
    if not daemon.sync:
        # else what it holds back would be written once a second
        lines += ["innodb_flush_log_at_timeout=600"]
    return "\n".join(lines) + "\n"
