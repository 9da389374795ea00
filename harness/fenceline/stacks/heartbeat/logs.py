"""The log of Heartbeat and its resource scripts. The messages are those of version 3.0."""

from __future__ import annotations

from fenceline.model.log_format import LogFormat

_SCRIPTS = r"/etc/(?:ha\.d/+resource|init)\.d/"

LOG_FORMAT = LogFormat(
    files=("/var/log/ha-log",),
    debug_files=("/var/log/ha-debug",),
    prefixes=(
        r"\w{3} +\d+ [\d:]+ \S+ (?P<source>[\w-]+): \[\d+\]: (?P<level>\w+):",
        r"[\d/]+_[\d:]+ +(?:/[^\s(]*/)?(?P<source>[^\s\[]+)\[\d+\]:\s+(?:(?P<level>[A-Za-z]+):)?",
    ),
    decisions=(
        ("member.lost", r"node (?P<member>\S+): is dead"),
        ("operation.begin", rf"Running {_SCRIPTS}(?P<resource>.*) (?P<action>start|stop)$"),
        # Only the scripts that wrap an OCF agent report a success.
        ("operation.end", r"(?P<result>Success)$"),
        ("operation.end", rf"(?P<result>Return code \d+) from {_SCRIPTS}"),
        ("fencing.begin", r"Resetting node (?P<target>\S+) with"),
        ("fencing.end", r"node (?P<target>\S+) (?P<result>now reset)"),
        ("fencing.end", r"Host (?P<target>\S+) (?P<result>not reset)"),
        ("fencing.disabled", r"No STONITH device configured"),
    ),
)
