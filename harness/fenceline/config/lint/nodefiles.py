"""Files that each node has for itself, against what the cluster needs of them: a table of lines that are wrong."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.source.line_files import read_ini
from fenceline.config.convert.cibvalues import FALSE, seconds
from fenceline.config.lint.addresses import floating_anywhere

_GRACE = 90.0  # s: what NFS servers wait by default until clients have said what they had open


def _has(*types: str) -> Callable[[SourceConfig], bool]:
    """Whether a resource, or a fencing device, is of one of ``types``."""
    return lambda config: config.cib is not None and any(one.type in types for one in config.cib.primitives)


def _shares_gfs(config: SourceConfig) -> bool:
    """Whether several nodes have a GFS2 at once; one at a time needs no locks."""
    return config.cib is not None and any(one.type == "Filesystem" and one.clone is not None
                                            and one.value("fstype") == "gfs2" for one in config.cib.resources)


_READ_ONLY = r"(super[-_])?read[-_]only\s*=\s*(?i:1|on|true)\b"


def _stays_read_only(config: SourceConfig) -> bool:
    """Whether all MySQL servers are read-only, are no mere replicas, and nothing lifts it where the address is."""
    texts = [one.source.text for one in config.files]
    servers = [text for text in texts if re.search(r"^\s*\[(mysqld|mariadb|server)", text, re.MULTILINE)]
    scripts = {name.rpartition("/")[2] for text in texts
               for name in re.findall(r"^\s*notify\w*\s+[\"']?([^\s\"']+)", text, re.MULTILINE)}
    if (not all(re.search(rf"^\s*{_READ_ONLY}", text, re.MULTILINE) for text in servers)
            or scripts - {one.basename for one in config.files}
            or any(re.search(r"read_only\s*=\s*(0|off|false)", text, re.IGNORECASE) for text in texts)):
        return False
    if config.cib is None:  # who numbers its records in steps takes writes, as the other one does
        return len(servers) > 1 and all(re.search(r"auto.increment.increment", text) for text in servers)
    return not any(config.cib.is_promotable(one) for one in config.cib.clones) and any(
        one.type == "Filesystem" and one.clone is None for one in config.cib.resources)


def _is_fenced(config: SourceConfig) -> bool:
    return config.cib is not None and bool(config.cib.devices)


#: (a line that is wrong, of which clusters, what follows, whose word that is)
_LINES = (
    (r"HandlePowerKey\s*=\s*(poweroff|reboot|halt)", _is_fenced,
     "a node that is fenced shuts down in its own time, and may write for minutes: ignore is what fencing needs"),
    (r"enable_fencing\s*=\s*0", _has("controld"),
     "DLM gives the locks of a lost node away before it is fenced: two nodes write to one file"),
    (r"node\.session\.timeo\.replacement_timeout\s*=\s*(-1|0|\d{4,})\b", _has("iscsi"),
     "when the storage is cut off, writes wait for it nearly for ever: no monitor fails in time"),
    (r"log_mode\s*=\s*overwrite", _has("SAPHana", "SAPHanaController"),
     "HANA keeps no log: the other site can't be registered, and there is nobody to take over"),
    (r"SBD_STARTMODE\s*=\s*[\"']?(?!always|clean)\w+", _is_fenced, "there are always and clean: sbd does not start"),
    (r"SBD_TIMEOUT_ACTION\s*=\s*[\"']?(?!.*(reboot|off|crashdump))\S+", _is_fenced,
     "a node that lost its disk is not reset"),
    (r"SBD_WATCHDOG_DEV\s*=\s*[\"']?/dev/(?!watchdog)\S+", _is_fenced, "that is no watchdog: nobody resets the node"),
    (r"SBD_WATCHDOG\s*=\s*[\"']?(no|false|off|0)\b", _is_fenced, "sbd uses no watchdog: nobody resets the node"),
    (r"ON_BOOT\s*=\s*[\"']?start", _has("VirtualDomain"),
     "a node that boots starts the machines that it had, beside the cluster: one runs on two nodes"),
    (r".*<driver\b[^>]*\bcache=[\"']unsafe", _has("VirtualDomain"),
     "what the machine has written to its disk is in the host's memory: a power cut loses it"),
    (r"Autostart\s*=\s*1", _has("SAPInstance", "SAPDatabase", "SAPStartSrv", "SAPHana", "SAPHanaController"),
     "a node that boots starts the instance beside the cluster: it runs on two nodes"),
    (r"Restart_Program_\d+\s*=.*\$\(_(EN|ENQ|ER|ENQR)\)", _has("SAPInstance"),
     "the enqueue server is started again in its place, without its locks: Start_Program leaves it to the cluster"),
    (r".*\bpc\.ignore_(sb|quorum)\s*=\s*(true|yes|on|1)\b", lambda _: True,
     "each half of a split takes writes: two databases, of which one is thrown away"),
    (r"recovery_target_timeline\s*=\s*'?(current|\d+)", _has("pgsql", "pgsqlms"),
     "a replica stays with the lost primary's history, and does not follow the new one: latest does"),
    (_READ_ONLY, _stays_read_only,
     "nothing lifts it where the address is, and whoever has that is told the same: nobody can write"),
    (r"innodb[-_]force[-_]recovery\s*=\s*[1-6]", lambda _: True,
     "that is for saving what is left of a broken database: nobody can write after a start"),
    (r"[^#]*\block_nolock\b", _shares_gfs, "the nodes do not ask each other for locks: two write to one file, and the "
                                           "file system breaks"),
    (r"PCMK_fail_fast\s*=\s*[\"']?never", _is_fenced, "a node whose Pacemaker died is not reset"),
)


@rule("node-file-wrong", "logind.conf(5), dlm.conf(5), iscsid.conf, global.ini, sbd(8)", SHOWN_BY_POWER_LOSS)
def wrong(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A setting of the nodes by which fencing, or the storage, does not do what the cluster waits for."""
    for source, number, line in numbered_lines(config.files):
        for pattern, is_so, why in _LINES:
            if re.match(rf"\s*{pattern}", line) and is_so(config):
                yield diagnostic_at(source.at(number), message=f"{' '.join(line.partition('#')[0].split())}: {why}")


