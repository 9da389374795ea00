"""Which of the files that were handed over are read: of several that say the same the newest."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace

from fenceline.config.source.input_files import SERVICE_FILE, InputFile
from fenceline.config.convert.keepalivedtext import with_included
from fenceline.config.convert.file_kinds import is_script
from fenceline.config.formats.source import join_sources
from fenceline.config.convert.inputs.sourced_files import inline_sourced_files
from fenceline.config.convert.inputs.written_files import CIB_KINDS
from fenceline.config.formats.xml_tree import parse_xml


def select_files(given: Sequence[InputFile]) -> tuple[list[InputFile], list[tuple[str, str]]]:
    """(``given`` without those that say the same in an older, or another, way, [(one of these, why nobody reads it)]):
    of several CIBs the newest, of a CIB and the crm text or pcs commands of it the CIB. Several files of text are one,
    and those that keepalived includes are in the one that does."""
    def version(one: InputFile) -> tuple[int, ...]:
        head = one.source.text[:4000]
        told = (re.search(rf'\b{word}="(\d+)"', head) for word in ("admin_epoch", "epoch", "num_updates"))
        return tuple(int(match[1]) if match else 0 for match in told)
    files, left = _reclassify_helper_scripts(given), []
    whole = sorted((one for one in files if one.kind == "cib"), key=version)
    if whole:
        names = set(re.findall(r'<node\b[^>]*\buname="([^"]+)"', whole[-1].source.text))
        same = [one for one in files if one.kind in CIB_KINDS and one is not whole[-1]
                and any(re.search(rf"\b{re.escape(name)}\b", one.source.text) for name in names)]
        left += [(one.name, f"{whole[-1].name} says it, " + (
            "and is newer" if one.kind == "cib" else "as the cluster has it now")) for one in same]
        files = [one for one in files if not any(one is other for other in same)]
    files = _keep_newest_cluster_conf(files, left)
    directors = [one for one in files if one.kind == "keepalived.conf"]
    whole = {one.name: one for one in with_included([one.source for one in directors])}
    files = [replace(one, source=whole[one.name]) if one in directors else one for one in files
             if one not in directors or one.name in whole]
    of_shell = [one.source for one in files if one.kind in ("crm", "pcs")]
    scripts, read_by = inline_sourced_files(of_shell, [one.source for one in files if one.kind == SERVICE_FILE])
    whole = {one.name: one for one in scripts}
    files = [replace(one, source=whole.get(one.name, one.source)) for one in files if one.name not in read_by]
    left += [(name, f"{by} reads it") for name, by in read_by.items()]
    for kind in ("crm", "pcs"):
        told = [one for one in files if one.kind == kind]
        if len(told) > 1:
            made = InputFile(join_sources([one.source for one in told]), kind)
            files = [made if one is told[0] else one for one in files if one is told[0] or one.kind != kind]
    return files, left


#: What a script says to crm or pcs that is part of a configuration; all else is about what runs.
_CONFIGURING_COMMAND = re.compile(
    r"\b(primitive|rsc_template|modgroup|clone|promotable|ms|master|colocation|order|location|constraint|rsc_defaults|"
    r"op_defaults|defaults|fencing_topology|stonith|setup|rsc_ticket|alert|create|update|load|"
    r"group\s+(?!list)|property\s+(set\s+)?(?!(--\S+\s+)*(maintenance-mode|stop-all-resources)\b)\w)|<<", re.MULTILINE)


#: The path of a file as its first line.
_PATH_COMMENT = re.compile(r"(#!.*\n)?\s*#\s*/\w\S*/\S")


def _reclassify_helper_scripts(given: Sequence[InputFile]) -> list[InputFile]:
    """``given``, of which scripts that only stop, move and start what another file says the cluster runs (for a backup,
    an update, a power cut) are a service's own, as any other script."""
    of_cluster = [one for one in given if one.kind in CIB_KINDS]
    helpers = [one for one in of_cluster if one.kind in ("crm", "pcs") and is_script(one.source)
               and not _CONFIGURING_COMMAND.search(re.sub(r"^\s*#.*", "", one.source.text, flags=re.MULTILINE))]
    rest = [one for one in of_cluster if one not in helpers]

    def is_helper(one: InputFile) -> bool:
        # what stands in a second script of the same tool may be the end of the first, unless it says where it lies
        return one in helpers and (bool(_PATH_COMMENT.match(one.source.text)) or any(
            other.kind != one.kind or (one.kind == "crm" and not is_script(other.source)) for other in rest))
    return [replace(one, kind=SERVICE_FILE) if rest and is_helper(one) else one for one in given]


def _keep_newest_cluster_conf(files: list[InputFile], left: list[tuple[str, str]]) -> list[InputFile]:
    """``files`` with the newest of several nodes' cluster.conf; those of two clusters stay."""
    told = [(one, parse_xml(one.source)) for one in files if one.kind == "cluster.conf"]
    if len({root.get("name") for _, root in told}) != 1:
        return files
    newest_, _ = max(told, key=lambda pair: int(version) if (version := pair[1].get("config_version")).isdigit() else 0)
    left += [(one.name, f"{newest_.name} is as new, or newer") for one, _ in told if one is not newest_]
    return [one for one in files if one.kind != "cluster.conf" or one is newest_]
