"""Rules for ha.cf and authkeys: timing, links, STONITH, and differences between the nodes' copies."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from fenceline.config.formats.cib.fencing import TEST_ONLY_AGENTS
from fenceline.config.formats.cib.values import parse_seconds
from fenceline.config.lint.diagnostic import (
    SHOWN_BY_COLD_START,
    SHOWN_BY_LINK_LOSS,
    SHOWN_BY_PARTITION,
    Diagnostic,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.heartbeat.haresources import misspelled_nodes
from fenceline.config.source.line_files import LineFile
from fenceline.config.source.source_config import SourceConfig

_SHOWN_BY_PAUSE = "the active node is paused briefly, or is overloaded"
_IMPLAUSIBLE_DEADTIME_S = 600.0  # a value this large was meant as milliseconds


class _Time(NamedTuple):
    seconds: float
    location: str


def _time_setting(settings: LineFile, directive: str) -> _Time | None:
    """Return the last value of a time directive in ha.cf, or None if it is missing or invalid."""
    entries = settings.all(directive)
    if not entries:
        return None
    line, arguments = entries[-1]
    seconds = parse_seconds(arguments[0]) if arguments else None
    return _Time(seconds, settings.at(line)) if seconds is not None else None


@rule("deadtime", "ha.cf(5): warntime is less than deadtime", _SHOWN_BY_PAUSE)
def check_deadtime(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """deadtime is not longer than warntime, is shorter than three heartbeats, or lacks its unit."""
    locations, text = [], ""
    for file in config.ha_cf:
        dead, warn, beat = (_time_setting(file, directive) for directive in ("deadtime", "warntime", "keepalive"))
        if dead and warn and dead.seconds <= warn.seconds:
            locations += [dead.location, warn.location]
            text = (
                f"deadtime {dead.seconds:g} s is not longer than warntime {warn.seconds:g} s: no late heartbeat is "
                "ever logged"
            )
        if dead and beat and dead.seconds < 3 * beat.seconds and "three beats" not in text:
            locations += [dead.location, beat.location]
            text += f"{'; ' if text else ''}deadtime is less than three beats of {beat.seconds:g} s"
        elif text and dead and beat:
            text += f" before the peer is fenced, after {dead.seconds / beat.seconds:g} beats of {beat.seconds:g} s"
            break
        if dead and dead.seconds >= _IMPLAUSIBLE_DEADTIME_S and not text:
            locations = [dead.location]
            text = (
                f"deadtime is {dead.seconds:g} s (a number without a unit means seconds): it takes that long to "
                "detect a lost node"
            )
            break
    if locations:
        # Also report the same lines in the other nodes' files.
        times = {
            directive: [setting.location for file in config.ha_cf if (setting := _time_setting(file, directive))]
            for directive in ("deadtime", "warntime", "keepalive")
        }
        yield diagnostic_at(
            *locations,
            *(location for same in times.values() if not set(locations).isdisjoint(same) for location in same),
            message=text,
        )


@rule("deadtime-short", "ha.cf(5), deadtime: choose it from the warntime messages logged under load", _SHOWN_BY_PAUSE)
def check_short_deadtime(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """deadtime is below one second, so a briefly overloaded node is declared dead."""
    too_short = [dead for file in config.ha_cf if (dead := _time_setting(file, "deadtime")) and dead.seconds < 1]
    if too_short:
        yield diagnostic_at(
            *(location for _, location in too_short),
            message=(
                f"deadtime is {too_short[0].seconds:g} s: a node that is busy for that long is declared dead, and "
                "both nodes run the services"
            ),
        )


@rule("initdead", "ha.cf(5): initdead is at least twice deadtime", SHOWN_BY_COLD_START)
def check_initdead(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """initdead is less than twice deadtime, so a slowly booting peer is declared dead."""
    too_short = [
        (initial, dead)
        for file in config.ha_cf
        if (initial := _time_setting(file, "initdead"))
        and (dead := _time_setting(file, "deadtime"))
        and initial.seconds < 2 * dead.seconds
    ]
    if not too_short:
        return
    initial, dead = too_short[0]
    if initial.seconds >= dead.seconds:
        yield diagnostic_at(
            initial.location,
            dead.location,
            is_note=True,
            message=(
                f"initdead {initial.seconds:g} s is less than twice deadtime {dead.seconds:g} s: the network and the "
                "peer need more time when the whole cluster starts"
            ),
        )
    else:
        yield diagnostic_at(
            *(location for pair in too_short for _, location in pair),
            message=(
                f"initdead {initial.seconds:g} s is shorter than deadtime {dead.seconds:g} s: at startup the peer is "
                "declared dead too early"
            ),
        )


@rule("heartbeat-not-fenced", "ha.cf(5): stonith, stonith_host", SHOWN_BY_PARTITION)
def heartbeat_not_fenced(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Heartbeat has no STONITH configuration, or no other node can fence one of the nodes."""
    storage_lines = [
        tokens
        for file in config.haresources
        for _, tokens in file.lines
        if any(token.startswith(("Filesystem::", "drbddisk::", "LVM::")) for token in tokens)
    ]
    for file in config.ha_cf[:1]:
        if not file.all("stonith") and not file.all("stonith_host"):
            uses_drbd = any(token.startswith("drbddisk::") for tokens in storage_lines for token in tokens)
            if uses_drbd:
                damage = ", and each writes to its own DRBD replica"
            else:
                damage = ", and mount the same disk" if storage_lines else ""
            yield diagnostic_at(
                file.source.at(1),
                message=f"no stonith is configured: in a split brain both nodes run the services{damage}",
            )
    locations = [file.at(line) for file in config.ha_cf for line, _ in file.all("stonith_host")]
    targets_by_node = {name: _fence_targets(config, name) for name in config.members}
    # Another rule reports a node name that is missing from one of the files.
    known = (
        set.intersection(*({name for _, tokens in file.all("node") for name in tokens} for file in config.ha_cf))
        if config.ha_cf
        else set()
    )
    unfenced = [
        name
        for name in targets_by_node
        if locations
        and name in known - misspelled_nodes(config).keys()
        and not any(
            targets is None or name.split(".")[0] in targets
            for other, targets in targets_by_node.items()
            if other != name
        )
    ]
    if unfenced:
        yield diagnostic_at(
            *locations,
            message=(
                f"no other node can fence {' and '.join(sorted(unfenced))}: when it is lost, its services are "
                "started although they may still run there"
            ),
        )


