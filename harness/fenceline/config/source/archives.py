"""Reading of input paths: plain and compressed files, folders, archives, and SUSE supportconfig reports.

Nothing is unpacked to disk.
"""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import os
import re
import stat
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path, PurePosixPath
from typing import IO, cast

from fenceline.config.formats.limits import MAX_FILE_BYTES, MIB, Allowance, InputLimitError
from fenceline.config.formats.source import Source, decode_source
from fenceline.core.errors import FencelineError
from fenceline.core.paths import UnsafePathError, confined
from fenceline.core.project import ADOPTION_FOLDER
from fenceline.core.terminal import one_line
from fenceline.core.text import decode_unchecked

#: The cluster's configuration files in a support report. The rest of a report is mostly logs.
_CLUSTER_FILE = re.compile(
    r"(^|/)(cib\.xml|corosync\.conf|cluster\.conf|keepalived\.conf|ha\.cf|haresources|authkeys|"
    r"drbd\.conf|drbd\.d/[^/]+\.(res|conf)|booth/[^/]+\.conf|sbd(\.txt)?|crm_configure_show|pcs_config|"
    r"ha\.txt|drbd\.txt)$"
)
#: Names that identify a sosreport, a crm report or a supportconfig archive.
_REPORT_MARKERS = ("sos_commands", "analysis.txt", "sysinfo.txt", "basic-environment.txt")
#: The header of a section in a supportconfig file. Its second line is a file's path or a command.
_SUPPORTCONFIG_HEADER = re.compile(r"^#==\[ [\w -]+ \]=+#\n#\s*(.*)\n", re.MULTILINE)
#: {pattern of a command in a supportconfig file: file name for its output}
_COMMAND_OUTPUT_NAMES = {r"cibadmin -Q": "cib.xml", r"crm configure show": "crm.txt", r"sbd .*dump": "sbd-dump.txt"}
#: For recognising a corosync.conf and resource definitions that were pasted into one text.
_COROSYNC_BLOCK = re.compile(r"^(totem|nodelist|quorum|logging|service|aisexec)\s*\{.*?^\}", re.MULTILINE | re.DOTALL)
_RESOURCE_STATEMENT = re.compile(r"^\s*(primitive|group|property|pcs (resource|property))\s", re.MULTILINE)
_XML_DOCUMENT = re.compile(r"^<(\?xml|cib|cluster)\b.*</(cib|cluster)>", re.MULTILINE | re.DOTALL)
_LOG = re.compile(r"(\blog|messages|journal)[^/]*$")
#: Limits for all paths of one command together. A sosreport has tens of thousands of entries, most of them logs.
_MAX_ENTRIES = 200_000
_MAX_UNPACKED_BYTES = 2048 * MIB
_MAX_KEPT_BYTES = 32 * MIB
_MAX_NESTING = 3
_MAX_FILES = 400
#: How much of a file is read to recognise an archive or a binary file.
_HEAD_BYTES = 8192
_REASON_LINK = "a link, which is not followed: give a copy of the file"
_REASON_SPECIAL = "not a regular file"
_OPENERS_BY_MAGIC = ((b"BZh", bz2.open), (b"\x1f\x8b", gzip.open), (b"\xfd7zXZ\0", lzma.open))


@dataclass(frozen=True, slots=True)
class NoText(Source):
    """An entry that is not read, such as a picture or a link. ``text`` is empty, and ``reason`` says why."""

    reason: str = "not a text file"


@dataclass(frozen=True, slots=True)
class _Member:
    """An entry of a folder or an archive.

    ``path`` is relative to the folder or archive. ``content`` is a function that opens the entry, or the reason why it
    is not read.
    """

    name: str
    path: PurePosixPath
    content: Callable[[], IO[bytes]] | str

    @property
    def is_hidden(self) -> bool:
        """Whether the entry is a tool's metadata, such as the contents of ``.git``."""
        return any(part == "__MACOSX" or (part.startswith(".") and part != "..") for part in self.path.parts)


