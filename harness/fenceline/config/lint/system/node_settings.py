"""Rules for settings in the nodes' own files that defeat fencing, storage or failover."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans


def _uses_agent(*types: str) -> Callable[[SourceConfig], bool]:
    """Return a predicate that tests whether a cluster has a resource or fence device of one of ``types``."""
    return lambda config: config.cib is not None and any(primitive.type in types for primitive in config.cib.primitives)


def _has_shared_gfs2(config: SourceConfig) -> bool:
    """Return whether several nodes mount a GFS2 file system at once. A single mount needs no locks."""
    return config.cib is not None and any(
        resource.type == "Filesystem" and resource.clone is not None and resource.value("fstype") == "gfs2"
        for resource in config.cib.resources
    )


_READ_ONLY = rf"(super[-_])?read[-_]only\s*=\s*{booleans.MYSQL.true_pattern}\b"


def _stays_read_only(config: SourceConfig) -> bool:
    """Return whether all MySQL servers are read-only, should take writes, and nothing makes the active one writable."""
    texts = [file.source.text for file in config.files]
    servers = [text for text in texts if re.search(r"^\s*\[(mysqld|mariadb|server)", text, re.MULTILINE)]
    notify_scripts = {
        name.rpartition("/")[2]
        for text in texts
        for name in re.findall(r"^\s*notify\w*\s+[\"']?([^\s\"']+)", text, re.MULTILINE)
    }
    all_read_only = all(re.search(rf"^\s*{_READ_ONLY}", text, re.MULTILINE) for text in servers)
    has_unknown_script = notify_scripts - {file.basename for file in config.files}
    is_made_writable = any(
        re.search(rf"read_only\s*=\s*{booleans.MYSQL.false_pattern}", text, re.IGNORECASE) for text in texts
    )
    if not all_read_only or has_unknown_script or is_made_writable:
        return False
    if config.cib is None:  # auto_increment_increment shows that both servers are meant to take writes
        return len(servers) > 1 and all(re.search(r"auto.increment.increment", text) for text in servers)
    return not any(config.cib.is_promotable(clone) for clone in config.cib.clones) and any(
        resource.type == "Filesystem" and resource.clone is None for resource in config.cib.resources
    )


def _has_fence_devices(config: SourceConfig) -> bool:
    return config.cib is not None and bool(config.cib.devices)


#: (pattern of the line, predicate for the clusters that it harms, consequence)
_HARMFUL_SETTINGS = (
    (
        r"HandlePowerKey\s*=\s*(poweroff|reboot|halt)",
        _has_fence_devices,
        "a fenced node shuts down gracefully and may keep writing for minutes. Fencing needs HandlePowerKey=ignore",
    ),
    (
        r"enable_fencing\s*=\s*0",
        _uses_agent("controld"),
        "DLM releases the locks of a lost node before it is fenced, so two nodes can write to one file",
    ),
    (
        r"node\.session\.timeo\.replacement_timeout\s*=\s*(-1|0|\d{4,})\b",
        _uses_agent("iscsi"),
        "when the storage is cut off, writes block almost for ever, so no monitor fails in time",
    ),
    (
        r"log_mode\s*=\s*overwrite",
        _uses_agent("SAPHana", "SAPHanaController"),
        "HANA keeps no log, so the other site cannot be registered and cannot take over",
    ),
    (
        r"SBD_STARTMODE\s*=\s*[\"']?(?!always|clean)\w+",
        _has_fence_devices,
        "the valid values are always and clean, so sbd does not start",
    ),
    (
        r"SBD_TIMEOUT_ACTION\s*=\s*[\"']?(?!.*(reboot|off|crashdump))\S+",
        _has_fence_devices,
        "a node that loses its SBD disk is not reset",
    ),
    (
        r"SBD_WATCHDOG_DEV\s*=\s*[\"']?/dev/(?!watchdog)\S+",
        _has_fence_devices,
        "this device is not a watchdog, so nothing resets the node",
    ),
    (
        rf"SBD_WATCHDOG\s*=\s*[\"']?{booleans.SBD.false_pattern}\b",
        _has_fence_devices,
        "sbd uses no watchdog, so nothing resets the node",
    ),
    (
        r"ON_BOOT\s*=\s*[\"']?start",
        _uses_agent("VirtualDomain"),
        "a booting node starts its former virtual machines outside the cluster's control, so one can run on two nodes",
    ),
    (
        r".*<driver\b[^>]*\bcache=[\"']unsafe",
        _uses_agent("VirtualDomain"),
        "the virtual machine's disk writes stay in the host's memory, so a power cut loses them",
    ),
    (
        r"Autostart\s*=\s*1",
        _uses_agent("SAPInstance", "SAPDatabase", "SAPStartSrv", "SAPHana", "SAPHanaController"),
        "a booting node starts the instance outside the cluster's control, so it can run on two nodes",
    ),
    (
        r"Restart_Program_\d+\s*=.*\$\(_(EN|ENQ|ER|ENQR)\)",
        _uses_agent("SAPInstance"),
        "the enqueue server is restarted locally and loses its locks. Use Start_Program to leave restarts to the "
        "cluster",
    ),
    (
        rf".*\bpc\.ignore_(sb|quorum)\s*=\s*{booleans.GALERA.true_pattern}\b",
        lambda _: True,
        "both sides of a network partition accept writes, and the writes of one side are discarded later",
    ),
    (
        r"recovery_target_timeline\s*=\s*'?(current|\d+)",
        _uses_agent("pgsql", "pgsqlms"),
        "a replica stays on the timeline of the lost primary and does not follow the new one. Use latest",
    ),
    (
        _READ_ONLY,
        _stays_read_only,
        "all servers are read-only and nothing makes the active one writable, so no client can write",
    ),
    (
        r"innodb[-_]force[-_]recovery\s*=\s*[1-6]",
        lambda _: True,
        "this setting is for salvaging a corrupt database, and no client can write after a start",
    ),
    (
        r"[^#]*\block_nolock\b",
        _has_shared_gfs2,
        "the nodes do not coordinate their locks, so concurrent writes corrupt the file system",
    ),
    (r"PCMK_fail_fast\s*=\s*[\"']?never", _has_fence_devices, "a node is not reset when its Pacemaker dies"),
)


@rule("harmful-node-setting", "logind.conf(5), dlm.conf(5), iscsid.conf, global.ini, sbd(8)", SHOWN_BY_POWER_LOSS)
def check_node_settings(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A setting on the nodes keeps fencing, storage or a database from working as the cluster expects."""
    for source, number, line in numbered_lines(config.files):
        for pattern, applies, consequence in _HARMFUL_SETTINGS:
            if re.match(rf"\s*{pattern}", line) and applies(config):
                yield diagnostic_at(
                    source.at(number), message=f"{' '.join(line.partition('#')[0].split())}: {consequence}"
                )
