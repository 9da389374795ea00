"""Rules for paths that look like typos for a mount point of the cluster."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator

from fenceline.config.formats.typos import intended_name
from fenceline.config.lint.diagnostic import RULES, SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at, rule
from fenceline.config.lint.mounts import mount_points
from fenceline.config.lint.pacemaker.constraints.prerequisites import mount_point
from fenceline.config.lint.paths import is_under
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import CibConfig, SourceConfig


@cib_rule(
    "misspelt-parameter-path",
    "the agent's metadata; data must be on the storage that fails over",
    SHOWN_BY_POWER_LOSS,
    severity="warning",
)
def check_parameter_paths(config: CibConfig, budget: float) -> Iterator[Diagnostic]:
    """A path in a resource parameter looks like a typo for a mount point in the same group."""
    cib = config.cib
    reported = {
        location
        for diagnostic in RULES["data-not-on-shared-storage"](config, budget)
        for location in diagnostic.locations
    }
    mounts = {folder: resource for resource in cib.resources if len(folder := mount_point(resource)) > 3}
    for mount, provider in mounts.items():
        location = provider.parameters["pool" if provider.type == "ZFS" else "directory"][1]
        wrong = [
            (resource.id, value, path_location)
            for resource in cib.primitives_in[provider.top_level_id]
            if resource is not provider
            for value, path_location in resource.parameters.values()
            if _is_typo_for_mount(value, mount, mounts)
        ]
        locations = [path_location for _, _, path_location in wrong]
        if wrong and not reported & {location, *locations}:
            # If several paths agree, the mount point is probably the mistake, so it comes first.
            yield diagnostic_at(
                *((location, *locations) if len(wrong) > 1 else (*locations, location)),
                message=(
                    f"{' and '.join(dict.fromkeys(name for name, _, _ in wrong))} uses {wrong[0][1]}, but "
                    f"{provider.id} is mounted on {mount}: that path holds no data"
                ),
            )


def _is_typo_for_mount(path: str, mount: str, mounts: Collection[str]) -> bool:
    """Return whether ``path`` is under none of ``mounts``, but looks like a misspelled path under ``mount``."""
    parent, _, last = mount.rpartition("/")
    name = path.removeprefix(f"{parent}/").partition("/")[0]
    return (
        path.startswith(f"{parent}/")
        and bool(intended_name(name, (last,)))
        and not any(is_under(path, other) for other in mounts)
    )


@rule(
    "misspelt-application-path",
    "the application's configuration; data must be on the storage that fails over",
    SHOWN_BY_POWER_LOSS,
    severity="warning",
)
def check_application_paths(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A path in an application's configuration looks like a typo for a mount point that fails over."""
    shared_folders = {folder for folder in mount_points(config) if folder.count("/") > 1}
    # Another rule checks the parameters of CIB resources.
    files = [*config.service_files, *(file for file in config.files if file.kind == "cluster.conf")]
    for source, number, line in numbered_lines(files if shared_folders else ()):
        for path in re.findall(r"(?<![\w/.:-])/[\w./-]*[\w/-]", line.partition("#")[0]):
            for mount in sorted(shared_folders):
                if not mount.startswith("/var") and _is_typo_for_mount(path, mount, shared_folders):
                    yield diagnostic_at(
                        source.at(number),
                        message=(
                            f"{path} is on each node's local disk, but the storage that fails over is mounted on "
                            f"{mount}: the other node has different data there, or none"
                        ),
                    )