def read_sources(paths: Sequence[str]) -> list[Source]:
    """Return the text files at ``paths``. From a support report, return only the cluster's configuration files.

    Raises:
        FencelineError: If a file cannot be read, is a template, or is named in ``paths`` and is not text.
        InputLimitError: If the paths together exceed a limit on size, number or nesting.
    """
    reader = _Reader()
    folders = [Path(path).parent for path in paths]
    for path in map(Path, paths):
        # A shell pattern such as customer/* may have matched a link: refuse it if it leads out of its folder.
        if folders.count(path.parent) > 1 and path.is_symlink():
            confined(path.parent, path.name)
    return [source for path in paths for source in reader.read(path)]


def open_tar_member(tar: tarfile.TarFile, entry: tarfile.TarInfo) -> IO[bytes]:
    """Open ``entry``, which must be a regular file."""
    stream = tar.extractfile(entry)
    assert stream is not None, f"{entry.name} is not a regular file"
    return stream


class _MeteredStream:
    """The decompressed stream of a tar archive, with a limit on how far it is read.

    tarfile has no such limit: it reads headers of any size, and skips any distance.
    """

    def __init__(self, stream: IO[bytes], unpacked: Allowance, name: str) -> None:
        self._stream, self._unpacked, self._name = stream, unpacked, name
        self._reached = 0
        self.tell = stream.tell

    def read(self, size: int) -> bytes:
        """Read at most ``size`` bytes."""
        if not 0 <= size <= 2 * _MAX_KEPT_BYTES:
            raise tarfile.ReadError("a header is too large")
        self._count_up_to(self.tell() + size)
        return self._stream.read(size)

    def seek(self, position: int) -> int:
        """Go to ``position``."""
        self._count_up_to(position)
        return self._stream.seek(position)

    def _count_up_to(self, position: int) -> None:
        self._unpacked.spend(max(0, position - self._reached), self._name)
        self._reached = max(self._reached, position)


