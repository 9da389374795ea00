"""Clusters whose own configuration is not run as it is yet (Heartbeat, keepalived, cman): the topology that the
importers make of it, with everything that it does not say."""

from __future__ import annotations

from typing import Any

from fenceline.config.source.agent_catalog import BOOT_TIME_S
from fenceline.config.source.failover_budget import Budget
from fenceline.config.adopt.fate import Fates
from fenceline.config.source.input_files import SERVICE_FILE
from fenceline.config.source.source_config import SourceConfig
from fenceline.config.convert.combine import import_sources
from fenceline.config.formats.names import identifier
from fenceline.config.formats.source import Source
from fenceline.config.convert.vrrp import OWNER, priority_of
from fenceline.config.lint.keepalived.vrrp_instances import proxy_weight
from fenceline.model.units import format_duration


def translate(config: SourceConfig, name: str, budget: Budget, fates: Fates) -> dict[str, Any]:
    """The topology; what becomes of the files is said in ``fates``.

    Raises:
        FencelineError: nothing of its services can be expressed.
    """
    sources = _sources(config)
    draft = import_sources(sources, identifier(name, "adopted"))
    for one in (one for one in config.files if one.kind != SERVICE_FILE):
        fates.say(one.name, "translated", "said in the topology, which makes a configuration of ours of it")
    for note in draft.notes:
        place, _, text = note.partition(": ")
        lost = any(word in text for word in ("not expressed", "left out", "not read"))
        fates.say(place, "left out" if lost else "stood in", text)
    for one in draft.raw["services"].values():
        one["failover_budget"] = format_duration(budget.total)
    draft.raw["boot_time"] = format_duration(BOOT_TIME_S)
    if config.keepalived:
        _as_the_directors_say(config, draft.raw)
    return draft.raw


def _as_the_directors_say(config: SourceConfig, raw: dict[str, Any]) -> None:
    """Priorities, initial states and the weight of a proxy's check as they are, so that a mistake among them shows; and
    what is meant by ``nopreempt``, whether it has its effect or not."""
    files = [one for one in config.keepalived if any(True for _ in one.root.all("vrrp_instance"))]
    names = [name for name, node in raw["nodes"].items() if "role" not in node]
    if len(files) != len(names):
        return  # one director's file for all
    instances = [[block for block in one.root.all("vrrp_instance") if block.body is not None] for one in files]
    ranks = [{priority_of(block) for block in told} for told in instances]
    if all(len(told) == 1 and max(told) < OWNER for told in ranks):
        raw["stack"]["priorities"] = {name: min(told) for name, told in zip(names, ranks, strict=True)}
    masters = [name for name, told in zip(names, instances, strict=True) if told and all(
        (state := block.last("state")) is not None and state.value == "MASTER" for block in told)]
    if len(masters) == len(names):
        raw["stack"]["states"] = dict.fromkeys(masters, "MASTER")
    if all(block.last("nopreempt") is not None for told in instances for block in told):
        for one in raw["services"].values():
            one["domain"]["failback"] = False
    if "priorities" in raw["stack"] and any(part.get("name") == "haproxy" for one in raw["services"].values()
                                            for part in one["group"]):
        raw["stack"]["check_weight"] = proxy_weight(config)


def _sources(config: SourceConfig) -> list[Source]:
    """One file of each kind, or one of each director."""
    if config.cluster_conf is not None:
        return [config.cluster_conf[0], *(one.source for one in config.drbd)]
    if config.ha_cf:
        found = [told[0].source for told in (config.ha_cf, config.haresources, config.authkeys) if told]
        return [*found, *(one.source for one in config.drbd)]
    return [one.source for one in config.keepalived]
