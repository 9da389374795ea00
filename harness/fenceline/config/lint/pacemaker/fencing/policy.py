"""Rules for fencing as a whole: whether it is enabled, which node survives a partition, and timeouts."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.formats.cib.fencing import TEST_ONLY_AGENTS, fence_targets, is_sbd
from fenceline.config.formats.cib.values import parse_seconds, score_or_zero
from fenceline.config.formats.cib.view import short_name
from fenceline.config.lint.diagnostic import (
    RULES,
    SHOWN_BY_HANG,
    SHOWN_BY_PARTITION,
    Diagnostic,
    cib_rule,
    diagnostic_at,
    rule,
)
from fenceline.config.lint.pacemaker.fencing.devices import BMC_AGENTS, has_fencing
from fenceline.config.lint.pacemaker.misspelled_options import misspelled_options
from fenceline.config.lint.pacemaker.unknown_references import unknown_nodes
from fenceline.config.source.fence_devices import (
    NON_ISOLATING_AGENTS,
    RESERVATION_AGENTS,
    member_delays_s,
    minimum_fencing_s,
    power_timeout_s,
    single_member,
)
from fenceline.config.source.placement import allowed_nodes, location_scores, nothing_may_run
from fenceline.config.source.source_config import CibConfig, SourceConfig
from fenceline.model.installation import cib_changes as changes

_EXCESSIVE_DELAY_S = 60.0  # Delays of 5 to 30 s are usual.
#: Agents that do not wait for the power to go off.
_NON_POWER_AGENTS = (
    *RESERVATION_AGENTS,
    "fence_sbd",
    "fence_kdump",
    "fence_watchdog",
    "fence_virt",
    "fence_xvm",
    "fence_dummy",
)


@cib_rule("fencing-off", "Pacemaker Explained, Fencing: a cluster without fencing is not supported", SHOWN_BY_PARTITION)
def check_fencing_enabled(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """Fencing is disabled, or is enabled without any device."""
    if not config.cib.is_on("stonith-enabled", True):
        location = config.option_location("stonith-enabled")
        yield diagnostic_at(
            location,
            message=(
                "stonith-enabled is false: a lost node is assumed to be down without being fenced, so both sides of "
                "a partition run the services"
            ),
            # The administrator must first create and test the fence devices.
            change=changes.set_property("stonith-enabled", "true", is_mechanical=False),
        )
    elif not config.cib.devices and not config.cib.has_watchdog:
        yield diagnostic_at(
            config.cib.source.at(1),
            message="fencing is enabled, but there is no device: Pacemaker neither starts nor recovers any resource",
        )


@cib_rule("resource-does-not-require-fencing", "Pacemaker Explained, resource meta-attributes: requires", SHOWN_BY_HANG)
def check_requires_fencing(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A resource may start before the lost node has been fenced."""
    cib = config.cib
    locations: dict[tuple[str, str], list[str]] = {}
    if has_fencing(cib):
        for resource in cib.resources:
            value, location = resource.meta.get("requires", ("", ""))
            if value.lower() in ("nothing", "quorum") and resource.clone is None and not resource.is_remote:
                locations.setdefault((location, value), []).append(resource.id)
    for (location, value), names in locations.items():
        yield diagnostic_at(
            location,
            message=(
                f"requires={value} ({', '.join(names)}): the resource is started before the lost node is fenced, "
                "although that node may still run it"
            ),
            change=changes.set_meta_attribute(names[0], "requires", "fencing"),
        )


