"""The settings of Patroni: those of its dynamic configuration, such as ``ttl``, and ``watchdog.mode`` of its file."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Mapping
from typing import Any, cast

import yaml

from fenceline.core.block_text import Replacement, replaced
from fenceline.model.installation.configuration import Command, Configuration, Files, Shell
from fenceline.model.setting_paths import leaves, merged
from fenceline.stacks.patroni.config import api_command
from fenceline.stacks.patroni.settings import API, CURL, PatroniSettings

_TIMEOUTS, _WATCHDOG, _PARAMETERS = ("ttl", "loop_wait", "retry_timeout"), "watchdog.mode", "postgresql.parameters."
_SHOW_PARAMETERS = (
    "cd /; runuser -u postgres -- psql -XAtF '|' -c 'SELECT name, setting, current_setting(name) FROM pg_settings'; :"
)


class PatroniConfiguration(Configuration):
    """Changes the dynamic configuration through the REST API, with the effect of ``patronictl edit-config``."""

    name = "patroni"
    list_files = r"tr '\0' '\n' </proc/$(pgrep -ox patroni)/cmdline | grep -E '\.ya?ml$'"

    def stated(self, files: Files) -> dict[str, str]:
        if (path := _own_file(files)) is None:
            return {}
        settings = _flat(_document(files[path]))
        dynamic = {name.removeprefix("bootstrap.dcs."): value for name, value in settings.items() if ".dcs." in name}
        return dynamic | {_WATCHDOG: _watchdog_mode(settings)}

    def read(self, shell: Shell) -> dict[str, str]:
        """Return the dynamic configuration. A parameter of PostgreSQL has the value that the server uses."""
        settings = _flat(json.loads(shell(f"{CURL} -fsm 5 {API}/config")))
        for name, setting, shown in re.findall(r"^([\w.]+)\|([^|\n]*)\|(.*)$", shell(_SHOW_PARAMETERS), re.MULTILINE):
            wanted = settings.get(_PARAMETERS + name)
            if wanted is not None and {"true": "on", "false": "off"}.get(wanted, wanted) != setting:
                settings[_PARAMETERS + name] = shown
        own = _flat(_document(shell(f"cat $({self.list_files}) </dev/null")))
        return settings | {_WATCHDOG: _watchdog_mode(own)}

    def is_only_in_file(self, name: str) -> bool:
        return name == _WATCHDOG

    def own_settings(self, path: str, files: Files) -> dict[str, str] | None:
        stack, name = cast(PatroniSettings, self.topology.stack), path.removeprefix("stack.")
        if name in _TIMEOUTS:
            if getattr(stack, name) % 1:
                raise ValueError(f"{path}: Patroni counts whole seconds")
            return {name: f"{getattr(stack, name):.0f}"}
        if name in ("failsafe_mode", "maximum_lag_on_failover", "synchronous_node_count"):
            return {name: json.dumps(getattr(stack, name))}
        if name == "synchronous_mode":
            mode = stack.synchronous_mode
            value = "quorum" if stack.quorum_commit else json.dumps(mode != "off")
            return {name: value, "synchronous_mode_strict": json.dumps(mode == "strict")}
        if name == "watchdog":
            return {_WATCHDOG: stack.watchdog}
        if (parameter := name.removeprefix("parameters.")) in stack.parameters:
            return {_PARAMETERS + parameter: stack.parameters[parameter]}
        return None

    def described(self, settings: Mapping[str, str]) -> dict[str, Any]:
        return {f"stack.{name}": f"{settings[name]}s" for name in _TIMEOUTS if settings.get(name, "").isdecimal()}

    def edited_files(self, settings: Mapping[str, str], files: Files) -> dict[str, str]:
        path = _own_file(files)
        if path is None or settings.get(_WATCHDOG) in (None, self.stated(files)[_WATCHDOG]):
            return {}
        return {path: _with_watchdog_mode(files[path], json.dumps(settings[_WATCHDOG]))}

    def commands(self, settings: Mapping[str, str], files: Files) -> list[Command]:
        dynamic = {name: value for name, value in settings.items() if name != _WATCHDOG}
        if _own_file(files) is None or not dynamic:
            return []
        patch: dict[str, Any] = {}
        for name, value in dynamic.items():
            # The name of a parameter may have dots.
            keys = name.split(".", 2) if name.startswith(_PARAMETERS) else name.split(".")
            nested: Any = json.loads(value) if re.fullmatch(r"true|false|0|[1-9][0-9]*", value) else value or None
            for key in reversed(keys):
                nested = {key: nested}
            patch = merged(patch, nested)
        options = (_option(name, value) for name, value in dynamic.items())
        shown = " ".join(["patronictl edit-config", *options])
        # Each member takes the change in its next loop, which still has the old length.
        loop_wait = self.stated(files).get("loop_wait", "")
        settle_s = 2 * (int(loop_wait) if loop_wait.isdecimal() else 10)
        return [Command(shlex.join(api_command("/config", patch, "PATCH")), (shown,), settle_s)]


def _option(name: str, value: str) -> str:
    flag = "--pg" if name.startswith(_PARAMETERS) else "--set"
    return shlex.join(
        [flag, f"{name.removeprefix(_PARAMETERS)}={json.dumps(value) if value in ('on', 'off') else value}"]
    )


def _own_file(files: Files) -> str | None:
    return next((path for path, text in files.items() if path.endswith((".yml", ".yaml")) and "scope:" in text), None)


def _document(text: str) -> Any:
    try:
        return yaml.safe_load(text)
    except yaml.YAMLError as error:
        raise ValueError(f"Patroni's file cannot be read: {error}") from error


def _flat(document: Any) -> dict[str, str]:
    values = ((name, value) for name, value in leaves(document) if isinstance(value, str | int | float))
    return {name: value if isinstance(value, str) else json.dumps(value) for name, value in values}


def _watchdog_mode(settings: Mapping[str, str]) -> str:
    mode = settings.get(_WATCHDOG, "automatic")
    return "off" if mode == "false" else mode


def _with_watchdog_mode(text: str, mode: str) -> str:
    sections = {key.value: value for key, value in cast(yaml.Node, yaml.compose(text, yaml.SafeLoader)).value}
    if (section := sections.get("watchdog")) is None:
        return f"{text.rstrip()}\nwatchdog:\n  mode: {mode}\n"
    if not (isinstance(section, yaml.MappingNode) and section.value):
        raise ValueError("the section watchdog of Patroni's file is empty: give a whole file with --file")
    for key, value in section.value:
        if key.value == "mode":
            return replaced(text, [Replacement(value.start_mark.index, value.end_mark.index, mode)])
    first = section.value[0][0].start_mark
    separator = ", " if section.flow_style else "\n" + " " * first.column
    return replaced(text, [Replacement(first.index, first.index, f"mode: {mode}{separator}")])
