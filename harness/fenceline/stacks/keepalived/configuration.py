"""The settings of keepalived: ``global_defs.KEYWORD``, and ``BLOCK.NAME.KEYWORD`` for an instance or a script.

A keyword that takes no value, such as ``nopreempt``, has the value ``true``. The value of a block such as
``track_script`` is its lines, separated by commas. See keepalived.conf(5).
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterable, Iterator, Mapping
from fnmatch import fnmatchcase
from typing import Any

from fenceline.core import block_text
from fenceline.core.block_text import Statement
from fenceline.model.installation.configuration import Configuration, Files, Shell
from fenceline.model.units import format_duration
from fenceline.stacks.keepalived.settings import settings_of

_MAIN = "/etc/keepalived/keepalived.conf"
_NAMED_BLOCKS = ("vrrp_instance", "vrrp_script")
_LISTS = ("track_script", "track_interface")
#: The keywords whose value is a command line. Without quotes, keepalived would drop its arguments.
_COMMAND = re.compile(r"script|notify(_master|_backup|_fault|_stop)?")
_INCLUDE = re.compile(r'^[ \t]*include[rmwba]?[ \t]+"?([^\s"]+)', re.MULTILINE)
#: On SIGUSR1, keepalived writes what it has made of its files. The unit may have a /tmp of its own.
_DUMP = """\
p=$(pgrep -ox keepalived) || exit; f=/proc/$p/root/tmp/keepalived.data; rm -f $f; kill -USR1 $p
for i in 1 2 3 4 5 6 7 8 9 10; do sleep 0.2; [ -s $f ] && break; done; sleep 0.2; cat $f"""
#: The labels of dump_vrrp and dump_vscript in vrrp/vrrp_data.c.
_DUMPED_BLOCKS = {"VRRP Instance": "vrrp_instance", "VRRP Script": "vrrp_script"}
_DUMPED = {
    "vrrp_instance": {"Advert interval": "advert_int", "Priority": "priority", "VRRP Version": "version"},
    "vrrp_script": {"Interval": "interval", "Weight": "weight", "Rise": "rise", "Fall": "fall"},
}


class KeepalivedConfiguration(Configuration):
    """Edits keepalived.conf and the files that it includes."""

    name = "keepalived"
    list_files = "find -L /etc/keepalived -type f -size -1024k"

    def stated(self, files: Files) -> dict[str, str]:
        return {
            f"{prefix}.{key}": value
            for path in _used(files)
            for prefix, block in _blocks(files[path])
            for key, value in _settings(block)
        }

    def read(self, shell: Shell) -> dict[str, str]:
        """Return the settings of the member's files, corrected by the values that keepalived reports."""
        texts = shell(f"{self.list_files} -printf '\\0%p\\0' -exec cat {{}} ';'").split("\0")
        stated = self.stated(dict(zip(texts[1::2], texts[2::2], strict=False)))
        # keepalived goes on without a keyword that it does not know, or whose value it refuses.
        ignored = set(re.findall(r"\w+", shell(f"keepalived --config-test --use-file {_MAIN} 2>&1; true")))
        ignored.discard("script")  # its warnings about the security of scripts have that word
        accepted = {name: value for name, value in stated.items() if name.rpartition(".")[2] not in ignored}
        return accepted | dict(_dumped(shell(_DUMP)))

    def is_only_in_file(self, name: str) -> bool:
        return name.rpartition(".")[2] not in _DUMPED.get(name.partition(".")[0], {}).values()

    def own_settings(self, path: str, files: Files) -> dict[str, str] | None:
        stack, stated = settings_of(self.topology), self.stated(files)
        instances, scripts = (_prefixes(files, kind) for kind in _NAMED_BLOCKS)
        if path == "stack.advert_interval" and instances:
            if stack.advert_interval % 1 and any(_version(stated, each) == "2" for each in instances):
                raise ValueError(f"{path}: its instances use VRRP version 2, which counts whole seconds")
            return {f"{each}.advert_int": f"{stack.advert_interval:g}" for each in instances}
        if path == "stack.preempt_delay" and instances:
            return {f"{each}.preempt_delay": f"{stack.preempt_delay:g}" for each in instances}
        if path == "stack.check_interval" and scripts:
            return {f"{each}.interval": _interval(stack.check_interval, stated, each) for each in scripts}
        if path == "stack.check_timeout" and (fatal := _fatal_timeouts_s(stated, scripts)):
            return {f"{each}.timeout": f"{stack.check_timeout:g}" for each in fatal} if stack.check_timeout else None
        if path == "stack.check_weight" and scripts:
            return {f"{each}.weight": str(stack.check_weight) for each in scripts}
        return None

    def described(self, settings: Mapping[str, str]) -> dict[str, Any]:
        adverts_s = (_number(settings, name) for name in settings if name.endswith(".advert_int"))
        scripts = {name.rpartition(".")[0] for name in settings if name.startswith("vrrp_script.")}
        checks_s = [_number(settings, f"{each}.interval") * _number(settings, f"{each}.fall") for each in scripts]
        values_s = {"advert_interval": max(adverts_s, default=1.0), "check_interval": max([1.0, *checks_s])}
        if fatal := _fatal_timeouts_s(settings, scripts):
            values_s["check_timeout"] = max(1.0, min(fatal.values()))
        return {f"stack.{name}": format_duration(value) for name, value in values_s.items()} if settings else {}

    def edited_files(self, settings: Mapping[str, str], files: Files) -> dict[str, str]:
        edited = {path: files[path] for path in _used(files)}
        for name, value in settings.items():
            prefix, _, key = name.rpartition(".")
            if key == "script" and prefix.removeprefix("vrrp_script.") in _tracked_scripts(settings):
                edited |= _with_script(edited, prefix)
            found = [(path, block) for path, text in edited.items() for each, block in _blocks(text) if each == prefix]
            if not found:
                known = dict.fromkeys(each for text in edited.values() for each, _ in _blocks(text))
                raise ValueError(f"keepalived.conf has no block {prefix!r}; there are {', '.join(known)}")
            path, block = found[-1]
            edited[path] = block_text.replaced(
                edited[path], block_text.set_statement(edited[path], block, key, _statement(key, value), key in _LISTS)
            )
        for script in _tracked_scripts(settings):
            if f"vrrp_script.{script}" not in _prefixes(edited, "vrrp_script"):
                raise ValueError(f"keepalived.conf has no vrrp_script {script}: also set vrrp_script.{script}.script")
        return edited


