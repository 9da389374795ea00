"""What the nodes start by themselves when they boot, though it is the cluster's: it runs, or is mounted, on all."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from fenceline.config.source.cib_view import Primitive
from fenceline.config.lint.diagnostic import SHOWN_BY_MOVE, SHOWN_BY_REJOIN, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.lint.addresses import floating_anywhere

#: Units that do what an agent does under another name.
_UNITS = {"apache": ("httpd", "apache2"), "mysql": ("mysql", "mysqld", "mariadb"), "mariadb": ("mariadb", "mysql"),
          "pgsql": ("postgresql",), "nfsserver": ("nfs-server", "nfs", "nfs-kernel-server"), "drbd": ("drbd",)}
_SWITCHES = re.compile(r"\b(?:systemctl\s+(?:--\S+\s+)*(enable|reenable|disable|mask)|update-rc\.d|chkconfig)\s+"
                       r"([^;|&\n\"'#]+)")
#: Files by which a node does something by itself, and what they may do there.
_ITSELF = re.compile(r"logrotate|cron|rc\.local|monit")
_STARTS = re.compile(r"systemctl\s+(?:-\S+\s+)*(?:start|restart)\s+([\w@.-]+)|service\s+([\w@.-]+)\s+(?:start|restart)|"
                     r"init\.d/([\w-]+)\s+(?:start|restart)")
_NETWORK = re.compile(r"ifcfg-|network/interfaces|interfaces\.d|netplan|\.network$|\.nmconnection$|rc\.local")
_OFF = frozenset({"off", "disable", "mask", "remove", "--del"})


def _units(resources: Iterable[Primitive]) -> dict[str, str]:
    """{a unit of systemd: which of ``resources`` starts it}"""
    return {name: one.id for one in resources
            for name in (one.type.removesuffix(".service"), *_UNITS.get(one.type, ()))}


@cib_rule("enabled-at-boot", "Pacemaker Explained: what the cluster manages must not be started by the system",
          SHOWN_BY_REJOIN)
def enabled(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A unit that a script enables, and does not disable later, though the cluster has it as a resource."""
    units = _units(config.cib.resources)
    found: dict[str, str] = {}
    for source, number, line in numbered_lines(config.files):
        for match in _SWITCHES.finditer(line.partition("#")[0]):
            words = [match[1] or "", *match[2].split()]
            for name in (word.removesuffix(".service") for word in words[1:]):
                if name in units and _OFF & set(words):
                    found.pop(name, None)
                elif name in units:
                    found[name] = source.at(number)
    for name, place in found.items():
        yield diagnostic_at(place, message=f"{name} is started by every node that boots, and is the cluster's ({units[name]}): it "
                             "runs where it must not")


@cib_rule("started-beside", "logrotate(8), cron(8), monit(1): restart starts what was stopped", SHOWN_BY_MOVE)
def beside(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A service that something else starts on the node which is not to have it."""
    units = _units(one for one in config.cib.resources if one.clone is None)
    for source, number, line in numbered_lines(one for one in config.service_files if _ITSELF.search(one.path_on_node or one.name)):
        for match in _STARTS.finditer(line.partition("#")[0]):
            name = next(filter(None, match.groups())).removesuffix(".service")
            if name in units:
                yield diagnostic_at(source.at(number), message=f"{match[0]}: that starts {name} ({units[name]}) where it must "
                                                 "not run, too: try-restart, or reload, does not")


@rule("address-at-boot", "Pacemaker, keepalived: the address that moves is configured by nobody else", SHOWN_BY_REJOIN)
def address(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An address that moves, and that the node's own network has as well."""
    there = floating_anywhere(config)
    for source, number, line in numbered_lines(one for one in config.service_files if _NETWORK.search(one.path_on_node or one.name)):
        match = re.match(r"\s*(?:(?:IPADDR|Address)\d*[=\s]+\"?([\d.]+)|addresses:|-\s|ip\s+a\w*\s+add\s)(.*)", line,
                         re.IGNORECASE)
        # others without their prefix are routers and name servers
        mine = there & {match[1], *re.findall(r"(?<![\d.])([\d.]+)/\d", match[2])} if match else set()
        if mine and not re.search(r"\blo\b", f"{line} {source.name}"):
            yield diagnostic_at(source.at(number), message=f"{mine.pop()} moves, and every node that boots with this file has it: "
                                             "two have it at once")


@cib_rule("container-at-boot", "docker run, podman run: --restart; ocf_heartbeat_docker(7): run_opts", SHOWN_BY_REJOIN)
def restarted(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A container that its engine starts by itself."""
    for one in config.cib.resources:
        match = re.search(r"--restart[= ](always|unless-stopped)", one.value("run_opts"))
        if one.type in ("docker", "podman") and match:
            yield diagnostic_at(one.parameters["run_opts"][1], message=f"{one.id}: {match[0]}: a node that boots starts the "
                                                         "container beside the cluster: it runs on two nodes")


@cib_rule("mounted-at-boot", "fstab(5): noauto; Pacemaker Explained", SHOWN_BY_REJOIN)
def mounted(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A line of fstab for a file system that the cluster mounts on one node."""
    mounts = {one.value("directory").rstrip("/"): one for one in config.cib.resources if one.type == "Filesystem"
              and one.clone is None and len(one.value("directory")) > 1}
    for source, number, line in numbered_lines(config.files):
        match = re.search(r"(?:^|[\"'\s])[\w=/.:-]+\s+(/\S+)\s+[a-z]\w+\s+([\w=,.-]+)(?:\s+\d)?", line)
        told = match and mounts.get(match[1].rstrip("/"))
        if told and ("fstab" in line or "fstab" in source.name) and not line.lstrip().startswith("#") \
                and "noauto" not in match[2].split(","):
            yield diagnostic_at(source.at(number),
                     message=f"{match[1]} is mounted by every node that boots (fstab without noauto), and is the "
                          f"cluster's ({told.id}): two nodes have it at once")