class _Reader:
    """Reads files, folders and nested archives within one set of limits."""

    def __init__(self) -> None:
        remedy = "give only the cluster's configuration files"
        self._entries = Allowance(_MAX_ENTRIES, f"the input has more than {_MAX_ENTRIES:,} entries: {remedy}")
        self._files = Allowance(_MAX_FILES, f"the input has more than {_MAX_FILES} files: {remedy}")
        self._unpacked = Allowance(
            _MAX_UNPACKED_BYTES, f"the input unpacks to more than {_MAX_UNPACKED_BYTES // MIB} MiB: {remedy}"
        )
        self._kept = Allowance(
            _MAX_KEPT_BYTES,
            f"the input's texts and nested archives are larger than {_MAX_KEPT_BYTES // MIB} MiB in all: {remedy}",
        )

    def read(self, path: str) -> list[Source]:
        """Return the texts at ``path``, which the user named."""
        try:
            if Path(path).is_dir():
                return list(self._read_members(list(self._folder_members(Path(path))), 0))
            with _open_regular(path) as file:
                is_archive = _is_archive(path, file.read(_HEAD_BYTES))
                file.seek(0)
                if is_archive:
                    return list(self._read_archive(path, file, 1))
                sources = list(self._decode(path, file.read(MAX_FILE_BYTES + 1)))
        except OSError as error:
            raise FencelineError(f"{error.filename or path}: {error.strerror}") from error
        if not sources:
            raise FencelineError(f"{path}: this supportconfig file has no cluster configuration: give its ha.txt")
        return sources

    def _folder_members(self, folder: Path) -> Iterator[_Member]:
        paths = []
        for parent, folders, files in os.walk(folder):  # it does not follow links to folders
            folders[:] = [name for name in folders if name != ADOPTION_FOLDER]  # of an earlier adoption
            self._entries.spend(len(folders) + len(files), str(folder))
            entries = [Path(parent, name) for name in (*folders, *files)]
            paths += [path for path in entries if path.is_symlink() or not path.is_dir()]
        for path in sorted(paths):
            relative = PurePosixPath(path.relative_to(folder))
            try:
                content = partial(_open_regular, confined(folder, relative)) if path.is_file() else _REASON_SPECIAL
            except UnsafePathError:
                content = _REASON_LINK
            if content == _REASON_SPECIAL and path.is_symlink():
                content = _REASON_LINK
            yield _Member(path.as_posix(), relative, content)

    def _read_archive(self, name: str, file: IO[bytes], depth: int) -> Iterator[Source]:
        if depth > _MAX_NESTING:
            raise InputLimitError(f"{name}: archives are nested more than {_MAX_NESTING} deep: unpack it yourself")
        magic = file.read(8)
        file.seek(0)
        try:
            if magic.startswith(b"PK\3\4"):
                with zipfile.ZipFile(file) as archive:
                    self._entries.spend(len(archive.infolist()), name)
                    yield from self._read_members(
                        [
                            _Member(
                                entry.filename,
                                PurePosixPath(entry.filename),
                                _REASON_LINK
                                if stat.S_ISLNK(entry.external_attr >> 16)
                                else partial(archive.open, entry),
                            )
                            for entry in archive.infolist()
                            if not entry.filename.endswith("/")
                        ],
                        depth,
                    )
                return
            stream = cast(
                IO[bytes], next((opener(file) for start, opener in _OPENERS_BY_MAGIC if magic.startswith(start)), file)
            )
            # In this mode tarfile calls only read, seek and tell.
            metered = cast(IO[bytes], _MeteredStream(stream, self._unpacked, name))
            try:
                tar = tarfile.open(fileobj=metered, mode="r:")  # noqa: SIM115
            except tarfile.ReadError:
                if stream is file:
                    raise
                stream.seek(0)
                yield from self._decode(name.rpartition(".")[0] or name, stream.read(MAX_FILE_BYTES + 1))
                return
            yield from self._read_members(list(self._tar_members(name, tar)), depth)
        except (
            OSError,
            tarfile.TarError,
            EOFError,
            zipfile.BadZipFile,
            lzma.LZMAError,
            zlib.error,
            RuntimeError,
            ValueError,
        ) as error:
            raise FencelineError(f"{name}: the archive cannot be read: {error}") from error

    def _tar_members(self, name: str, tar: tarfile.TarFile) -> Iterator[_Member]:
        for entry in tar:
            self._entries.spend(1, name)
            if not entry.isdir():
                reason = _REASON_LINK if entry.issym() or entry.islnk() else _REASON_SPECIAL
                yield _Member(
                    entry.name,
                    PurePosixPath(entry.name),
                    partial(open_tar_member, tar, entry) if entry.isfile() else reason,
                )

    def _read_members(self, members: Sequence[_Member], depth: int) -> Iterator[Source]:
        """Yield the texts of ``members``. From a support report, yield only the cluster's configuration files."""
        is_report = any(set(_REPORT_MARKERS) & set(PurePosixPath(member.name).parts) for member in members)
        for member in members:
            if member.is_hidden or (is_report and not _CLUSTER_FILE.search(member.name)):
                continue
            name = one_line(member.name)
            self._files.spend(1, name)
            if isinstance(member.content, str):
                yield NoText(name, "", member.content)
                continue
            with member.content() as file:
                yield from self._read_file(name, file, depth)

    def _read_file(self, name: str, file: IO[bytes], depth: int) -> Iterator[Source]:
        head = file.read(_HEAD_BYTES)
        if _is_archive(name, head):
            if depth == 0:  # a file on disk can be read in place
                file.seek(0)
            else:
                raw = head + file.read(_MAX_KEPT_BYTES)
                self._kept.spend(len(raw), name)
                file = io.BytesIO(raw)
            yield from self._read_archive(name, file, depth + 1)
        elif "\0" in decode_unchecked(head) or head.startswith(b"%PDF"):
            yield NoText(name, "")
        else:
            raw = head + file.read(MAX_FILE_BYTES)
            if len(raw) > MAX_FILE_BYTES and _LOG.search(name):
                yield NoText(name, "", f"a log of more than {MAX_FILE_BYTES // MIB} MiB")
            else:
                yield from self._decode(name, raw)

    def _decode(self, name: str, raw: bytes) -> Iterator[Source]:
        source = decode_source(one_line(name), raw)
        self._kept.spend(len(raw), source.name)
        for index, part in enumerate(_split_source(source)):
            self._files.spend(min(index, 1), source.name)  # Count only the additional files.
            yield replace(part, name=one_line(part.name))


