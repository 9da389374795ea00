"""The timeouts of Heartbeat, by their directives in ha.cf(5), such as ``deadtime``."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from fenceline.model.installation.configuration import Configuration, Files, Shell
from fenceline.model.units import format_duration
from fenceline.stacks.heartbeat.config import TIMEOUTS, format_time
from fenceline.stacks.heartbeat.settings import settings_of

_CONF = "/etc/ha.d/ha.cf"
#: Seconds, or a number with one of the units that cl_get_msec in cluster-glue knows.
_TIME = re.compile(r"([0-9]{1,7}(?:\.[0-9]{0,6})?|\.[0-9]{1,6})(ms|msec|s|sec|)")


class HeartbeatConfiguration(Configuration):
    """Edits ha.cf, and asks the running Heartbeat."""

    name = "heartbeat"
    list_files = f"echo {_CONF}"

    def stated(self, files: Files) -> dict[str, str]:
        return {name: match["value"] for name in TIMEOUTS for match in _line_of(name).finditer(files.get(_CONF, ""))}

    def read(self, shell: Shell) -> dict[str, str]:
        """Return what Heartbeat reports for the timeouts in its file. For the others it would report its defaults."""
        names = self.stated({_CONF: shell(f"cat {_CONF}")})
        return {name: shell(f"cl_status hbparameter -p {name}").strip() for name in names}

    def own_settings(self, path: str, files: Files) -> dict[str, str] | None:
        name = path.removeprefix("stack.")
        if name not in TIMEOUTS:
            return None
        seconds = getattr(settings_of(self.topology), name)
        return {name: "" if seconds is None else format_time(seconds)}

    def described(self, settings: Mapping[str, str]) -> dict[str, Any]:
        if not settings:
            return {}
        described = {}
        for name in TIMEOUTS:
            seconds = _seconds(settings.get(name, "")) or type(self.topology.stack).model_fields[name].default
            described[f"stack.{name}"] = None if seconds is None else format_duration(seconds)
        return described

    def edited_files(self, settings: Mapping[str, str], files: Files) -> dict[str, str]:
        if _CONF not in files:
            return {}
        text = files[_CONF]
        for name, value in settings.items():
            if name not in TIMEOUTS:
                raise ValueError(f"{name}: of ha.cf, only {', '.join(TIMEOUTS)} can be set: give the file with --file")
            if value and not _seconds(value):
                raise ValueError(f"{name}: {value!r} is no time: write seconds, or milliseconds as in 500ms")
            text = _with_setting(text, name, value)
        return {_CONF: text}


def _line_of(name: str) -> re.Pattern[str]:
    return re.compile(rf"^(?P<start>[ \t]*{name}[ \t]+)(?P<value>[^\s#]+)(?P<rest>.*\n?)", re.MULTILINE)


def _with_setting(text: str, name: str, value: str) -> str:
    line = _line_of(name)
    if not value:
        return line.sub("", text)
    if line.search(text):
        return line.sub(rf"\g<start>{value}\g<rest>", text)
    return f"{name} {value}\n{text}"


def _seconds(text: str) -> float | None:
    if (match := _TIME.fullmatch(text)) is None:
        return None
    return float(match[1]) / (1000 if match[2].startswith("ms") else 1)