@rule("test-only-fence-agent", "the agent's own metadata: for tests only", SHOWN_BY_HANG)
def check_test_agent(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A fence device uses an agent that is meant only for testing."""
    if not config.cib:
        return
    for device in config.cib.devices:
        if device.type in TEST_ONLY_AGENTS:
            yield diagnostic_at(
                device.location,
                message=f"{device.id}: {device.type} does not reliably fence a node: it is meant only for testing",
            )


@cib_rule(
    "no-fencing-delay",
    "Pacemaker Explained, Fencing: pcmk_delay_base, priority-fencing-delay",
    SHOWN_BY_PARTITION,
    severity="warning",
)
def check_fence_race(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A two-node cluster has no effective fencing delay, so both nodes fence each other in a partition."""
    cib = config.cib
    if (
        not config.is_two_node
        or not has_fencing(cib)
        or all(device.type in RESERVATION_AGENTS for device in cib.devices)
    ):
        return
    if score_or_zero(_property(config, "priority-fencing-delay")) or parse_seconds(
        _property(config, "priority-fencing-delay")
    ):
        if not any(score_or_zero(resource.meta.get("priority", ("0", ""))[0]) for resource in cib.resources):
            yield diagnostic_at(
                config.option_location("priority-fencing-delay"),
                message="priority-fencing-delay is set, but no resource has a priority: it delays nothing",
            )
        return
    delay_by_node = member_delays_s(config)
    if any(
        host.lower() not in config.known_nodes and (device.value("pcmk_delay_base") or device.value("delay"))
        for device in cib.devices
        for host in fence_targets(device)
    ):
        return  # The delay is for a misspelt node name, which another rule reports.
    if misspelled_options(config).keys() & {"pcmk_delay_base", "pcmk_delay_max", "priority-fencing-delay"}:
        return  # The delay option is misspelt, which another rule reports.
    if not any(delay_by_node.values()) and not any(
        parse_seconds(device.value("pcmk_delay_max", "0")) for device in cib.devices
    ):
        yield diagnostic_at(
            *(device.location for device in cib.devices),
            message=(
                f"{'neither' if len(cib.devices) == 2 else 'no'} device has a delay, and there is no "
                "priority-fencing-delay: when the two nodes lose contact, both are fenced"
            ),
            change=_random_delay(config),
        )
    elif (
        len(delay_by_node) == 2
        and len(set(delay_by_node.values())) == 1
        and not any(parse_seconds(device.value("pcmk_delay_max", "0")) for device in cib.devices)
    ):
        yield diagnostic_at(
            *(device.location for device in cib.devices),
            message=(
                f"both nodes have the same delay of {next(iter(delay_by_node.values())):g} s: they still fence each "
                "other, only later"
            ),
            change=_random_delay(config),
        )


def _random_delay(config: CibConfig) -> changes.Change | None:
    devices = config.cib.devices
    return changes.set_parameter(devices[0].id, "pcmk_delay_max", "10s", is_fence_device=True) if devices else None


def _swapped_device_locations(config: SourceConfig, budget: float) -> set[str]:
    """Return the locations of devices whose targets are swapped."""
    return {
        location for diagnostic in RULES["fence-targets-swapped"](config, budget) for location in diagnostic.locations
    }


@cib_rule(
    "fencing-delay-protects-standby",
    "Pacemaker Explained, Fencing: pcmk_delay_base delays the fencing of the device's target",
    SHOWN_BY_PARTITION,
)
def check_delay_direction(config: CibConfig, budget: float) -> Iterator[Diagnostic]:
    """The fencing delay protects the standby instead of the node that the services prefer."""
    cib = config.cib
    if not config.is_two_node or not has_fencing(cib):
        return
    delay_by_node = member_delays_s(config)
    preferred = set()
    for unit in sorted({resource.top_level_id for resource in cib.resources}):
        node_scores = location_scores(
            config, {unit, *(resource.id for resource in cib.primitives_in[unit])}, promoted=True
        )
        best = max((node_scores.get(name, 0) for name in config.members), default=0)
        best_nodes = {name for name in config.members if node_scores.get(name, 0) == best}
        preferred |= best_nodes if len(best_nodes) == 1 else set()
    if len(delay_by_node) != 2 or len(preferred) != 1:
        return
    if _swapped_device_locations(config, budget):
        return  # The devices' targets are swapped, which another rule reports.
    preferred_node = next(iter(preferred))
    other = next((name for name in delay_by_node if name != preferred_node), None)
    if preferred_node in delay_by_node and other is not None and delay_by_node[other] > delay_by_node[preferred_node]:
        locations = next(
            (
                (device.location, device.location_of("pcmk_delay_base"))
                for device in cib.devices
                if other in fence_targets(device)
            ),
            (cib.source.at(1),),
        )
        yield diagnostic_at(
            *locations,
            message=(
                f"the delay protects {other}, but the services prefer {preferred_node}: in a partition the active "
                "node is fenced"
            ),
        )


@cib_rule(
    "fence-device-runs-on-target",
    "Red Hat, Configuring and managing high availability clusters: a device that fences one node is kept off it",
    SHOWN_BY_HANG,
)
def check_device_on_target(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A fence device may run on the only node that it fences."""
    cib = config.cib
    if not has_fencing(cib):
        return
    banned = {
        candidate.id: set(config.members) - set(allowed_nodes(config, {candidate.id})) for candidate in cib.devices
    }
    # The nodes that no device fences, which another rule reports.
    uncovered = set(config.members) - {host for candidate in cib.devices for host in fence_targets(candidate)}
    for device in cib.devices:
        targets = fence_targets(device)
        allowed_on = allowed_nodes(config, {device.id})
        if any(unknown_nodes(config, constraint) for constraint in cib.locations_of([device.id])):
            continue  # There is a ban, but its node name is misspelt.
        if not banned[device.id] and any(set(targets) < others for others in banned.values()):
            continue  # The ban is attached to another device, which is reported instead.
        if device.type in NON_ISOLATING_AGENTS or is_sbd(device):
            continue  # The device contacts only the target itself, or a disk that all nodes share.
        if uncovered and (banned[device.id] == uncovered or len(cib.devices) == 1):
            continue  # The device is meant for a node that nothing fences, so its host list is what is wrong.
        may_run_on_target = len(targets) == 1 and targets[0] in config.members and targets[0] in allowed_on
        if may_run_on_target and len(allowed_on) > 1:
            # Constraints that keep the device off other nodes were probably meant for the target.
            misplaced_bans = [
                cib.at(constraint)
                for constraint in cib.locations_of([device.id])
                if score_or_zero(constraint.get("score", "0")) < 0
            ]
            # Pacemaker does not need the ban. If no device has one, the omission is probably deliberate.
            yield diagnostic_at(
                *misplaced_bans,
                device.location,
                is_note=not any(banned.values()),
                message=(
                    f"{device.id} fences {targets[0]} and may run there: its monitor then does not show whether the "
                    "other nodes can reach the device"
                ),
            )


@cib_rule(
    "fence-device-banned",
    "Pacemaker Explained, Fencing: a device is used by a node on which it is not banned",
    SHOWN_BY_HANG,
)
def check_device_usable(config: CibConfig, budget: float) -> Iterator[Diagnostic]:
    """Location constraints leave no node that can use a fence device against its target."""
    cib = config.cib
    if not has_fencing(cib) or nothing_may_run(config):
        return
    fenced = {short_name(host) for device in cib.devices for host in fence_targets(device)}
    covers_all_nodes = {short_name(name) for name in config.members} <= fenced
    swapped = _swapped_device_locations(config, budget)
    for device in cib.devices:
        if swapped & {location for _, location in device.parameters.values()}:
            continue
        bans = cib.locations_of([device.id])
        targets, usable_on = fence_targets(device), allowed_nodes(config, {device.id})
        is_usable_by_other_node = len(usable_on) > 1 or (usable_on and usable_on[0] not in targets)
        if not bans or is_usable_by_other_node:
            continue
        has_wrong_host_list = not covers_all_nodes or (len(targets) > 1 and device.type in BMC_AGENTS)
        if usable_on and has_wrong_host_list:
            continue  # Its host list is wrong, which another rule reports.
        others = [ban for ban in bans if ban.get("node") not in targets] or bans
        locations = [cib.at(ban) for ban in (*others, *(ban for ban in bans if ban not in others))]
        if usable_on:
            problem = f"may be used only by {usable_on[0]}, which is its target: no other node can fence it"
        else:
            problem = (
                f"is banned from every node, so no node can use it: {', '.join(targets) or 'its target'} cannot be "
                "fenced"
            )
        yield diagnostic_at(
            *locations, message=f"{device.id} {problem}", node=single_member(config, usable_on or targets)
        )


@cib_rule(
    "fencing-delay-too-long",
    "Pacemaker Explained, Fencing: pcmk_delay_base, pcmk_delay_max, priority-fencing-delay",
    SHOWN_BY_HANG,
)
def check_excessive_delay(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """A fencing delay is a minute or more, where a few seconds are enough."""
    cib = config.cib
    settings: list[tuple[str, str, str]] = [
        (option, *device.parameters[option])
        for device in cib.devices
        for option in ("pcmk_delay_base", "pcmk_delay_max", "delay")
        if option in device.parameters
    ]
    if (priority_delay := config.option("priority-fencing-delay")) is not None:
        settings.append(("priority-fencing-delay", priority_delay.value, priority_delay.location))
    if not has_fencing(cib):
        return
    for option, value, location in settings:
        # pcmk_delay_base may give one delay per node, as in "node1:0s;node2:30s".
        delay_s = max(
            (parse_seconds(part.rpartition(":")[2]) or 0.0 for part in re.split(r"[;\s]+", value)), default=0.0
        )
        if delay_s >= _EXCESSIVE_DELAY_S:
            yield diagnostic_at(
                location,
                message=(
                    f"{option} is {value}: a lost node is fenced {delay_s:g} s later, and no node takes over before "
                    "that; the delay only needs to exceed the time that fencing takes to begin"
                ),
            )


@cib_rule("node-without-fence-device", "Pacemaker Explained, Fencing: pcmk_host_list, pcmk_host_map", SHOWN_BY_HANG)
def check_all_nodes_covered(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """No fence device covers a node, or a device's host list names no cluster node."""
    cib = config.cib
    if not has_fencing(cib) or not cib.devices:
        return
    targets_by_device = {device.id: fence_targets(device) for device in cib.devices}

    def canonical(name: str) -> str:
        # Pacemaker compares full names, ignoring case. If the CIB lists no nodes, their full names are not known.
        return name.lower() if cib.nodes else short_name(name)

    node_names = {canonical(name) for name in (*config.members, *config.known_nodes)}
    unknown = {host for names in targets_by_device.values() for host in names if canonical(host) not in node_names}
    if all(targets_by_device.values()) and not unknown:
        covered = {canonical(host) for names in targets_by_device.values() for host in names}
        # A guest node is fenced by stopping its virtual machine. A remote node needs a device like any other node.
        remotes = [resource.id for resource in cib.resources if resource.is_remote]
        missing = [name for name in (*config.members, *remotes) if canonical(name) not in covered]
        if missing:
            list_locations = (
                [
                    cib.devices[0].location_of(parameter)
                    for parameter in ("pcmk_host_list", "pcmk_host_map")
                    if parameter in cib.devices[0].parameters
                ]
                if len(cib.devices) == 1
                else []
            )
            yield diagnostic_at(
                *(device.location for device in cib.devices),
                *list_locations,
                message=f"no device fences {' and '.join(missing)}",
                node=single_member(config, missing[:1]),
            )
    for device in cib.devices:
        if not targets_by_device[device.id] and device.value("pcmk_host_check") == "static-list":
            yield diagnostic_at(
                device.location_of("pcmk_host_check"),
                message=(
                    f"{device.id}: pcmk_host_check is static-list, but there is no host list: the device fences no node"
                ),
            )
        unknown_targets = [host for host in targets_by_device[device.id] if host in unknown]
        if unknown_targets:
            location = next(
                (location for name, (_, location) in device.parameters.items() if name.startswith("pcmk_host_")),
                device.location,
            )
            yield diagnostic_at(
                location,
                message=f"{device.id}: {', '.join(unknown_targets)} is not a cluster node: this entry has no effect",
            )


@cib_rule("stonith-timeout", "Pacemaker Explained, Fencing: stonith-timeout; the agent's power_wait", SHOWN_BY_HANG)
def check_fencing_timeout(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """The fencing timeout expires before the agent can finish."""
    cib = config.cib
    if not has_fencing(cib):
        return
    option = config.option("stonith-timeout")
    default_s = (parse_seconds(option.value) if option else None) or 60.0
    problems: dict[str, tuple[list[str], list[str]]] = {}
    for device in cib.devices:
        timeout_parameter = next(
            (name for name in ("pcmk_reboot_timeout", "pcmk_off_timeout") if name in device.parameters), None
        )
        timeout_s = (parse_seconds(device.value(timeout_parameter)) or default_s) if timeout_parameter else default_s
        required_s, breakdown = minimum_fencing_s(config, device)
        if timeout_parameter:
            timeout_location = device.location_of(timeout_parameter)
        else:
            timeout_location = option.location if option else device.location
        if timeout_s < required_s:
            related = [device.location_of("power_wait")] if "power_wait" in device.parameters else []
            locations, messages = problems.setdefault(timeout_location, ([], []))
            locations += related
            messages.append(
                f"{timeout_parameter or 'stonith-timeout'} is {timeout_s:g} s, but {device.id} ({device.type}) needs "
                f"{required_s:g} s: {breakdown}: its fencing always fails"
            )
            continue
        if device.type == "fence_kdump" and timeout_s < (
            dump_wait_s := parse_seconds(device.value("timeout", "60")) or 60.0
        ):
            yield diagnostic_at(
                timeout_location,
                device.location,
                message=(
                    f"{timeout_parameter or 'stonith-timeout'} is {timeout_s:g} s, but {device.id} waits for up to "
                    f"{dump_wait_s:g} s for a node that writes a crash dump: the timeout expires first, and the dump "
                    "is cut short"
                ),
            )
        if (
            timeout_s < power_timeout_s(device)
            and device.type.startswith("fence_")
            and device.type not in _NON_POWER_AGENTS
        ):
            yield diagnostic_at(
                timeout_location,
                message=(
                    f"{timeout_parameter or 'stonith-timeout'} is {timeout_s:g} s, but {device.id} ({device.type}) "
                    f"waits for up to {power_timeout_s(device):g} s until the node is off (power_timeout): the "
                    "timeout expires first"
                ),
            )
    for location, (locations, messages) in problems.items():
        yield diagnostic_at(location, *locations, message="; ".join(messages))


def _property(config: SourceConfig, name: str) -> str:
    option = config.option(name)
    return option.value if option else ""
