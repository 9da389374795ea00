"""Rule for settings that acknowledge writes before they are on disk."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig
from fenceline.model import booleans


@rule(
    "database-not-durable",
    "the database's manual: fsync, synchronous_commit, innodb_flush_log_at_trx_commit",
    "the active node loses its power while records are written",
)
def database_not_durable(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """A database or NFS export acknowledges writes before they are on disk."""
    # Without full_page_writes or innodb_doublewrite, writes do reach the disk, but a power cut can corrupt a page.
    unsafe_values = {
        "fsync": booleans.POSTGRESQL.false,
        "full_page_writes": booleans.POSTGRESQL.false,
        "innodb_doublewrite": booleans.MYSQL.false,
        "sync_binlog": ("0",),
        "synchronous_commit": booleans.POSTGRESQL.false,
        "innodb_flush_log_at_trx_commit": ("0", "2"),
        "innodb_flush_method": ("nosync", "littlesync"),
        "appendfsync": ("no",),
    }
    if config.cib:
        for resource in config.cib.resources:
            if resource.type == "exportfs" and "async" in re.split(r"[,\s]+", resource.value("options")):
                yield diagnostic_at(
                    resource.parameters["options"][1],
                    message=(
                        f"{resource.id}: async acknowledges a write before it is on disk: a power cut loses it without "
                        "the client noticing"
                    ),
                )
    if config.cib and any(resource.type == "galera" for resource in config.cib.resources):
        # With Galera the other nodes have the write.
        unsafe_values = {key: values for key, values in unsafe_values.items() if not key.startswith("innodb")}
    for source, number, line in numbered_lines(config.service_files):
        match = re.match(r"\s*([\w-]+)\s*=?\s*'?([\w.-]+)'?\s*(#.*)?$", line)
        if re.match(r"\s*skip[-_]innodb[-_]doublewrite\b", line):
            yield diagnostic_at(
                source.at(number),
                message=(
                    "the doublewrite buffer is off: a page that is half written at a power cut corrupts the database"
                ),
            )
        if match and match[2].lower() in unsafe_values.get(match[1].lower().replace("-", "_"), ()):
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{match[1]} is {match[2]}: writes are acknowledged before they are on disk, so a power cut "
                    "loses them"
                ),
            )