def _fence_targets(config: SourceConfig, name: str) -> set[str] | None:
    """Return the nodes that the node ``name`` can fence, or None if it can fence all or the answer is unknown.

    Only ``external/`` plugins take the target as their first argument. Each node may have its own ha.cf.
    """
    own_file = next((file for file in config.ha_cf if file.node == name), None)
    entries = [
        arguments
        for file in ([own_file] if own_file else config.ha_cf)
        for _, arguments in file.all("stonith_host")
        if arguments and arguments[0].lower() in (name.lower(), "*")
    ]
    # The arguments of stonith_host are the host that fences, the plugin, and the plugin's parameters.
    has_unknown_targets = any(file.all("stonith") for file in config.ha_cf) or any(
        len(arguments) < 3 or not arguments[1].startswith("external/") for arguments in entries
    )
    if has_unknown_targets or (not entries and own_file is None):
        return None
    targets = {name.split(".")[0] for arguments in entries for name in arguments[2].split(",")}
    # For plugins other than IPMI, the first argument may be a list or something else.
    is_certain = all(arguments[1] == "external/ipmi" for arguments in entries)
    return targets if is_certain or targets & {member.split(".")[0] for member in config.members} else None


@rule("heartbeat-no-working-link", "ha.cf(5): ucast names the other node's address", SHOWN_BY_LINK_LOSS)
def check_heartbeat_links(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """ha.cf defines no heartbeat link, or both nodes send their unicast heartbeats to the same address."""
    for file in config.ha_cf:
        if not any(file.all(medium) for medium in ("ucast", "bcast", "mcast", "udp", "serial", "ucast6", "mcast6")):
            yield diagnostic_at(
                file.at(file.lines[0][0]), message="there is no ucast, bcast or mcast link: Heartbeat does not start"
            )
    # {interface: (location of the ucast line, destination addresses) for each node}
    ends_by_interface: dict[str, list[tuple[str, set[str]]]] = {}
    if len(config.ha_cf) == len(config.members) > 1:
        for file in config.ha_cf:
            lines = [(line, arguments) for line, arguments in file.all("ucast") if len(arguments) > 1]
            for interface in sorted({arguments[0] for _, arguments in lines}):
                ends_by_interface.setdefault(interface, []).append(
                    (
                        next(file.at(line) for line, arguments in lines if arguments[0] == interface),
                        {arguments[1] for _, arguments in lines if arguments[0] == interface},
                    )
                )
    for interface, ends in ends_by_interface.items():
        if len(ends) == len(config.ha_cf) and all(
            addresses == ends[0][1] and len(addresses) == 1 for _, addresses in ends
        ):
            yield diagnostic_at(
                *(location for location, _ in ends),
                message=(
                    f"ucast {interface}: both nodes send to {next(iter(ends[0][1]))}, which is one of them: the other "
                    "node receives nothing on this link"
                ),
            )


@rule("heartbeat-single-link", "ha.cf(5): several communication paths", SHOWN_BY_LINK_LOSS, severity="note")
def check_single_heartbeat_link(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Heartbeat has only one link, so a single cable or switch failure partitions the cluster."""
    for file in config.ha_cf[:1]:
        lines_by_device = {
            device: line
            for medium in ("ucast", "bcast", "mcast", "serial")
            for line, arguments in file.all(medium)
            for device in (arguments if medium == "bcast" else arguments[:1])
        }
        if len(lines_by_device) == 1:
            yield diagnostic_at(
                *map(file.at, lines_by_device.values()),
                message=(
                    "Heartbeat has only one link: unless it is a bond, the failure of one cable or switch partitions "
                    "the cluster"
                ),
            )


@rule("heartbeat-multicast-differs", "ha.cf(5), mcast: group and port are the same on all nodes", SHOWN_BY_LINK_LOSS)
def check_multicast_groups(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The nodes use different multicast groups or ports."""
    groups = [(file.at(line), arguments[1:3]) for file in config.ha_cf for line, arguments in file.all("mcast")]
    unmatched = [(location, group) for location, group in groups if sum(other == group for _, other in groups) == 1]
    if len(config.ha_cf) > 1 and len(unmatched) == 2:
        yield diagnostic_at(
            *(location for location, _ in reversed(unmatched)),
            message=(
                f"mcast is {' '.join(unmatched[1][1])} here but {' '.join(unmatched[0][1])} on the other node: the "
                "nodes cannot hear each other on this link"
            ),
        )


@rule(
    "heartbeat-test-only-stonith",
    "the plugin's own description: for tests only",
    "no scenario: the test cluster uses external/ipmi",
)
def check_test_only_stonith(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """The STONITH plugin is meant for tests, or needs a person to confirm."""
    for file in config.ha_cf:
        for directive, plugin_index in (("stonith_host", 1), ("stonith", 0)):
            for line, arguments in file.all(directive):
                if arguments[plugin_index : plugin_index + 1] and arguments[plugin_index] in TEST_ONLY_AGENTS:
                    yield diagnostic_at(
                        file.at(line),
                        message=(
                            f"{directive}: {arguments[plugin_index]} does not fence reliably and is meant for tests "
                            "only"
                        ),
                    )
