"""Choice between a resource's real software and a stub, a dummy that only starts, stops and perhaps listens."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import replace

from fenceline.config.adopt.software import iscsi, mariadb, nfs, packaged, postgresql, redis, web
from fenceline.config.adopt.software.own_programs import own_program
from fenceline.config.adopt.software.recipe import Recipe, Site
from fenceline.config.describe.applications import may_listen, usual_port
from fenceline.config.source.source_config import SourceConfig

#: The builder of the recipe for each application, by its name.
_RECIPES: dict[str, Callable[[Site], Recipe | None]] = {
    "apache": web.apache,
    "nginx": web.nginx,
    "haproxy": web.haproxy,
    "pgsql": postgresql.pgsql,
    "paf": postgresql.paf,
    "mysql": mariadb.mysql,
    "galera": mariadb.galera,
    "redis": redis.redis,
    "nfs-server": nfs.server,
    "exportfs": nfs.export,
    "iscsi-target": iscsi.target,
    "portblock": iscsi.portblock,
    **dict.fromkeys(packaged.SERVERS, packaged.server),
}
_FIRST_PORT = 7001


def real_software(sites: Iterable[Site], forced_stubs: Collection[str]) -> dict[str, Recipe]:
    """Return the recipe of each resource that runs for real, by resource id.

    A resource is excluded if it is in ``forced_stubs``, if its port is taken, or if another resource runs the same
    application, since each would need its own configuration.
    """
    candidates = {site.resource.id: recipe for site in sites if (recipe := _recipe(site)) is not None}
    processes = Counter(recipe.entry.get("process") for recipe in candidates.values())
    real: dict[str, Recipe] = {}
    for name, recipe in candidates.items():
        taken_ports = {other.entry.get("port") for other in real.values()}
        is_unique = not recipe.entry or (
            processes[recipe.entry["process"]] == 1 and recipe.entry["port"] not in taken_ports
        )
        if is_unique and name not in forced_stubs:
            real[name] = recipe
    return real


def _recipe(site: Site) -> Recipe | None:
    build = _RECIPES.get(site.application.name)
    recipe = build(site) if build else None
    return replace(recipe, application=site.application) if recipe else own_program(site)


def assign_ports(config: SourceConfig, real: Mapping[str, Recipe]) -> dict[str, int]:
    """Return the port of each resource, or 0 if it does not listen.

    A stub gets the port that its files or its name suggest, or else a free one.
    """
    backend_ports = [
        int(port)
        for file in config.service_files
        for port in re.findall(r"proxy_pass\s+https?://(?:127\.0\.0\.1|localhost):(\d{1,5})", file.source.text)
    ]
    ports = {name: recipe.entry.get("port", 0) for name, recipe in real.items()}
    free_port = _FIRST_PORT
    if config.cib:
        for resource in config.cib.resources:
            if resource.id in real:
                continue
            if not may_listen(resource):
                ports[resource.id] = 0
                continue
            port = usual_port(resource.type)
            instance = resource.value("InstanceNumber")
            if not port and resource.type.startswith("SAP") and re.fullmatch(r"\d{2}", instance):
                port = int(f"3{instance}15")  # SAP HANA's SQL port
            if not port and backend_ports:
                port = backend_ports.pop(0)
            if not port or port in ports.values():
                while free_port in ports.values():
                    free_port += 1
                port = free_port
            ports[resource.id] = port
    return ports
