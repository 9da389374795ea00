"""A line of ``guest.sources``: the subset of sources.list(5) that a topology may use.

apt runs on the host. A line can make it read host files (``file:``, ``copy:``, ``signed-by``) and start other programs
(``ssh:``, ``mirror+file:``), and it decodes quotes and ``%xx`` first. Only forms whose effect is plain are accepted.
"""

from __future__ import annotations

import re
from typing import Annotated

from pydantic import AfterValidator, Field

_LINE = re.compile(r"deb(?: \[(?P<options>[^\[\]]+)\])? (?P<uri>\S+) (?P<suite_and_components>.+)")
_OPTIONS = (
    "allow-insecure",
    "allow-weak",
    "arch",
    "by-hash",
    "check-date",
    "check-valid-until",
    "lang",
    "pdiffs",
    "signed-by",
    "trusted",
)
_TOKEN = re.compile(r"[\w./+~@,!-]+")
_REMOTE_URI = re.compile(r"https?://[\w.:/+~@%=&?,-]+")
_LOCAL_URI = re.compile(r"(?:file|copy):(?://)?(?P<path>/(?!/)[\w./+~@,-]*)")
_FINGERPRINT = re.compile(r"[0-9A-Fa-f]{40}!?")


def source_paths(line: str) -> list[str]:
    """Return the absolute host paths that apt reads for the sources.list ``line``.

    Raises:
        ValueError: If the line has an option, a URI scheme or characters that are not accepted.
    """
    match = _LINE.fullmatch(line)
    if match is None:
        raise ValueError("write it as: deb [OPTION=VALUE ...] URI SUITE [COMPONENT ...]")
    paths = [path for option in (match["options"] or "").split() for path in _option_paths(option)]
    if local := _LOCAL_URI.fullmatch(match["uri"]):
        paths.append(local["path"])
    elif not _REMOTE_URI.fullmatch(match["uri"]):
        raise ValueError(f"{match['uri']!r}: use an http:, https:, file: or copy: URI without special characters")
    for token in match["suite_and_components"].split(" "):
        if not _TOKEN.fullmatch(token) or ".." in token.split("/"):
            raise ValueError(f"{token!r} is not a suite or a component: use a name without '..' or special characters")
    return paths


def _option_paths(option: str) -> list[str]:
    name, _, value = option.partition("=")
    if name not in _OPTIONS or not _TOKEN.fullmatch(value):
        raise ValueError(f"the option {option!r} is not accepted: use NAME=VALUE with one of {', '.join(_OPTIONS)}")
    keyrings = [key for key in value.split(",") if not _FINGERPRINT.fullmatch(key)] if name == "signed-by" else []
    if not all(keyring.startswith("/") for keyring in keyrings):
        raise ValueError(f"{option!r}: name a keyring by its absolute path, or a key by its fingerprint")
    return keyrings


def _validated(line: str) -> str:
    source_paths(line)
    return line


AptSourceLine = Annotated[str, Field(pattern=r"^deb( \[.+\])? \S+ \S+( \S+)*$"), AfterValidator(_validated)]