def _number(settings: Mapping[str, str], name: str) -> float:
    """Return an interval or a ``fall``. The default of each is 1."""
    text = settings.get(name, "")
    return (float(text) or 1.0) if re.fullmatch(r"[0-9]{1,4}(\.[0-9]{1,6})?", text) else 1.0


def _fatal_timeouts_s(settings: Mapping[str, str], scripts: Iterable[str]) -> dict[str, float]:
    """Return the timeout of each of ``scripts`` whose first failure counts."""
    return {
        each: _number(settings, f"{each}.timeout" if f"{each}.timeout" in settings else f"{each}.interval")
        for each in scripts
        if _number(settings, f"{each}.fall") == 1
    }


def _interval(check_s: float, stated: Mapping[str, str], script: str) -> str:
    """Return the interval with which ``script`` notices a failure within ``check_s``."""
    fall = _number(stated, f"{script}.fall")
    if check_s % fall:
        raise ValueError(
            f"stack.check_interval: is the interval of {script} times its fall, {fall:g}: give a multiple of that, or "
            f"set config.keepalived.{script}.interval"
        )
    return f"{check_s / fall:g}"


def _settings(block: Statement) -> Iterator[tuple[str, str]]:
    yield from ((setting.key, setting.value or "true") for setting in block.settings())
    for key in _LISTS:
        if lines := [" ".join(line.words) for each in block.blocks(key) for line in each.settings()]:
            yield key, ", ".join(lines)


def _statement(key: str, value: str) -> str:
    if value in ("", "false"):
        return ""
    if key in _LISTS:
        return "\n    ".join([f"{key} {{", *value.split(", ")]) + "\n}"
    return key if value == "true" else f'{key} "{value}"' if _COMMAND.fullmatch(key) else f"{key} {value}"


def _tracked_scripts(settings: Mapping[str, str]) -> list[str]:
    lists = (value for name, value in settings.items() if name.endswith(".track_script") and value != "false")
    return [line.split()[0] for value in lists for line in value.split(",") if line.strip()]


def _with_script(files: Files, prefix: str) -> dict[str, str]:
    """Return the file that gets the empty block of the script ``prefix``, unless there is one.

    keepalived must have read it before the first instance that tracks it.
    """
    if prefix not in _prefixes(files, "vrrp_script"):
        for path, text in files.items():
            for instance in block_text.parse(text).blocks("vrrp_instance"):
                block = f"{prefix.replace('.', ' ', 1)} {{\n}}\n\n"
                return {path: text[: instance.start] + block + text[instance.start :]}
    return {}


def _used(files: Files) -> list[str]:
    """Return the main file, and those of ``files`` that it includes."""
    used = [_MAIN] if _MAIN in files else []
    for path in used:  # it grows
        for pattern in _INCLUDE.findall(files[path]):
            full = posixpath.normpath(posixpath.join(posixpath.dirname(path), re.sub(r"\{[^}]*\}", "*", pattern)))
            used += [each for each in sorted(files) if fnmatchcase(each, full) and each not in used]
    return used


def _blocks(text: str) -> Iterator[tuple[str, Statement]]:
    """Yield the blocks with settings, each with the beginning of their names."""
    root = block_text.parse(text)
    yield from (("global_defs", block) for block in root.blocks("global_defs"))
    yield from ((f"{kind}.{block.value}", block) for kind in _NAMED_BLOCKS for block in root.blocks(kind))


def _prefixes(files: Files, kind: str) -> list[str]:
    return [prefix for path in _used(files) for prefix, _ in _blocks(files[path]) if prefix.startswith(f"{kind}.")]


def _version(stated: Mapping[str, str], instance: str) -> str:
    return stated.get(f"{instance}.version") or stated.get("global_defs.vrrp_version", "2")


def _dumped(dump: str) -> Iterator[tuple[str, str]]:
    kind = name = ""
    for line in dump.splitlines():
        label, _, value = line.strip().partition(" = ")
        if not line.startswith("  "):
            kind, name = _DUMPED_BLOCKS.get(label, ""), value
        elif (key := _DUMPED.get(kind, {}).get(label)) and (number := re.match(r"-?[0-9]{1,9}(\.[0-9]+)?", value)):
            yield f"{kind}.{name}.{key}", f"{float(number[0]) / (1000 if 'milli' in value else 1):g}"
