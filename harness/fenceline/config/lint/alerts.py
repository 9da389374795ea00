"""Alerts: whether what they run is where they say."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import get_close_matches

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, diagnostic_at, cib_rule
from fenceline.config.source.source_config import SourceConfig


@cib_rule("alert-not-there", "Pacemaker Explained, Alerts: path, the same file on every node", SHOWN_BY_POWER_LOSS)
def absent(config: SourceConfig, _budget: float) -> Iterator[Diagnostic]:
    """An alert whose script was handed over, and is elsewhere: nobody hears of the failover."""
    there = {file.path_on_node: file.name for file in config.service_files if file.path_on_node and file.source.text.startswith("#!")}
    alerts = [one for block in config.cib.as_written.all("alerts") for one in block.all("alert")]
    paths = {one.get("path") for one in alerts}
    for one in alerts:
        path = one.get("path")
        free = {name for name in there if name not in paths}
        near = [name for name in free if name.rpartition("/")[2] == path.rpartition("/")[2]] or get_close_matches(
            path, free, 1, 0.85)
        if path not in there and near:
            yield diagnostic_at(config.cib.at(one), message=f"{one.get('id')}: there is no {path}, but {near[0]} "
                                                f"({there[near[0]]}): nobody is told of anything")
