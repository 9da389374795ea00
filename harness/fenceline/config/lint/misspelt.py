"""Names a letter away from those that there are: agents, units, folders; and numbers that are none."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator

from fenceline.config.adopt.applications import KNOWN_PORTS
from fenceline.config.source.typos import intended_name
from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, RULES, Diagnostic, diagnostic_at, cib_rule, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.formats.cib.agent_defaults import ADVISED_TIMEOUTS_S
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.lint.keepalived.health_checks import DAEMONS
from fenceline.config.lint.devices import BMCS
from fenceline.config.lint.needs import mount_point
from fenceline.config.lint.paths import is_under
from fenceline.config.lint.storage import mount_points

_UNITS = {*DAEMONS, *KNOWN_PORTS, "libvirtd", "smbd", "nmbd", "ctdb", "rpcbind", "chronyd", "iscsid", "multipathd",
          # a letter away from others, and there all the same
          "nfs-server", "chrony", "iscsi", "varnish"}
_AGENTS = {name.rpartition(":")[2] for name in ADVISED_TIMEOUTS_S}
#: {a class of agents: those that are known}
_KNOWN = {"stonith": {*BMCS, "fence_apc", "fence_apc_snmp", "fence_vmware_soap", "fence_vmware_rest", "fence_scsi",
                      "fence_mpath", "fence_virsh", "fence_xvm", "fence_sbd", "fence_kdump", "fence_zvm", "fence_rsb"},
          **dict.fromkeys(("systemd", "lsb", "service"), _UNITS)}
_SCORE = re.compile(r"[+-]?(\d+(\.\d*)?|INF(INITY)?)", re.IGNORECASE)  # what follows a dot is not read
_NUMBERS = ("migration-threshold", "resource-stickiness", "priority")
_TIMES = ("failure-timeout", "stonith-timeout", "cluster-recheck-interval", "dc-deadtime", "stonith-watchdog-timeout",
          "priority-fencing-delay")


@rule("agent-misspelt", "Pacemaker Explained, resource classes: the agent is a file of that name", SHOWN_BY_POWER_LOSS)
def agents(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An agent, or a unit, that there is not."""
    own = " ".join(one.source.text + one.name for one in config.service_files)
    scripts = {*_UNITS, "Filesystem", "IPaddr", "IPaddr2", "drbddisk", "LVM", "MailTo"}
    for file in config.haresources:
        for line, words in file.lines:
            for word in (word.partition("::")[0] for word in words[1:]):
                if (near := intended_name(word, scripts)) and word not in own:
                    yield diagnostic_at(file.at_word(line, word), message=f"there is no {word}, but {near}: it never starts")
    for one in config.cib.primitives if config.cib else ():
        known = _AGENTS if one.provider == "heartbeat" else _KNOWN.get(one.kind, ())
        near = intended_name(one.type.removesuffix(".service"), known)
        if near and one.type not in own:
            yield diagnostic_at(one.location, message=f"{one.id}: there is no {one.type}, but {near}: it never starts")


@cib_rule("no-number", "Pacemaker Explained: scores, times", SHOWN_BY_POWER_LOSS)
def numbers(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A score or a time that is none: it is 0, or the default."""
    cib = config.cib
    told = {place: (word, value) for settings in (cib.defaults, cib.properties, *(one.meta for one in cib.primitives))
            for word, (value, place) in settings.items()}
    for place, (word, value) in told.items():
        if value and ((word in _NUMBERS and not _SCORE.fullmatch(value))
                      or (word in _TIMES and parse_seconds(value) is None and not re.fullmatch(r"-\d+\w*|P.*", value))):
            yield diagnostic_at(place, message=f"{word} is {value}, which is no {'time' if word in _TIMES else 'number'}: it is "
                                 "ignored")
    for one in cib.constraints("rsc_location", "rsc_colocation", "rsc_order"):
        score = one.get("score")
        if score and not _SCORE.fullmatch(score):
            yield diagnostic_at(cib.at(one), message=f"{one.get('id')}: the score {score} is no number: it counts as 0")


@cib_rule("agents-folder-misspelt", "the agent's metadata; what moves is on the disk that moves", SHOWN_BY_POWER_LOSS)
def agents_folders(config: SourceConfig, budget: float) -> Iterator[Diagnostic]:
    """A path that an agent is told, a letter away from the folder that is mounted beside it."""
    cib = config.cib
    told = {place for one in RULES["not-on-its-disk"](config, budget) for place in one.locations}
    mounts = {folder: one for one in cib.resources if len(folder := mount_point(one)) > 3}
    for mount, brings in mounts.items():
        place = brings.parameters["pool" if brings.type == "ZFS" else "directory"][1]
        wrong = [(one.id, value, its) for one in cib.primitives_in[brings.top_level_id] if one is not brings
                 for value, its in one.parameters.values() if _is_meant_for(value, mount, mounts)]
        places = [its for _, _, its in wrong]
        if wrong and not told & {place, *places}:
            # where several say the same, the mount is wrong
            yield diagnostic_at(*((place, *places) if len(wrong) > 1 else (*places, place)),
                     message=f"{' and '.join(dict.fromkeys(name for name, _, _ in wrong))} is told {wrong[0][1]}, and "
                          f"{brings.id} is mounted on {mount}: there is nothing")


def _is_meant_for(path: str, mount: str, mounts: Collection[str]) -> bool:
    """Whether ``path``, which is on none of the ``mounts``, would be on ``mount`` but for a slip in its name."""
    parent, _, last = mount.rpartition("/")
    name = path.removeprefix(f"{parent}/").partition("/")[0]
    return (path.startswith(f"{parent}/") and bool(intended_name(name, (last,)))
            and not any(is_under(path, other) for other in mounts))


@rule("folder-misspelt", "the daemon's own file; what moves is on the disk that moves", SHOWN_BY_POWER_LOSS)
def folders(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A path that is on the disk which moves, but for one letter."""
    there = {one for one in mount_points(config) if one.count("/") > 1}
    # what the agents of a CIB are told has a rule of its own
    files = [*config.service_files, *(one for one in config.files if one.kind == "cluster.conf")]
    for source, number, line in numbered_lines(files if there else ()):
        for path in re.findall(r"(?<![\w/.:-])/[\w./-]*[\w/-]", line.partition("#")[0]):
            for mount in sorted(there):
                if not mount.startswith("/var") and _is_meant_for(path, mount, there):
                    yield diagnostic_at(source.at(number), message=f"{path} is on each node's own disk, and what moves is "
                                                     f"on {mount}: the other node has something else there, "
                                                     "or nothing")
