"""Convert the track scripts of keepalived.conf. A check of a local proxy becomes HAProxy; others get a note.

In the notes, "the source" is the user's configuration, and "not expressed" means that the topology has no equivalent.
A director is a node that runs keepalived.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from fenceline.config.convert.draft import Draft
from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.source import Source
from fenceline.model.units import format_duration

#: Blocks that track a process without a script.
PROCESS_TRACKERS = ("vrrp_track_process", "vrrp_process")
BACKENDS = ("www1", "www2")
_WEB_SERVER_NAME = re.compile(
    r"haproxy|nginx|tengine|openresty|apache|httpd?\b|http_|caddy|traefik|envoy|varnish|squid"
)


def import_proxy(
    draft: Draft,
    source: Source,
    root: Directive,
    instance: Directive,
    is_balanced: bool,
    ranks: Sequence[tuple[int, bool]],
) -> dict[str, Any] | None:
    """Return an HAProxy resource if the instance tracks a local proxy and IPVS does not balance its addresses.

    Everything else that the instance tracks gets a note. ``ranks`` is (priority, never preempts) for each director,
    highest first.
    """
    proxy = None
    scripts = {
        directive.words[1]: directive
        for directive in root.all("vrrp_script", *PROCESS_TRACKERS)
        if len(directive.words) > 1
    }
    for directive in instance.inside("track_interface"):
        weight = directive.words[directive.words.index("weight") + 1] if "weight" in directive.words[:-1] else "0"
        effect = f"changes its priority by {weight}" if weight != "0" else "releases its addresses"
        draft.note(
            source.at(directive.line),
            f"track_interface {' '.join(directive.words)}: not expressed: the director {effect} "
            f"when {directive.name} goes down",
        )
    for tracked in instance.inside("track_script", "track_process"):
        script = scripts.get(tracked.name)
        location = source.at((script or tracked).line)
        command = script.last("script", "process") if script else None
        if script is None or command is None:
            draft.note(location, f"{tracked.name} is tracked: no such vrrp_script with a script")
        elif is_balanced or not is_web_check(tracked.name, command.value):
            options = "".join(
                f", {' '.join(directive.words)}"
                for directive in script.body or ()
                if directive.name not in ("script", "process")
                and not (directive.name == "weight" and "weight" in tracked.words)
            )
            options += f", {' '.join(tracked.words[1:])}" if tracked.words[1:] else ""
            draft.note(
                location,
                f"{script.name} {tracked.name} ({command.value}{options}): not expressed: this check does not move "
                "the addresses in the topology",
            )
        elif proxy is not None:
            draft.note(
                location,
                f"{script.name} {tracked.name} ({command.value}): not expressed: the proxy has a check already",
            )
        else:
            proxy = _checked_proxy(draft, source, script, tracked, ranks)
    return proxy


def is_web_check(name: str, command: str) -> bool:
    """Return whether the check ``name``, which runs ``command``, monitors a proxy or web server on the director."""
    return bool(_WEB_SERVER_NAME.search(f"{name} {command}".lower()))


def _reason_address_is_kept(ranks: Sequence[tuple[int, bool]], weight: str) -> str:
    """Return why the first director keeps its address when a check with ``weight`` fails, or "" if it does not."""
    if not re.fullmatch(r"[+-]?\d{1,3}", weight) or not int(weight):
        return ""
    change, first_priority = int(weight), ranks[0][0]
    next_priority, has_nopreempt = ranks[:2][-1]  # the first director itself if no other is known
    if len(ranks) > 1 and first_priority + min(change, 0) >= next_priority + max(change, 0):
        return f"as {first_priority} and {next_priority} are too far apart"
    return "as the next one has nopreempt" if has_nopreempt else ""


def _checked_proxy(
    draft: Draft, source: Source, script: Directive, tracked: Directive, ranks: Sequence[tuple[int, bool]]
) -> dict[str, Any]:
    """Return the HAProxy resource that ``script`` monitors."""
    interval = script.last("interval")
    if interval:
        seconds = max(draft.parse_seconds(interval.value, source.at(interval.line)), 1.0)
        draft.raw["stack"]["check_interval"] = format_duration(seconds)
    weight = script.last("weight")
    tracked_weight = tracked.words[tracked.words.index("weight") + 1] if "weight" in tracked.words[:-1] else ""
    effective_weight = tracked_weight or (weight.value if weight else "0")
    if effective_weight != "0":  # the topology has no weights: there, a failed check always releases the address
        draft.note(
            source.at((tracked if tracked_weight else weight or tracked).line),
            f"weight {effective_weight}: "
            + (
                f"a failed check moves no address in the source, {reason}; in the topology it does"
                if (reason := _reason_address_is_kept(ranks, effective_weight))
                else "the instance releases its address when the check fails"
            ),
        )
    if "reverse" in (*tracked.words, *(weight.words if weight else ())):
        draft.note(
            source.at(tracked.line),
            "reverse: in the source the address moves when the check succeeds, in the topology when it fails",
        )
    for directive in script.all("fall", "rise"):
        if directive.value != "1":
            draft.note(
                source.at(directive.line), f"{directive.name} {directive.value}: one result is enough in the topology"
            )
    draft.note_unknown(
        source, script, frozenset({"script", "process", "interval", "weight", "fall", "rise", "user", "timeout"})
    )
    servers = [draft.helper_node(name, "real-server") for name in BACKENDS]
    command = script.last("script", "process")
    assert command is not None  # import_proxy checked it
    is_haproxy = "haproxy" in f"{script.value} {command.value}"
    subject = (
        "haproxy.cfg is not read: the proxy" if is_haproxy else "the tracked application is replaced by HAProxy, which"
    )
    draft.note(source.at(script.line), f"{subject} forwards requests to {' and '.join(servers)}, port 80")
    return {"kind": "daemon", "name": "haproxy", "real_servers": servers}
