"""The topology of an adopted Heartbeat or keepalived cluster.

These configurations are not run unchanged. They are converted as by ``fenceline import``.
"""

from __future__ import annotations

from typing import Any

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.convert.combine import import_sources
from fenceline.config.formats.keepalived.vrrp import OWNER_PRIORITY, priority_of
from fenceline.config.formats.names import identifier
from fenceline.config.formats.source import Source
from fenceline.config.lint.keepalived.vrrp_instances import proxy_weight
from fenceline.config.source.agent_catalog import BOOT_TIME_S
from fenceline.config.source.failover_budget import Budget
from fenceline.config.source.input_files import SERVICE_FILE
from fenceline.config.source.source_config import SourceConfig
from fenceline.model.units import format_duration


def converted_topology(config: SourceConfig, name: str, budget: Budget, dispositions: Dispositions) -> dict[str, Any]:
    """Return the topology, and record in ``dispositions`` what the conversion changed or left out.

    Raises:
        FencelineError: If none of the services can be converted.
    """
    sources = _sources(config)
    draft = import_sources(sources, identifier(name, "adopted"))
    for file in (file for file in config.files if file.kind != SERVICE_FILE):
        dispositions.record(
            file.name, "translated", "converted to the topology, from which the running configuration is generated"
        )
    for note in draft.notes:
        location, _, text = note.partition(": ")
        is_left_out = any(phrase in text for phrase in ("not expressed", "left out", "not read"))
        dispositions.record(location, "left out" if is_left_out else "stood in", text)
    for service in draft.raw["services"].values():
        service["failover_budget"] = format_duration(budget.total)
    draft.raw["boot_time"] = format_duration(BOOT_TIME_S)
    if config.keepalived:
        _copy_vrrp_settings(config, draft.raw)
    return draft.raw


def _copy_vrrp_settings(config: SourceConfig, raw: dict[str, Any]) -> None:
    """Copy the directors' priorities, initial states and check weight into ``raw``, so that mistakes in them show.

    ``nopreempt`` is taken as the intention not to fail back, whether or not it has that effect.
    """
    files = [file for file in config.keepalived if any(True for _ in file.root.all("vrrp_instance"))]
    names = [name for name, node in raw["nodes"].items() if "role" not in node]
    if len(files) != len(names):
        return  # One file is used for all directors.
    instances = [[block for block in file.root.all("vrrp_instance") if block.body is not None] for file in files]
    priorities = [{priority_of(block) for block in per_director} for per_director in instances]
    if all(len(per_director) == 1 and max(per_director) < OWNER_PRIORITY for per_director in priorities):
        raw["stack"]["priorities"] = {
            name: min(per_director) for name, per_director in zip(names, priorities, strict=True)
        }
    masters = [
        name
        for name, per_director in zip(names, instances, strict=True)
        if per_director
        and all((state := block.last("state")) is not None and state.value == "MASTER" for block in per_director)
    ]
    if len(masters) == len(names):
        raw["stack"]["states"] = dict.fromkeys(masters, "MASTER")
    if all(block.last("nopreempt") is not None for per_director in instances for block in per_director):
        for service in raw["services"].values():
            service["domain"]["failback"] = False
    if "priorities" in raw["stack"] and any(
        part.get("name") == "haproxy" for service in raw["services"].values() for part in service["group"]
    ):
        raw["stack"]["check_weight"] = proxy_weight(config)


def _sources(config: SourceConfig) -> list[Source]:
    """Return the files to convert: one of each kind, or one for each director."""
    if config.ha_cf:
        sources = [files[0].source for files in (config.ha_cf, config.haresources, config.authkeys) if files]
        return [*sources, *(file.source for file in config.drbd)]
    return [file.source for file in config.keepalived]