@rule("nfs-waits", "nfs.conf(5), nfsd: grace-time, host", SHOWN_BY_POWER_LOSS)
def nfs(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An NFS server that lets nobody write for longer than the service may be away, or that clients don't reach."""
    moved = floating_anywhere(config)
    for file in config.service_files:
        told = read_ini(file).options
        value, place = told.get(("nfsd", "grace-time"), ("", ""))
        if (seconds(value) or 0.0) > _GRACE:
            yield diagnostic_at(place, message=f"grace-time is {value} s: for as long after a failover no client may open or lock a "
                                 f"file; {_GRACE:g} s are usual")
        off = {word.removeprefix("vers"): its for (section, word), (value, its) in told.items()
               if section == "nfsd" and re.match(r"vers[\d.]+$", word)
               and value.lower() in FALSE}
        for source, number, line in numbered_lines(config.files if off else ()):
            match = re.search(r"(?:^[^#]*\snfs4?\s.*|type=[\"']?nfs4?\b.*|-t nfs4?\b.*)\b(?:nfs)?vers=([\d.]+)", line)
            is_ours = match and any(re.search(rf"(?<![\d.]){re.escape(one)}:", line) for one in moved)
            version = next((its for its in (match[1], match[1].partition(".")[0]) if its in off), "") if is_ours else ""
            if version:
                yield diagnostic_at(off[version], source.at(number), message=f"vers{version} is off, and clients mount by version "
                                                               f"{match[1]}: they are refused")
        value, place = told.get(("nfsd", "host"), ("", ""))
        if value and moved and value not in moved and re.match(r"127\.|localhost|[\d.]+$", value):
            yield diagnostic_at(place, message=f"the server listens on {value}, and not where its address is "
                                 f"({', '.join(sorted(moved))}): no client reaches it after a failover")
