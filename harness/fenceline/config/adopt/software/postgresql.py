"""Recipes for PostgreSQL: under the agent pgsql with or without replication, under PAF, and as a systemd unit."""

from __future__ import annotations

import re
from typing import Any

from fenceline.config.adopt.software.recipe import (
    LOCAL_DATA,
    SITE_SETTING,
    Recipe,
    Site,
    removed,
    set_aside,
)
from fenceline.config.adopt.supplied import Supplied, disabled
from fenceline.config.describe.applications import ASYNCHRONOUS_RPO, POSTGRESQL_FILES
from fenceline.config.formats.names import identifier
from fenceline.config.lint.diagnostic import SHOWN_BY_REJOIN, Diagnostic
from fenceline.config.source.placement import units_on_replicas
from fenceline.core.errors import FencelineError
from fenceline.model.declared_daemons import DAEMONS, fill_markers

_BIN = "/usr/lib/postgresql/15/bin"
#: The settings of postgresql.conf that cannot apply to the test cluster.
SITE_SETTINGS = (
    r"data_directory|\w+_file|unix_socket_\w+|ssl\w*|include\w*|lc_\w+|log_(directory|filename|destination)|"
    r"logging_collector|cluster_name|(archive|restore)_\w+|primary_conninfo|primary_slot_name|\w+_preload_libraries|"
    r"shared_buffers|huge_pages|dynamic_shared_memory_type|max_connections|m(in|ax)_wal_size|wal_buffers|"
    r"wal_keep_size|password_encryption"
)
_EDITS = (
    disabled(SITE_SETTINGS, SITE_SETTING),
    disabled(
        r"wal_keep_segments|checkpoint_segments|stats_temp_directory|replication_timeout|silent_mode|sql_inheritance|"
        r"default_with_oids|min_parallel_relation_size|replacement_sort_tuples|operator_precedence_warning",
        "PostgreSQL 15 no longer has it",
    ),
    disabled(
        r"max_wal_senders(?=\W+[2-9]\b)|max_worker_processes|max_locks_per_transaction",
        "a standby refuses a lower value than the generated database had",
    ),
)
_SETTINGS = "/etc/fenceline/postgresql.conf"
#: The generated settings shorten these. Files that omit them get PostgreSQL's own defaults.
_DEFAULT_TIMEOUTS = "wal_receiver_timeout = 60s\nwal_retrieve_retry_interval = 5s\n"
#: Parameters of the agent pgsql that describe the installation, or need the real site's archive and accounts.
_SITE_PARAMETERS = (
    *("config", "pgdba", "pghost", "pglibs", "pgdb", "start_opt", "monitor_user", "monitor_password", "monitor_sql"),
    *("repuser", "restore_command", "archive_cleanup_command", "recovery_end_command", "tmpdir"),
)
#: In Pacemaker 2.1.5, crm_attribute reads "-p -v -INFINITY" as the options -I and -N, so the agent would never start.
_PROMOTION_SCORE_FIX = (
    "F=/usr/lib/ocf/lib/heartbeat/ocf-shellfuncs; ! grep -q 'crm_attribute -p ' $F || "
    "{ sed -i 's/crm_attribute -p /crm_attribute --promotion=$OCF_RESOURCE_INSTANCE /' $F && sync; }"
)
_LOCK = "/var/lib/pgsql/tmp/PGSQL.lock"


def paf(site: Site) -> Recipe | None:
    """Return the recipe for PAF, or None without an address on the primary, from which the replicas could stream."""
    if not site.primary_address:
        return None
    declared, port = DAEMONS.find("postgresql-paf"), _port(site)
    values = {"mountpoint": f"{LOCAL_DATA}/pgsql", "address": site.primary_address, "port": str(port)}
    files = {path: fill_markers(text, values) for path, text in declared["files"].items()}
    supplied = _supplied(site)
    is_synchronous = "write_quorum" in (site.application.guarantees or ())
    replication = "synchronous" if is_synchronous else f"asynchronous, with an RPO of {ASYNCHRONOUS_RPO}"
    return Recipe(
        _entry(port),
        parameters=removed("datadir", "start_opts", "recovery_template", "system_user")
        | {name: fill_markers(text, values) for name, text in declared["parameters"].items()},
        files=files | _includes(supplied),
        setup=tuple(fill_markers(line, values) for line in declared["setup"]),
        supplied=supplied,
        not_tested=_not_tested(site, supplied),
        alterations=(("a node that returns copies the primary's data, which PAF leaves to you", "rejoin"),),
        assumption=(
            "Is the replication synchronous, and how does a failed node rejoin?",
            f"{replication}; the node copies the primary's data before its cluster software starts, which PAF leaves "
            "to the administrator",
        ),
    )


