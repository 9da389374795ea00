"""Selection of the input files to read, where several describe the same thing."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from fenceline.config.formats.keepalived.includes import expand_includes
from fenceline.config.formats.source import join_sources
from fenceline.config.formats.xml_tree import parse_xml
from fenceline.config.source.file_kinds import CIB_KINDS, is_script
from fenceline.config.source.input_files import SERVICE_FILE, InputFile


def select_files(inputs: Sequence[InputFile]) -> tuple[list[InputFile], list[tuple[str, str]]]:
    """Drop superseded files, and merge files that belong together.

    The newest CIB supersedes older CIBs, and crm text or pcs commands for the same cluster. Several crm or pcs files
    are joined into one. Files that keepalived includes are merged into their parent.

    Returns:
        The files to read, and (file name, reason) for each dropped file.
    """

    def version(file: InputFile) -> tuple[int, ...]:
        head = file.source.text[:4000]
        matches = (re.search(rf'\b{counter}="(\d+)"', head) for counter in ("admin_epoch", "epoch", "num_updates"))
        return tuple(int(match[1]) if match else 0 for match in matches)

    files, dropped = _reclassify_helper_scripts(inputs), []
    cibs = sorted((file for file in files if file.kind == "cib"), key=version)
    if cibs:
        names = set(re.findall(r'<node\b[^>]*\buname="([^"]+)"', cibs[-1].source.text))
        superseded = [
            file
            for file in files
            if file.kind in CIB_KINDS
            and file is not cibs[-1]
            and any(re.search(rf"\b{re.escape(name)}\b", file.source.text) for name in names)
        ]
        dropped += [
            (
                file.name,
                f"superseded by {cibs[-1].name}, which "
                + ("is newer" if file.kind == "cib" else "is the cluster's current CIB"),
            )
            for file in superseded
        ]
        files = [file for file in files if not any(file is other for other in superseded)]
    files = _keep_newest_cluster_conf(files, dropped)
    keepalived_files = [file for file in files if file.kind == "keepalived.conf"]
    fragments = [file.source for file in files if file.kind == SERVICE_FILE and not is_script(file.source)]
    expanded = {each.name: each for each in expand_includes([file.source for file in keepalived_files], fragments)}
    files = [
        replace(file, source=expanded[file.name]) if file in keepalived_files else file
        for file in files
        if file not in keepalived_files or file.name in expanded
    ]
    for kind in ("crm", "pcs"):
        of_kind = [file for file in files if file.kind == kind]
        if len(of_kind) > 1:
            merged = InputFile(join_sources([file.source for file in of_kind]), kind)
            files = [
                merged if file is of_kind[0] else file for file in files if file is of_kind[0] or file.kind != kind
            ]
    return files, dropped


#: crm and pcs commands that change the configuration, as opposed to the cluster's running state.
_CONFIGURING_COMMAND = re.compile(
    r"\b(primitive|rsc_template|modgroup|clone|promotable|ms|master|colocation|order|location|constraint|rsc_defaults|"
    r"op_defaults|defaults|fencing_topology|stonith|setup|rsc_ticket|alert|create|update|load|"
    r"group\s+(?!list)|property\s+(set\s+)?(?!(--\S+\s+)*(maintenance-mode|stop-all-resources)\b)\w)|<<",
    re.MULTILINE,
)


#: A first line that is a comment with the file's path.
_PATH_COMMENT = re.compile(r"(#!.*\n)?\s*#\s*/\w\S*/\S")


def _reclassify_helper_scripts(inputs: Sequence[InputFile]) -> list[InputFile]:
    """Reclassify as SERVICE_FILE the scripts that only stop, move or start resources, as for a backup or an update.

    That kind is for an application's own files, which are not read as cluster configuration.
    """
    pacemaker_files = [file for file in inputs if file.kind in CIB_KINDS]
    candidates = [
        file
        for file in pacemaker_files
        if file.kind in ("crm", "pcs")
        and is_script(file.source)
        and not _CONFIGURING_COMMAND.search(re.sub(r"^\s*#.*", "", file.source.text, flags=re.MULTILINE))
    ]
    configuring_files = [file for file in pacemaker_files if file not in candidates]

    def is_helper(file: InputFile) -> bool:
        # A script that uses the same tool (crm or pcs) as the setup scripts may be a part of the setup. It is not if it
        # begins with a comment that gives its own path, which suggests a script that is installed on the nodes.
        return file in candidates and (
            bool(_PATH_COMMENT.match(file.source.text))
            or any(
                other.kind != file.kind or (file.kind == "crm" and not is_script(other.source))
                for other in configuring_files
            )
        )

    return [replace(file, kind=SERVICE_FILE) if configuring_files and is_helper(file) else file for file in inputs]


def _keep_newest_cluster_conf(files: list[InputFile], dropped: list[tuple[str, str]]) -> list[InputFile]:
    """Keep only the newest of several nodes' cluster.conf files. Files of different clusters are all kept."""
    parsed = [(file, parse_xml(file.source)) for file in files if file.kind == "cluster.conf"]
    if len({root.get("name") for _, root in parsed}) != 1:
        return files
    newest_file, _ = max(
        parsed, key=lambda pair: int(version) if (version := pair[1].get("config_version")).isdecimal() else 0
    )
    dropped += [
        (file.name, f"superseded by {newest_file.name}, which is at least as new")
        for file, _ in parsed
        if file is not newest_file
    ]
    return [file for file in files if file.kind != "cluster.conf" or file is newest_file]