def _open_regular(path: str | Path) -> IO[bytes]:
    """Open ``path`` for reading. A FIFO would block, and a device may never end."""
    if not stat.S_ISREG(os.stat(path).st_mode):
        raise FencelineError(f"{path} is {_REASON_SPECIAL}: save its content in a file, and give that")
    return open(path, "rb")


def _is_archive(name: str, head: bytes) -> bool:
    return (
        head.startswith(tuple(magic for magic, _ in _OPENERS_BY_MAGIC))
        or head[257:262] == b"ustar"  # The magic number in a tar header.
        or (head.startswith(b"PK\3\4") and name.lower().endswith(".zip"))
    )


def _split_source(source: Source) -> Iterator[Source]:
    """Yield ``source``, or the separate files in it if it is a supportconfig file or several files pasted together."""
    headers = list(_SUPPORTCONFIG_HEADER.finditer(source.text))
    if not headers:
        yield from _split_pasted_text(replace(source, text=_strip_quoting(source.text)))
        return
    texts: dict[str, str] = {}
    for match, following in zip(headers, [*headers[1:], None], strict=True):
        name = (
            match[1].strip()
            if _CLUSTER_FILE.search(match[1].strip())
            else next((name for pattern, name in _COMMAND_OUTPUT_NAMES.items() if re.search(pattern, match[1])), "")
        )
        text = source.text[match.end() : following.start() if following else len(source.text)]
        if name and text.strip():
            texts.setdefault(name.lstrip("/"), text)
    if "cib.xml" in texts:
        texts.pop("crm.txt", None)
    for name, text in texts.items():
        yield Source(f"{source.name}/{name}", text)


def _strip_quoting(text: str) -> str:
    """Remove mail quoting, line numbers, or the terminal session around an XML document. Line positions are kept."""
    lines = text.splitlines()
    if lines and all(line.startswith(">") for line in lines if line.strip()):
        return "".join(f"{line[1:].removeprefix(' ')}\n" for line in lines)
    if len(lines) > 2 and all(re.match(rf"\s*{number}[\t ]", line) for number, line in enumerate(lines, 1)):
        return "".join(re.sub(r"^ *[0-9]+(\t|  |$)", "", line) + "\n" for line in lines)
    document = None if text.lstrip()[:1] == "<" or text.startswith("#!") else _XML_DOCUMENT.search(text)
    return "\n" * text[: document.start()].count("\n") + document[0] + "\n" if document else text


def _split_pasted_text(source: Source) -> Iterator[Source]:
    """Yield ``source``, or its corosync.conf and the rest as two files if it has both. Line positions are kept."""
    blocks = [] if source.text.startswith("#!") or "<<" in source.text else list(_COROSYNC_BLOCK.finditer(source.text))
    rest = _COROSYNC_BLOCK.sub(_blank_lines, source.text)
    if not blocks or not _RESOURCE_STATEMENT.search(rest):
        yield source
        return
    lines = source.text.splitlines()
    corosync_lines = {
        source.text[: match.start()].count("\n") + number
        for match in blocks
        for number in range(match[0].count("\n") + 1)
    }
    yield Source(
        f"{source.name}.corosync.conf",
        "".join(f"{line if number in corosync_lines else ''}\n" for number, line in enumerate(lines)),
    )
    yield Source(f"{source.name}.crm.txt", re.sub(r"^```.*$", "", rest, flags=re.MULTILINE))


def _blank_lines(match: re.Match[str]) -> str:
    return "\n" * match[0].count("\n")
