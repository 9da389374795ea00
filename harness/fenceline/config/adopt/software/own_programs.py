"""The recipe for a resource whose systemd unit, OCF agent or init script is in the input."""

from __future__ import annotations

import re
from pathlib import PurePosixPath

from fenceline.config.adopt.project_paths import why_not_installable
from fenceline.config.adopt.software.recipe import Recipe, Site, unit_name
from fenceline.config.adopt.supplied import Supplied
from fenceline.config.source.custom_agents import custom_agents

#: Programs that every guest has, and that units commonly start.
_GUEST_PROGRAMS = re.compile(r"(/usr)?/s?bin/((ba|da)?sh|python3|env|sleep|true|false|kill|rm|mkdir|touch|chown|ip)")
#: Where software is installed that the guests cannot have.
_SITE_PATH = re.compile(r"(?<![\w}])/(?:opt|home|usr/local|usr/sap)/[\w./-]+")


def own_program(site: Site) -> Recipe | None:
    """Return the recipe, or None if the input lacks the unit, agent or script, or a program that it starts."""
    resource, files = site.resource, site.config.service_files
    if resource.kind == "ocf":
        path = f"/usr/lib/ocf/resource.d/{resource.provider}/{resource.type}"
        own = [agent.file for agent in custom_agents(site.config) if agent.runs(resource)]
    elif own := [file for file in files if file.basename == unit_name(resource) and "[Service]" in file.source.text]:
        path = f"/etc/systemd/system/{unit_name(resource)}"
    else:
        path = f"/etc/init.d/{resource.type}"
        own = [file for file in files if file.basename == resource.type and file.source.text.startswith("#!")]
    if not own or why_not_installable(path):
        return None
    text = re.sub(r"(?m)^\s*#.*", "", own[0].source.text)
    values = " ".join(value for value, _ in resource.parameters.values())
    programs = [*re.findall(r"(?m)^Exec\w+\s*=\s*[-@+!]*(\S+)", text), *_SITE_PATH.findall(f"{text} {values}")]
    names = {file.basename for file in files}
    if any(PurePosixPath(each).name not in names and not _GUEST_PROGRAMS.fullmatch(each) for each in programs):
        return None
    is_script = path.startswith("/etc/init.d/")
    return Recipe(
        agent=f"lsb:{resource.type}" if is_script else "",
        supplied=tuple(Supplied(file.source, path, node=file.node) for file in own),
        reads=(f"{path}.d/",),
        setup=tuple(f"id {user} || useradd -rU {user}" for user in re.findall(r"(?m)^User\s*=\s*([a-z][\w-]*)$", text)),
        not_tested=(f"whether {resource.id} answers: give it a port and a probe in the topology",),
    )
