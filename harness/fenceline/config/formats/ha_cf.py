"""Parse ha.cf, and translate it to a corosync.conf for clusters that run Pacemaker on Heartbeat; see ha.cf(5)."""

from __future__ import annotations

import re
from dataclasses import dataclass

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Location, Source
from fenceline.core.errors import FencelineError
from fenceline.model import booleans
from fenceline.model.units import parse_duration

#: Directives that do not affect how the cluster reacts to failures.
IRRELEVANT_DIRECTIVES = frozenset(
    {
        "logfile",
        "debugfile",
        "logfacility",
        "use_logd",
        "conn_logd_time",
        "debug",
        "coredumps",
        "compression",
        "compression_threshold",
        "traditional_compression",
        "apiauth",
        "hopfudge",
        "autojoin",
        "baud",
        "syslogmsgfmt",
    }
)
MEDIA = ("ucast", "mcast", "bcast")
_ALIASES = {"udp": "bcast"}  # obsolete name: current name
_UNITS_S = {"us": 1e-6, "ms": 1e-3, "se": 1.0, "m": 60.0, "hr": 3600.0}
TIMES = ("keepalive", "warntime", "deadtime", "initdead", "deadping")


@dataclass(frozen=True, slots=True)
class HaCfLine:
    """The arguments of a directive, and its location."""

    text: str
    location: Location

    @property
    def seconds(self) -> float:
        """The argument as a duration, which may have one of Heartbeat's units. Raises FencelineError if it is none."""
        if match := re.fullmatch(r"(\d{1,12})\s*([mu]s(?:ec)?|sec|m|hr)", self.text.lower()):
            return int(match[1]) * _UNITS_S[match[2][:2]]
        try:
            return parse_duration(self.text)
        except ValueError as error:
            raise FencelineError(f"{self.location}: {error}") from error


def parse_ha_cf(source: Source) -> dict[str, list[HaCfLine]]:
    """Return {directive name: its lines}."""
    directives: dict[str, list[HaCfLine]] = {}
    for number, line in enumerate(source.text.splitlines(), 1):
        words = line.partition("#")[0].split()
        if words:
            name = words[0].lower()
            directives.setdefault(_ALIASES.get(name, name), []).append(HaCfLine(" ".join(words[1:]), source.at(number)))
    return directives


def as_corosync_conf(notes: NoteCollector, source: Source) -> Directive:
    """Return the corosync.conf equivalent of ha.cf with ``crm respawn``: the members, links and failure timeout.

    Other directives that matter get a note.

    Raises:
        FencelineError: If a duration is invalid.
    """
    settings = parse_ha_cf(source)

    def directive(name: str, value: str, line: HaCfLine) -> Directive:
        return Directive((name, value), line.location.line)

    totem = [Directive(("version", "2"), 1), Directive(("token_coefficient", "0"), 1)]
    for line in settings.get("deadtime", ())[-1:]:
        totem.append(directive("token", str(round(1000 * line.seconds)), line))
    if "deadtime" not in settings:
        totem.append(Directive(("token", "30000"), 1))
    links = len(
        {
            device
            for key in MEDIA
            for line in settings.get(key, ())
            for device in (line.text.split() if key == "bcast" else line.text.split()[:1])
        }
    )
    nodes = [(name, line) for line in settings.get("node", ()) for name in line.text.split()]
    members = [
        Directive(
            ("node",),
            line.location.line,
            [
                directive("name", name, line),
                *(directive(f"ring{number}_addr", name, line) for number in range(max(1, links))),
            ],
        )
        for name, line in nodes
    ]
    quorum = [Directive(("provider", "corosync_votequorum"), 1)]
    quorum += [Directive(("two_node", "1"), 1)] if len(nodes) == 2 else []
    for key, lines in settings.items():
        if key not in ("node", "deadtime", "crm", "pacemaker", *MEDIA, *IRRELEVANT_DIRECTIVES):
            for line in lines:
                notes.note(line.location, f"{key} {line.text}: only Heartbeat has this setting")
    body = [Directive(("totem",), 1, totem), Directive(("quorum",), 1, quorum)]
    return Directive((), 1, [*body, *([Directive(("nodelist",), 1, members)] if members else [])])


def runs_pacemaker(source: Source) -> bool:
    """Return whether ha.cf leaves the resources to Pacemaker, so that haresources is not used."""
    directives = parse_ha_cf(source)
    return any(
        not booleans.HEARTBEAT.is_false(line.text) for key in ("crm", "pacemaker") for line in directives.get(key, ())
    )
