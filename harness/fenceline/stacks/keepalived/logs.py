"""The log of keepalived. The messages are those of version 2.2."""

from __future__ import annotations

from fenceline.model.log_format import LogFormat

_TIME = r"\w{3} \w{3} +\d+ [\d:.]+ \d{4}:"
_DECISIONS = (
    ("vrrp.state", r"\((?P<instance>[^)]+)\) Entering (?P<state>\w+) STATE"),
    ("vrrp.timeout", r"\((?P<instance>[^)]+)\) Receive advertisement timeout"),  # only with --log-detail
    ("vrrp.preempted", r"\((?P<instance>[^)]+)\) Master received advert from (?P<peer>\S+) with higher priority"),
    ("vrrp.priority", r"\((?P<instance>[^)]+)\) Changing effective priority from \d+ to (?P<priority>\d+)"),
    ("check.failed", r"VRRP_Script\((?P<check>[^)]+)\) (?:failed|timed_out)"),
    ("check.failed", r"Removing service (?P<check>\S+) (?:from|to) VS"),
)

LOG_FORMAT = LogFormat(
    files=("/var/log/keepalived.log",),
    prefixes=(rf"{_TIME}(?: (?P<level>WARNING|NOTICE)(?::| -))?",),
    # With --log-console, a message in the journal begins with the time too.
    decisions=tuple((kind, rf"(?:{_TIME} )?{pattern}") for kind, pattern in _DECISIONS),
)
