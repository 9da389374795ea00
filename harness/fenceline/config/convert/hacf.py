"""ha.cf, line by line, and what it says of the cluster where Pacemaker runs the resources; see ha.cf(5)."""

from __future__ import annotations

from dataclasses import dataclass

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.values import FALSE
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source

#: Directives that say nothing of what the cluster does when something fails.
SILENT = frozenset({"logfile", "debugfile", "logfacility", "use_logd", "conn_logd_time", "debug", "coredumps",
                    "compression", "compression_threshold", "traditional_compression", "apiauth", "hopfudge",
                    "autojoin", "baud", "syslogmsgfmt"})
MEDIA = ("ucast", "mcast", "bcast")
_BEFORE = {"udp": "bcast"}  # what it was called


@dataclass(frozen=True, slots=True)
class Line:
    """The arguments of a directive, and where it stands."""

    text: str
    place: str


def directives_of(source: Source) -> dict[str, list[Line]]:
    """{directive: [its arguments, a line each]}."""
    found: dict[str, list[Line]] = {}
    for number, line in enumerate(source.text.splitlines(), 1):
        words = line.partition("#")[0].split()
        if words:
            name = words[0].lower()
            found.setdefault(_BEFORE.get(name, name), []).append(Line(" ".join(words[1:]), source.at(number)))
    return found


def messaging(draft: Draft, source: Source) -> Directive:
    """What a corosync.conf would say of a cluster that Pacemaker runs on heartbeat's messages (``crm respawn``): the
    members, the links, and after how long a node is dead. The rest is a note.

    Raises:
        FencelineError: a time is none.
    """
    settings = directives_of(source)

    def said(name: str, value: str, line: Line) -> Directive:
        return Directive((name, value), int(line.place.rpartition(":")[2]))
    totem = [Directive(("version", "2"), 1), Directive(("token_coefficient", "0"), 1)]
    for line in settings.get("deadtime", ())[-1:]:
        totem.append(said("token", str(round(1000 * draft.parse_seconds(line.text, line.place))), line))
        draft.note(line.place, f"deadtime {line.text}: Corosync's token in its place")
    if "deadtime" not in settings:
        totem.append(Directive(("token", "30000"), 1))
        draft.note(source.name, "deadtime is not there: 30s, as heartbeat takes it: Corosync's token in its place")
    links = len({device for word in MEDIA for line in settings.get(word, ())
                 for device in (line.text.split() if word == "bcast" else line.text.split()[:1])})
    nodes = [(name, line) for line in settings.get("node", ()) for name in line.text.split()]
    members = [Directive(("node",), int(line.place.rpartition(":")[2]), [
        said("name", name, line), *(said(f"ring{number}_addr", name, line) for number in range(max(1, links)))])
        for name, line in nodes]
    quorum = [Directive(("provider", "corosync_votequorum"), 1)]
    quorum += [Directive(("two_node", "1"), 1)] if len(nodes) == 2 else []
    for word, lines in settings.items():
        if word not in ("node", "deadtime", "crm", "pacemaker", *MEDIA, *SILENT):
            for line in lines:
                draft.note(line.place, f"{word} {line.text}: of heartbeat: not expressed")
    body = [Directive(("totem",), 1, totem), Directive(("quorum",), 1, quorum)]
    return Directive((), 1, [*body, *([Directive(("nodelist",), 1, members)] if members else [])])


def runs_pacemaker(source: Source) -> bool:
    """Whether ha.cf leaves the resources to Pacemaker, so that there is no haresources."""
    told = directives_of(source)
    return any(line.text.lower() not in FALSE for word in ("crm", "pacemaker")
               for line in told.get(word, ()))
