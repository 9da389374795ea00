"""What the files of a service must say alike on every node: a table."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import SHOWN_BY_NOTHING, Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig

_FILTERS = "the nodes do not copy the same databases: after a failover records are missing"
_NAMES = "tables are not found after a failover, by the names that clients give them"
_GTID = "a replica does not find its place in the log of the other one after a failover"
_KNOWN_AS = "clients know the server by another name, or in another domain, after a failover"
#: (files, a word, what holds if nobody says it ("?": that depends), what follows)
_WORDS = (
    (r".*\.cnf", "lower_case_table_names", "off", _NAMES),
    *((r".*\.cnf", word, "?", _NAMES) for word in ("character_set_server", "collation_server", "sql_mode")),
    *((r".*\.cnf", word, "off", _GTID) for word in ("gtid_mode", "enforce_gtid_consistency")),
    *((r".*\.cnf", word, "", _FILTERS) for word in (
        "replicate_do_db", "replicate_ignore_db", "replicate_do_table", "replicate_ignore_table",
        "replicate_wild_do_table", "replicate_wild_ignore_table", "binlog_do_db", "binlog_ignore_db")),
    *((r"smb\.conf", word, "?", _KNOWN_AS) for word in ("netbios_name", "workgroup", "realm", "security")),
    (r"idmapd\.conf", "domain", "?", "files belong to nobody after a failover"),
)
_ALIKE = {"1": "on", "true": "on", "yes": "on", "0": "off", "false": "off", "no": "off"}


@rule("settings-differ", "MySQL, smb.conf(5), idmapd.conf(5): the same on all servers", SHOWN_BY_NOTHING)
def differ(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A setting that one node has otherwise than another."""
    told: dict[tuple[str, str], dict[str, list[tuple[str, str]]]] = {}  # {(file, word): {node: [(value, place)]}}
    heads: dict[tuple[str, str], str] = {}
    for one in (one for one in config.service_files if one.node):
        heads[one.basename, one.node] = one.source.at(1)
        for source, number, line in numbered_lines([one]):
            match = re.match(r"\s*([a-z][\w -]*?)\s*=\s*(.*?)\s*(?:[#;].*)?$", line, re.IGNORECASE)
            if match:
                value = match[2].strip("'\"").lower()
                told.setdefault((one.basename, re.sub("[ -]", "_", match[1].lower())), {}).setdefault(
                    one.node, []).append((_ALIKE.get(value, value), source.at(number)))
    for files, word, usual, why in _WORDS:
        for (base, name), nodes in told.items():
            if name != word or not re.fullmatch(files, base):
                continue
            all_nodes = [node for file, node in heads if file == base and (node in nodes or usual != "?")]
            said = {node: sorted(value for value, _ in nodes.get(node, [(usual, "")])) for node in all_nodes}
            if len({tuple(values) for values in said.values()}) > 1:
                yield diagnostic_at(*(place for node in all_nodes for _, place in nodes.get(node, [])),
                         message=f"{word} is " + ", ".join(f"{' '.join(values) or 'not there'} on {node}"
                                                        for node, values in said.items()) + f": {why}")
