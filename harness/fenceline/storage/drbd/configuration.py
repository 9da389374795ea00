"""The settings of DRBD, each called ``RESOURCE.SECTION.OPTION``, such as ``r0.net.timeout``. See drbd.conf(5)."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from fenceline.core import block_text
from fenceline.core.block_text import Replacement, Statement
from fenceline.model.installation.configuration import Configuration, Files, Shell

_SECTIONS = ("net", "disk", "options", "handlers")
_NET_FIELDS = ("protocol", "after_sb_0pri", "after_sb_1pri", "after_sb_2pri")
_HANDLERS = {
    "fence-peer": "/usr/lib/drbd/crm-fence-peer.sh",
    "after-resync-target": "/usr/lib/drbd/crm-unfence-peer.sh",
}


class DrbdConfiguration(Configuration):
    """Edits the resources' files, and reads the options that the kernel has."""

    name = "drbd"
    list_files = "ls /etc/drbd.conf /etc/drbd.d/*.res"

    def stated(self, files: Files) -> dict[str, str]:
        return dict(setting for path in _paths(files) for setting in _settings(block_text.parse(files[path])))

    def read(self, shell: Shell) -> dict[str, str]:
        """Return the kernel's options, and the handlers, which only drbdadm knows."""
        configured = _settings(block_text.parse(shell("drbdadm dump all")))
        handlers = {name: value for name, value in configured if ".handlers." in name}
        return handlers | dict(_settings(block_text.parse(shell("drbdsetup show all --show-defaults"))))

    def is_only_in_file(self, name: str) -> bool:
        return ".handlers." in name

    def own_settings(self, path: str, files: Files) -> dict[str, str] | None:
        if not (match := re.fullmatch(r"storage\.drbd\.(\d+)\.(\w+)", path)):
            return None
        drbd, field = self.topology.storage.drbd[int(match[1])], match[2]
        option = f"{drbd.name}.net.{field.replace('_', '-')}"
        if field in _NET_FIELDS:
            return {option: getattr(drbd, field)}
        if field in ("ping_int", "connect_int"):
            return {option: f"{getattr(drbd, field):.0f}"}
        if field == "timeout":
            return {option: f"{drbd.timeout * 10:.0f}"}  # tenths of a second
        if field == "resync_rate" and drbd.resync_rate:
            options = {"resync-rate": f"{drbd.resync_rate // 1024}k", "c-plan-ahead": "0", "c-min-rate": "0k"}
            return {f"{drbd.name}.disk.{name}": value for name, value in options.items()}
        if field != "fencing":
            return None
        stated = self.stated(files)
        needs_handlers = stated and drbd.fencing != "dont-care" and f"{drbd.name}.handlers.fence-peer" not in stated
        handlers = {f"{drbd.name}.handlers.{name}": program for name, program in _HANDLERS.items() if needs_handlers}
        return {f"{drbd.name}.disk.fencing": drbd.fencing} | handlers

    def edited_files(self, settings: Mapping[str, str], files: Files) -> dict[str, str]:
        edited = {path: files[path] for path in _paths(files)}
        for name, value in settings.items() if edited else ():
            resource, section, option = ["", "", *name.rsplit(".", 2)][-3:]
            found = [
                (path, block)
                for path, text in edited.items()
                for block in block_text.parse(text).blocks("resource")
                if block.value == resource
            ]
            if not found or section not in _SECTIONS:
                raise ValueError(f"{name}: name a resource of DRBD, one of {', '.join(_SECTIONS)}, and an option")
            path, block = found[0]
            statement = f'{option} "{value}";' if section == "handlers" else f"{option} {value};"
            changes = _replacements(edited[path], block, section, option, statement if value else "")
            edited[path] = block_text.replaced(edited[path], changes)
        return edited


def _paths(files: Files) -> list[str]:
    return [path for path in files if path == "/etc/drbd.conf" or re.fullmatch(r"/etc/drbd\.d/[^/]+", path)]


def _replacements(text: str, resource: Statement, section: str, option: str, statement: str) -> list[Replacement]:
    """Put ``statement`` where the resource has the option, as older files have the protocol, or else in ``section``."""
    places = [resource, *(block for name in (*_SECTIONS, "syncer") for block in resource.blocks(name))]
    present = [block for block in places if any(setting.key == option for setting in block.settings())]
    if blocks := present or resource.blocks(section):
        return [each for block in blocks for each in block_text.set_statement(text, block, option, statement)]
    return block_text.set_statement(text, resource, "", f"{section} {{ {statement} }}" if statement else "")


def _settings(root: Statement) -> Iterator[tuple[str, str]]:
    for resource in root.blocks("resource"):
        blocks = list(resource.body or ())
        for block in blocks:  # it grows: the kernel has the section disk in each volume of its own host
            blocks += block.body or ()
            if block.key in _SECTIONS:
                yield from ((f"{resource.value}.{block.key}.{each.key}", each.value) for each in block.settings())
