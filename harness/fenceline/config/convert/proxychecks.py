"""What the scripts of a keepalived.conf look after: a proxy on the director, or something that a topology has not."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source
from fenceline.model.units import format_duration

#: What looks after a process without a script.
PROCESSES = ("vrrp_track_process", "vrrp_process")
_PROXIES = ("www1", "www2")
_WEB = re.compile(r"haproxy|nginx|tengine|openresty|apache|httpd?\b|http_|caddy|traefik|envoy|varnish|squid")


def import_proxy(draft: Draft, source: Source, root: Directive, instance: Directive, is_balanced: bool,
                 ranks: Sequence[tuple[int, bool]]) -> dict[str, Any] | None:
    """HAProxy, if a script of the instance looks after it, and its addresses are not balanced by IPVS; every other
    thing that it tracks is a note. ``ranks``: (priority, whether it never preempts) of each director, highest first."""
    found = None
    scripts = {one.words[1]: one for one in root.all("vrrp_script", *PROCESSES) if len(one.words) > 1}
    for one in instance.inside("track_interface"):
        weight = one.words[one.words.index("weight") + 1] if "weight" in one.words[:-1] else "0"
        what = f"has another priority, by {weight}," if weight != "0" else "gives its addresses away"
        draft.note(source.at(one.line), f"track_interface {' '.join(one.words)}: not expressed: the director {what} "
                                        f"when {one.name} goes down")
    for tracked in instance.inside("track_script", "track_process"):
        script = scripts.get(tracked.name)
        place = source.at((script or tracked).line)
        command = script.last("script", "process") if script else None
        if command is None:
            draft.note(place, f"{tracked.name} is tracked: no such vrrp_script with a script")
        elif is_balanced or not is_web(tracked.name, command.value):
            told = "".join(f", {' '.join(one.words)}" for one in script.body or () if one.name not in (
                "script", "process") and not (one.name == "weight" and "weight" in tracked.words))
            told += f", {' '.join(tracked.words[1:])}" if tracked.words[1:] else ""
            draft.note(place, f"{script.name} {tracked.name} ({command.value}{told}): not expressed: the director does "
                              "not give its addresses away by it")
        elif found is not None:
            draft.note(place, f"{script.name} {tracked.name} ({command.value}): not expressed: the proxy has a "
                              "check already")
        else:
            found = _checked_proxy(draft, source, script, tracked, ranks)
    return found


def is_web(name: str, command: str) -> bool:
    """Whether the check ``name``, which runs ``command``, looks after a proxy or a web server on the director."""
    return bool(_WEB.search(f"{name} {command}".lower()))


def _stays(ranks: Sequence[tuple[int, bool]], weight: str) -> str:
    """Why the first director keeps its address though a check of that ``weight`` fails; empty where it does not."""
    if not re.fullmatch(r"[+-]?\d{1,3}", weight) or not int(weight):
        return ""
    points, (first, _), (other, waits) = int(weight), ranks[0], ranks[:2][-1]
    if len(ranks) > 1 and first + min(points, 0) >= other + max(points, 0):
        return f"as {first} and {other} are too far apart"
    return "as the next one has nopreempt" if waits else ""


def _checked_proxy(draft: Draft, source: Source, script: Directive, tracked: Directive,
                   ranks: Sequence[tuple[int, bool]]) -> dict[str, Any]:
    """The HAProxy that ``script`` looks after."""
    interval = script.last("interval")
    if interval:
        seconds = max(draft.parse_seconds(interval.value, source.at(interval.line)), 1.0)
        draft.raw["stack"]["check_interval"] = format_duration(seconds)
    weight = script.last("weight")
    own = tracked.words[tracked.words.index("weight") + 1] if "weight" in tracked.words[:-1] else ""
    points = own or (weight.value if weight else "0")
    if points != "0":
        draft.note(source.at((tracked if own else weight or tracked).line), f"weight {points}: " + (
            f"a check that fails moves no address there, {why}; here it does"
            if (why := _stays(ranks, points)) else "the instance gives its address away when the check fails"))
    if "reverse" in (*tracked.words, *(weight.words if weight else ())):
        draft.note(source.at(tracked.line), "reverse: there the address moves when the check succeeds: here when it "
                                            "fails")
    for one in script.all("fall", "rise"):
        if one.value != "1":
            draft.note(source.at(one.line), f"{one.name} {one.value}: once counts here")
    draft.note_unknown(source, script, frozenset({"script", "process", "interval", "weight", "fall", "rise", "user",
                                                   "timeout"}))
    servers = [draft.helper_node(name, "real-server") for name in _PROXIES]
    is_its_own = "haproxy" in f"{script.value} {script.last('script', 'process').value}"
    what = "haproxy.cfg is not read: the proxy" if is_its_own else "what it looks after is HAProxy here, which"
    draft.note(source.at(script.line), f"{what} hands requests to {' and '.join(servers)}, port 80")
    return {"kind": "daemon", "name": "haproxy", "real_servers": servers}
