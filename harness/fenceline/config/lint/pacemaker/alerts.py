"""Rules for Pacemaker's alert agents."""

from __future__ import annotations

from collections.abc import Iterator
from difflib import get_close_matches

from fenceline.config.lint.diagnostic import SHOWN_BY_POWER_LOSS, Diagnostic, cib_rule, diagnostic_at
from fenceline.config.source.source_config import CibConfig


@cib_rule("alert-path-not-found", "Pacemaker Explained, Alerts: path, the same file on every node", SHOWN_BY_POWER_LOSS)
def check_alert_path(config: CibConfig, _budget: float) -> Iterator[Diagnostic]:
    """An alert's path matches none of the scripts given with the configuration, but one has a similar path."""
    scripts = {
        file.path_on_node: file.name
        for file in config.service_files
        if file.path_on_node and file.source.text.startswith("#!")
    }
    alerts = [alert for block in config.cib.as_written.all("alerts") for alert in block.all("alert")]
    paths = {alert.get("path") for alert in alerts}
    for alert in alerts:
        path = alert.get("path")
        unused = {name for name in scripts if name not in paths}
        similar = [name for name in unused if name.rpartition("/")[2] == path.rpartition("/")[2]] or get_close_matches(
            path, unused, 1, 0.85
        )
        if path not in scripts and similar:
            yield diagnostic_at(
                config.cib.at(alert),
                message=(
                    f"{alert.get('id')}: {path} does not exist, but {similar[0]} ({scripts[similar[0]]}) does: no "
                    "alert is ever sent"
                ),
            )
