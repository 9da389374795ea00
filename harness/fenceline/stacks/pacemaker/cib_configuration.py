"""Gives the user's own CIB the settings of a topology, with pcs or crmsh."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any
from xml.etree import ElementTree as ET

from fenceline.model.addressing import ping_address
from fenceline.model.installation import cib_changes as changes
from fenceline.model.installation.configuration import Command, Configuration, Files, Shell
from fenceline.model.installation.installer import CIB_FILE
from fenceline.model.units import format_duration
from fenceline.stacks.pacemaker import ping, service_names
from fenceline.stacks.pacemaker.cib_settings import CibSettings, agent_of, operations_of
from fenceline.stacks.pacemaker.settings import settings_of

_PING = f"resources.{ping.NAME}"
#: A score for a well connected node is at least this, to outweigh the usual preferences.
_MIN_STICKINESS = 1000


class CibConfiguration(Configuration):
    """Changes the CIB of the running cluster. See ``cib_settings`` for the names."""

    name = "cib"

    def stated(self, files: Files) -> dict[str, str]:
        return CibSettings(files[CIB_FILE]).values if CIB_FILE in files else {}

    def read(self, shell: Shell) -> dict[str, str]:
        return CibSettings(shell("cibadmin --query --scope configuration")).values

    def own_settings(self, path: str, files: Files) -> dict[str, str] | None:
        if (settings := self._cluster_wide(path)) is not None:
            return settings
        if CIB_FILE not in files:  # the ids of a generated CIB are of no concern here
            return None
        cib, fencing = CibSettings(files[CIB_FILE]), self.topology.fencing
        if match := re.fullmatch(r"services\.([^.]+)\.group\.(\d+)\.monitor", path):
            return self._monitor(cib, match[1], int(match[2]))
        if (node := path.removeprefix("fencing.delay.")) in fencing.delay:
            return self._fencing_delay(cib, node)
        if re.match(r"stack\.ping(\.|$)", path):
            return self._ping(cib)
        if path == "fencing.method" and fencing.method in ("ipmi", "none") and _devices(cib):
            return {"properties.stonith-enabled": _text(fencing.method != "none")}
        return None

    def _cluster_wide(self, path: str) -> dict[str, str] | None:
        stack, fencing = settings_of(self.topology), self.topology.fencing
        for section in ("properties", "resource_defaults", "operation_defaults"):
            if (name := path.removeprefix(f"stack.{section}.")) != path:
                return {f"{section}.{name}": getattr(stack, section).get(name, "")}
        if not self.topology.stack.runs_own_configuration:  # a generated CIB leaves defaults out
            return None
        by_path: dict[str, dict[str, str]] = {
            "stack.quorum.without_quorum": {"properties.no-quorum-policy": stack.quorum.without_quorum},
            "stack.dc_deadtime": {"properties.dc-deadtime": format_duration(stack.dc_deadtime)},
            "stack.start_failure_is_fatal": {"properties.start-failure-is-fatal": _text(stack.start_failure_is_fatal)},
            "stack.resource_stickiness": {"resource_defaults.resource-stickiness": _text(stack.resource_stickiness)},
            "stack.migration_threshold": {"resource_defaults.migration-threshold": _text(stack.migration_threshold)},
            "fencing.timeout": {"properties.stonith-timeout": format_duration(fencing.timeout)},
            "fencing.action": {"properties.stonith-action": fencing.action},
            "fencing.priority_delay": {"properties.priority-fencing-delay": format_duration(fencing.priority_delay)},
        }
        return by_path.get(path)

    def _monitor(self, cib: CibSettings, service: str, index: int) -> dict[str, str] | None:
        entry = self.topology.services[service].group[index]
        matches = [each for each in cib.resources.values() if each.tag == "primitive" and _is_entry(cib, each, entry)]
        own = cib.primitives_in(service_names.resource_id(self.topology, service))
        matches = [each for each in matches if each in own] or matches
        if len(matches) != 1:
            return None
        monitors = [key for key in operations_of(matches[0]) if key.startswith("monitor")]
        if monitors not in ([], ["monitor"]):  # Pacemaker tells them apart by their intervals
            return None
        interval_s = getattr(entry, "monitor", 0.0)
        prefix = f"resources.{matches[0].get('id')}.operations.monitor"
        return {f"{prefix}.interval": format_duration(interval_s)} if interval_s else {f"{prefix}.enabled": "false"}

    def _fencing_delay(self, cib: CibSettings, node: str) -> dict[str, str] | None:
        """Return the delay for the devices that fence ``node``. One that fences others too takes a map of delays."""
        delays = {name: format_duration(seconds) for name, seconds in self.topology.fencing.delay.items()}
        settings = {}
        for device in _devices(cib):
            prefix = f"resources.{device}.parameters"
            listed = cib.values.get(f"{prefix}.pcmk_host_list") or cib.values.get(f"{prefix}.pcmk_host_map", "")
            targets = re.findall(r"(?:^|[\s,;])([^\s,;:=]+)", listed) or list(self.topology.cluster_nodes)
            if node in targets:
                by_node = ";".join(f"{name}:{delays[name]}" for name in targets if name in delays)
                settings[f"{prefix}.pcmk_delay_base"] = delays[node] if len(targets) == 1 else by_node
        return settings or None

    def _ping(self, cib: CibSettings) -> dict[str, str] | None:
        wanted = settings_of(self.topology).ping
        if wanted is None or ping.NAME in cib.resources or "ocf:pacemaker:ping" in cib.values.values():
            return None
        parameters = ping.parameters(self.topology, wanted)
        constraints = {f"constraints.{name}": "rsc_location" for name, *_ in self._ping_rules(cib)}
        return {f"{_PING}.parameters.{name}": value for name, value in parameters.items()} | constraints

    def _ping_rules(self, cib: CibSettings) -> list[tuple[str, str, list[str]]]:
        """Return (id, resource, the words of the rule) for each location constraint of a new ping resource."""
        wanted = settings_of(self.topology).ping
        assert wanted is not None
        result = []
        for service in wanted.services or self.topology.services:
            resource = service_names.resource_id(self.topology, service)
            stickiness = sum(_stickiness(cib, resource, each) for each in cib.primitives_in(resource))
            for suffix, score, conditions in ping.rules(wanted, max(stickiness, _MIN_STICKINESS)):
                result.append((f"{resource}-by-{ping.NAME}{suffix}", resource, ping.rule_words(score, conditions)))
        return result

    def described(self, settings: Mapping[str, str]) -> dict[str, Any]:
        is_fenced = settings.get("properties.stonith-enabled", "").lower() not in ("false", "no", "off", "n", "0")
        policy = settings.get("properties.no-quorum-policy", "stop")
        known = {"stack.quorum.without_quorum": policy} if policy in ("stop", "freeze", "ignore", "suicide") else {}
        return known | {"fencing.method": "ipmi" if is_fenced else "none"}

    def commands(self, settings: Mapping[str, str], files: Files) -> list[Command]:
        if CIB_FILE not in files:
            return []
        cib, wanted = CibSettings(files[CIB_FILE]), settings_of(self.topology).ping
        if wanted is None or ping.NAME in cib.resources or f"{_PING}.parameters.host_list" not in settings:
            return list(map(_command, cib.changes_for(settings)))
        others = {path: value for path, value in settings.items() if path not in (self._ping(cib) or ())}
        monitor = {"interval": format_duration(wanted.monitor), "timeout": format_duration(ping.timeout_s(wanted))}
        clone = _command(changes.add_ping(ping.NAME, ping.parameters(self.topology, wanted), monitor))
        addresses = " ".join(str(ping_address(self.topology, host)) for host in wanted.hosts)
        note = f"# in place of {addresses}, name a router through which the clients come"
        # A rule would stop the service while no node has reported its connectivity yet.
        first = Command(clone.script, (note, *clone.shown), wanted.dampen + 2 * wanted.monitor)
        rules = (changes.add_location_rule(*rule) for rule in self._ping_rules(cib))
        return [first, *map(_command, (*rules, *cib.changes_for(others)))]


def _command(change: changes.Change) -> Command:
    without_pcs = change.crm or "echo this needs pcs >&2; false"
    script = f"if command -v pcs >/dev/null; then {change.pcs}; else {without_pcs}; fi"
    return Command(script, (change.pcs, *([f"  # with crmsh: {change.crm}"] if change.crm else [])))


def _devices(cib: CibSettings) -> list[str]:
    return [name for name, resource in cib.resources.items() if resource.get("class") == "stonith"]


def _is_entry(cib: CibSettings, primitive: ET.Element, entry: Any) -> bool:
    """Return whether ``primitive`` is the resource that ``entry`` of a service's group describes."""
    prefix = f"resources.{primitive.get('id')}.parameters"
    if entry.kind == "vip":
        return cib.values.get(f"{prefix}.ip") == str(entry.address)
    if entry.kind == "filesystem":
        is_mount = primitive.get("type") == "Filesystem"
        return is_mount and cib.values.get(f"{prefix}.directory", "").rstrip("/") == entry.mountpoint
    return agent_of(primitive) == getattr(entry, "agent", None)


def _stickiness(cib: CibSettings, unit: str, primitive: ET.Element) -> int:
    places = (f"resources.{primitive.get('id')}.meta", f"resources.{unit}.meta", "resource_defaults")
    text = next(filter(None, (cib.values.get(f"{place}.resource-stickiness") for place in places)), "")
    return int(text) if re.fullmatch(r"[0-9]{1,6}", text) else 0


def _text(value: bool | int | None) -> str:
    return "" if value is None else str(value).lower()
