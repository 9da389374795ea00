"""The topology of an adopted Heartbeat or keepalived cluster.

These configurations are not run unchanged. They are converted as by ``fenceline import``.
"""

from __future__ import annotations

from typing import Any

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.stubs import ADDRESS_PROBE_PORT, SERVER_PATH, SERVER_SCRIPT, Stub, init_script
from fenceline.config.convert.combine import import_sources
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.keepalived.track_scripts import BACKENDS
from fenceline.config.formats.keepalived.vrrp import OWNER_PRIORITY, priority_of
from fenceline.config.formats.names import identifier
from fenceline.config.formats.source import Source
from fenceline.config.lint.keepalived.scripts import untracked_proxy_binds
from fenceline.config.lint.keepalived.vrrp_instances import proxy_weight
from fenceline.config.source.agent_catalog import BOOT_TIME_S
from fenceline.config.source.failover_budget import Budget
from fenceline.config.source.input_files import SERVICE_FILE
from fenceline.config.source.source_config import SourceConfig
from fenceline.model.units import format_duration


def converted_topology(
    config: SourceConfig, name: str, budget: Budget, dispositions: Dispositions
) -> tuple[Draft, list[str]]:
    """Return the topology's draft and the applications that stubs replace. Record in ``dispositions`` what was changed.

    Raises:
        FencelineError: If none of the services can be converted.
    """
    sources = _sources(config)
    draft = import_sources(sources, identifier(name, "adopted"))
    for file in (file for file in config.files if file.kind != SERVICE_FILE):
        dispositions.record(
            file.name, "translated", "converted to the topology, from which the running configuration is generated"
        )
    stubs = _add_script_stubs(draft)
    for note in draft.notes:
        location, _, text = note.partition(": ")
        if (script := text.partition(":")[0]) in stubs:
            text = f"{script}: replaced by a stub that starts at once and listens"
        is_left_out = any(phrase in text for phrase in ("not expressed", "left out", "not read"))
        dispositions.record(location, "left out" if is_left_out else "stood in", text)
    if config.keepalived:
        _add_untracked_proxy(config, draft)
        _copy_vrrp_settings(config, draft.raw)
    for service in draft.raw["services"].values():
        service["failover_budget"] = format_duration(budget.total)
        if all(entry["kind"] in ("vip", "filesystem") for entry in service["group"]):
            for entry in [entry for entry in service["group"] if entry["kind"] == "vip"][:1]:
                entry["probe_port"] = ADDRESS_PROBE_PORT
    draft.raw["boot_time"] = format_duration(BOOT_TIME_S)
    return draft, stubs


def _add_script_stubs(draft: Draft) -> list[str]:
    """Give each Heartbeat service that has only an unknown application a stub for it. Return the scripts' names."""
    scripts: list[str] = []
    for script, resources, position in reversed(draft.unknown_applications):  # the last script serves the clients
        groups = (service["group"] for service in draft.raw["services"].values())
        group = next((group for group in groups if any(entry is other for entry in group for other in resources)), None)
        if group is None or any(entry["kind"] not in ("vip", "filesystem") for entry in group):
            continue
        mounts = [entry["mountpoint"] for entry in group[:position] if entry["kind"] == "filesystem"]
        stub = Stub(identifier(script, "script"), ADDRESS_PROBE_PORT + 1 + len(scripts), folder=(mounts or ["-"])[-1])
        name = f"stub-{len(scripts) + 1}"
        files = {SERVER_PATH: SERVER_SCRIPT, f"/etc/init.d/{name}": init_script(stub)}
        entry = {"kind": "resource", "agent": f"lsb:{name}", "port": stub.port, "process": stub.process}
        group.insert(
            position, entry | {"probe": {"http": "/"}, "files": files, "setup": [f"chmod 755 /etc/init.d/{name}"]}
        )
        scripts.append(script)
    return scripts


def _add_untracked_proxy(config: SourceConfig, draft: Draft) -> None:
    """Run HAProxy behind the first address if the input has it there without a check, so that a scenario kills it."""
    group = next(iter(draft.raw["services"].values()))["group"]
    if untracked_proxy_binds(config) and len(group) == 1:
        servers = [draft.helper_node(name, "real-server") for name in BACKENDS]
        group.append({"kind": "daemon", "name": "haproxy", "real_servers": servers})
        draft.raw["stack"]["check"] = "none"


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
