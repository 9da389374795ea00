"""Rule for the queueing of writes in multipath.conf."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.lint.diagnostic import Diagnostic, diagnostic_at, rule
from fenceline.config.source.input_files import numbered_lines
from fenceline.config.source.source_config import SourceConfig

_SHOWN_BY_STORAGE_LOSS = "the storage is cut off from the active node"
_SECTION_START = re.compile(r"^\s*(defaults|devices|multipaths|blacklist)\s*\{", re.MULTILINE)


@rule("multipath-queues-forever", "multipath.conf(5): no_path_retry", _SHOWN_BY_STORAGE_LOSS, severity="note")
def check_endless_queueing(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """Multipath queues writes for ever when all paths are lost, which blocks the failover."""
    for source, number, line in numbered_lines(
        file for file in config.service_files if _SECTION_START.search(file.source.text)
    ):
        if re.match(r"\s*(no_path_retry\s+\"?queue|features\s+\"1 queue_if_no_path)", line):
            yield diagnostic_at(
                source.at(number),
                message=(
                    f"{' '.join(line.split())}: when all paths are lost, writes block for ever, so no monitor fails "
                    "in time and the file system cannot be unmounted"
                ),
            )
