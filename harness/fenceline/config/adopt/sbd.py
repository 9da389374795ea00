"""SBD in an adopted cluster: the LUNs that replace its disks, and the input's settings, which it runs. See sbd(8)."""

from __future__ import annotations

import re
from collections.abc import Iterator

from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.installation import Installation
from fenceline.config.adopt.supplied import Edit, Supplied
from fenceline.config.convert.members import Members
from fenceline.config.describe.fencing import DISK_NAME, disks_in, sbd_luns
from fenceline.config.source.input_files import SBD_DUMP, SBD_SETTINGS, InputFile
from fenceline.config.source.line_files import LineFile, read_sysconfig
from fenceline.config.source.source_config import SourceConfig

_SETTINGS = "/etc/default/sbd"
_WATCHDOG = Edit(r"/dev/watchdog\d+\b", "/dev/watchdog", "that is the machine's watchdog")


class SbdDisks:
    """The disks for SBD's poison pills.

    Attributes:
        luns: {a disk as the input names it: the name of its LUN}.
    """

    def __init__(self, config: SourceConfig, dispositions: Dispositions) -> None:
        self._dispositions = dispositions
        self.luns = sbd_luns(config)

    def with_luns(self, text: str, location: str) -> str:
        """Return the list of disks ``text`` with the paths of their LUNs.

        A name that is unknown may be another name of a disk, or a mistake. It gets a LUN that the list lacks.
        """
        names = DISK_NAME.findall(text)
        spare = [lun for name, lun in self.luns.items() if name not in names]
        unknown = [name for name in dict.fromkeys(names) if name not in self.luns]
        luns = self.luns | dict(zip(unknown, spare, strict=False))
        if unknown and spare:
            change = "an SBD disk has another name here than elsewhere, and is taken for the same disk. Use one name"
            self._dispositions.record_alteration(location, change, "fencing")
        return DISK_NAME.sub(lambda name: f"/dev/fenceline/{luns[name[0]]}" if name[0] in luns else name[0], text)


def install_sbd(
    config: SourceConfig, disks: SbdDisks, members: Members, installation: Installation, dispositions: Dispositions
) -> None:
    """Add SBD's settings from the input. Without any, Fenceline generates them from the topology."""
    files = [file for file in config.files if file.kind == SBD_SETTINGS]
    for file in files:
        installation.supply(Supplied(file.source, _SETTINGS, tuple(_edits(file, disks, members)), file.node))
    if not files and config.sbd_settings is not None:
        installation.add(_SETTINGS, _written_by_pcs(config.sbd_settings, disks))
    for file in config.files:
        if file.kind == SBD_DUMP:
            dispositions.record(file.name, "translated", "the LUNs get headers with this watchdog timeout and msgwait")
    _record_differing_headers(config, dispositions)


def _edits(file: InputFile, disks: SbdDisks, members: Members) -> Iterator[Edit]:
    yield _WATCHDOG
    for line, (value,) in read_sysconfig(file).all("sbd_device")[-1:]:
        if value:
            luns = disks.with_luns(value, file.source.at(line))
            yield Edit(re.escape(value), luns.replace("\\", r"\\"), "LUNs replace the disks", line)

    def slot_option(option: re.Match[str]) -> str:
        # pcs writes each node's name there. A single file is for all members, which then use their host names.
        machine = members.machine(option[1])
        if machine is None:
            return option[0]
        return f"-n {machine}" if file.node else ""

    yield Edit(r"(?<![\w-])-n\s+([\w.-]+)", slot_option, "each member has the slot with its machine's name")


def _written_by_pcs(settings: LineFile, disks: SbdDisks) -> str:
    """Return the file that ``pcs stonith sbd enable`` writes for ``settings``."""
    values = {name: value for _, (name, value) in settings.lines if name.startswith("SBD_")}
    if names := disks_in(settings):
        values["SBD_DEVICE"] = disks.with_luns(";".join(names), settings.at(settings.lines[0][0]))
    text = "".join(f'{name}="{value}"\n' for name, value in values.items())
    return re.sub(_WATCHDOG.pattern, _WATCHDOG.replacement, text)


def _record_differing_headers(config: SourceConfig, dispositions: Dispositions) -> None:
    for timeout in ("watchdog", "msgwait"):
        values = [header[timeout] for _, header in config.sbd_dump if timeout in header]
        if len({each.value for each in values}) > 1:
            change = f"the SBD disks have different {timeout} timeouts, and all get the longest. Give them the same"
            dispositions.record_alteration(values[0].location, change, "fencing", "storage-loss")
