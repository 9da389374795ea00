"""A rule for application settings that must have the same value on every node."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_NOTHING, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans

_FILTER_CONSEQUENCE = "the nodes do not replicate the same databases: records are missing after a failover"
_NAME_CONSEQUENCE = "after a failover, tables are not found under the names that clients use"
_GTID_CONSEQUENCE = "after a failover, a replica cannot find its position in the new primary's log"
_IDENTITY_CONSEQUENCE = "after a failover, clients see the server under another name or in another domain"
#: (file name pattern, option, its default or "?" if that varies, consequence of a difference)
_SHARED_SETTINGS = (
    (r".*\.cnf", "lower_case_table_names", "off", _NAME_CONSEQUENCE),
    *(
        (r".*\.cnf", option, "?", _NAME_CONSEQUENCE)
        for option in ("character_set_server", "collation_server", "sql_mode")
    ),
    *((r".*\.cnf", option, "off", _GTID_CONSEQUENCE) for option in ("gtid_mode", "enforce_gtid_consistency")),
    *(
        (r".*\.cnf", option, "", _FILTER_CONSEQUENCE)
        for option in (
            "replicate_do_db",
            "replicate_ignore_db",
            "replicate_do_table",
            "replicate_ignore_table",
            "replicate_wild_do_table",
            "replicate_wild_ignore_table",
            "binlog_do_db",
            "binlog_ignore_db",
        )
    ),
    *(
        (r"smb\.conf", option, "?", _IDENTITY_CONSEQUENCE)
        for option in ("netbios_name", "workgroup", "realm", "security")
    ),
    (r"idmapd\.conf", "domain", "?", "files are owned by the user nobody after a failover"),
)


@rule("settings-differ", "MySQL, smb.conf(5), idmapd.conf(5): the same on all servers", SHOWN_BY_NOTHING)
def check_settings_match(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A MySQL, Samba or NFS setting differs between nodes."""
    # {(file, option): {node: [(value, location)]}}
    settings: dict[tuple[str, str], dict[str, list[tuple[str, str]]]] = {}
    first_lines: dict[tuple[str, str], str] = {}
    for node, input_file in config.node_files:
        first_lines[input_file.basename, node] = input_file.source.at(1)
        for source, number, line in numbered_lines([input_file]):
            match = re.match(r"\s*([a-z][\w -]*?)\s*=\s*(.*?)\s*(?:[#;].*)?$", line, re.IGNORECASE)
            if match:
                value = match[2].strip("'\"").lower()
                key = input_file.basename, re.sub("[ -]", "_", match[1].lower())
                node_values = settings.setdefault(key, {}).setdefault(node, [])
                node_values.append((booleans.MYSQL.normalize(value), source.at(number)))
    for file_pattern, option, default, consequence in _SHARED_SETTINGS:
        for (file_name, name), nodes in settings.items():
            if name != option or not re.fullmatch(file_pattern, file_name):
                continue
            all_nodes = [node for file, node in first_lines if file == file_name and (node in nodes or default != "?")]
            values_by_node = {
                node: sorted(value for value, _ in nodes.get(node, [(default, "")])) for node in all_nodes
            }
            if len({tuple(values) for values in values_by_node.values()}) > 1:
                yield diagnostic_at(
                    *(location for node in all_nodes for _, location in nodes.get(node, [])),
                    message=f"{option} is "
                    + ", ".join(f"{' '.join(values) or 'not set'} on {node}" for node, values in values_by_node.items())
                    + f": {consequence}",
                )