def pgsql(site: Site) -> Recipe | None:
    """Return the recipe for the agent pgsql or for a unit, or None for a replica that has no primary to stream from.

    Raises:
        FencelineError: If the replicas would stream from an address that runs on a replica.
    """
    resource, port = site.resource, _port(site)
    mode = resource.value("rep_mode", "none")
    primary = site.layout.new_addresses.get(resource.value("master_ip"), site.primary_address)
    if mode != "none" and not (primary and site.is_promotable):
        return None
    if mode != "none":
        _check_master_ip(site)
    is_ocf = resource.kind == "ocf"
    data = site.data_folder("postgresql")
    template, move_template = set_aside("/var/lib/postgresql/15/main", "postgresql")
    supplied = _supplied(site)
    # A fast shutdown, as in every distribution's unit. After SIGTERM, PostgreSQL would wait for its clients to leave.
    unit = {} if is_ocf else site.unit(f"{_BIN}/postgres -D {data}", "postgres", "SIGINT")
    files = _settings(port) | _includes(supplied) | unit
    parameters = removed(*_SITE_PARAMETERS) | {
        "pgctl": f"{_BIN}/pg_ctl",
        "psql": f"{_BIN}/psql",
        "pgdata": data,
        "socketdir": "/run/postgresql",
        "logfile": "/var/log/postgresql/start.log",
    }
    # The other options need the real site's certificates and passwords.
    options = re.findall(r"\b(?:keepalives\w*|connect_timeout)=\d+", resource.value("primary_conninfo_opt"))
    replication = {} if mode == "none" else {"master_ip": primary, "primary_conninfo_opt": " ".join(options)}
    generate = site.generated_data(template, data, "postgres")
    return Recipe(
        _entry(port),
        agent="ocf:heartbeat:pgsql" if is_ocf else "",
        parameters=parameters | replication if is_ocf else {},
        files=files,
        setup=(
            "install -d -o postgres -g postgres /run/postgresql /var/log/postgresql",
            """printf "cluster_name = '%s'\\n" "$(cat /etc/hostname)" >/etc/fenceline/postgresql-node.conf""",
            move_template,
            _PROMOTION_SCORE_FIX,
            f"""echo "include '{_SETTINGS}'" >{template}/postgresql.conf""",
            # The agent reads the version of a local database when it probes.
            *([] if site.mountpoint_of(data) else [generate]),
        ),
        before_start=generate,
        repair="" if mode == "none" else _rebuild_script(data, primary, port),
        supplied=supplied,
        not_tested=_not_tested(site, supplied),
        assumption=("How much may a failover lose?", f"an RPO of {ASYNCHRONOUS_RPO}") if mode == "async" else None,
        limitation=None if mode == "none" else _lock_file_limitation(site),
    )


def _check_master_ip(site: Site) -> None:
    cib, resource = site.config.require_cib, site.resource
    units = sorted(units_on_replicas(cib, resource.top_level_id))
    for follower in (follower for unit in units for follower in cib.primitives_in.get(unit, ())):
        if follower.value("ip") and follower.value("ip") == resource.value("master_ip"):
            raise FencelineError(
                f"{resource.location_of('master_ip')}: {resource.id}: master_ip is the address of {follower.id}, which "
                "runs on a replica, so no replica can stream from the primary. Set it to the primary's address"
            )


def _entry(port: int) -> dict[str, Any]:
    # The same packages as the shipped topology has, so that both use one guest image.
    declared = DAEMONS.find("postgresql-paf")
    return {"port": port} | {key: declared[key] for key in ("process", "packages", "probe", "probe_interval")}


def _supplied(site: Site) -> tuple[Supplied, ...]:
    edits = *_EDITS, site.listening_edit("listen_addresses")
    files = site.files(POSTGRESQL_FILES)
    # The main file comes first, because it includes the others at its end.
    files.sort(key=lambda file: file.basename != "postgresql.conf")
    return tuple(
        Supplied(file.source, f"/etc/postgresql/supplied/{identifier(file.basename, 'file')}", edits, file.node)
        for file in files
    )


def _includes(supplied: tuple[Supplied, ...]) -> dict[str, str]:
    """Return the file that PostgreSQL reads last, so that the input's settings override Fenceline's."""
    paths = dict.fromkeys(file.path for file in supplied)
    includes = "".join(f"include '{path}'\n" for path in paths)
    return {"/etc/fenceline/replication.conf": _DEFAULT_TIMEOUTS + includes if includes else ""}


def _port(site: Site) -> int:
    """Return the port on which the agent expects the server. For a unit, that is the one in its settings."""
    ports = [
        port
        for file in _supplied(site)
        for port in re.findall(r"(?m)^\s*port\s*=\s*([1-9]\d{1,3})\b", file.source.text)
    ]
    return site.application.port if site.resource.kind == "ocf" else int([5432, *ports][-1])


def _not_tested(site: Site, supplied: tuple[Supplied, ...]) -> tuple[str, ...]:
    return site.default_settings(supplied) or (
        f"the access rules of {site.resource.id}, and the settings that its files omit",
    )


def _settings(port: int) -> dict[str, str]:
    """Return the configuration files. The agent manages synchronous_standby_names itself."""
    settings = fill_markers(DAEMONS.find("postgresql-paf")["files"][_SETTINGS], {"port": str(port)})
    return {
        _SETTINGS: settings,
        "/etc/fenceline/pg_hba.conf": "local all all trust\nhost all all all trust\nhost replication all all trust\n",
    }


def _rebuild_script(data: str, primary: str, port: int) -> str:
    """Return the manual steps from the agent's documentation: copy the new primary's data, and remove the lock."""
    return (
        f"if [ -e {_LOCK} ] && ! pgrep -x postgres >/dev/null && "
        f"{_BIN}/pg_isready -q -t 1 -h {primary} -p {port}; then find {data} -mindepth 1 -delete; "
        f"runuser -u postgres -- {_BIN}/pg_basebackup -h {primary} -p {port} "
        f"-D {data} -c fast --no-manifest && rm {_LOCK} && sync && echo rebuilt PostgreSQL; fi"
    )


def _lock_file_limitation(site: Site) -> Diagnostic:
    return Diagnostic(
        (site.resource.location_of("rep_mode"),),
        f"{site.resource.id}: after a failover the agent keeps the former primary stopped, until an administrator "
        "copies the new primary's data and removes PGSQL.lock. Until then it is no replica",
        rule="manual-rejoin",
        reference="ocf:heartbeat:pgsql, pgsql_replication_start",
        shown_by=SHOWN_BY_REJOIN,
        severity="note",
    )
