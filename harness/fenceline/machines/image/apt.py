"""Finds a Debian mirror in the host's apt sources.

The host's apt configuration is only read. A guest uses the host's Debian mirrors, but neither the host's release
nor its third-party sources.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from fenceline.core.errors import HostError

#: Debian's archive keys, from the package debian-archive-keyring, which Ubuntu has too.
KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
#: The environment variable that names a Debian mirror, for hosts whose apt has none.
MIRROR_VARIABLE = "FENCELINE_MIRROR"
_ROLLING_RELEASES = ("sid", "unstable")


@dataclass(frozen=True)
class AptSource:
    """One entry of an apt source list, in either format."""

    uri: str
    suites: tuple[str, ...]
    components: tuple[str, ...]
    signed_by: str = ""


def host_source_files() -> list[Path]:
    """Return the paths of the host's apt source lists."""
    parts = sorted(Path("/etc/apt/sources.list.d").glob("*"))
    lists = [path for path in parts if path.suffix in (".sources", ".list")]
    return [path for path in [Path("/etc/apt/sources.list"), *lists] if path.is_file()]


def read_host_sources() -> list[AptSource]:
    """Return the host's apt sources, preceded by the mirror in ``FENCELINE_MIRROR`` if that is set."""
    override = [AptSource(uri, ("stable",), ("main",))] if (uri := os.environ.get(MIRROR_VARIABLE, "").strip()) else []
    return override + [
        source for path in host_source_files() for source in parse_sources(path.read_text(errors="replace"))
    ]


def parse_sources(text: str) -> list[AptSource]:
    """Read both forms of apt's source lists: one-line (``deb ...``) and deb822 stanzas."""
    if re.search(r"^\s*deb\s", text, re.MULTILINE):
        return _parse_one_line(text)
    return _parse_deb822(text)


def _parse_one_line(text: str) -> list[AptSource]:
    sources = []
    for line in text.splitlines():
        match = re.match(r"\s*deb\s+(?:\[(?P<opts>[^\]]*)\]\s+)?(?P<rest>\S.*)", line.split("#")[0])
        if not match:
            continue
        uri, suite, *components = match["rest"].split()
        options = dict(option.split("=", 1) for option in shlex.split(match["opts"] or "") if "=" in option)
        sources.append(AptSource(uri, (suite,), tuple(components), options.get("signed-by", "")))
    return sources


def _parse_deb822(text: str) -> list[AptSource]:
    from debian.deb822 import Deb822  # imported lazily: only image builds need it

    sources = []
    for stanza in Deb822.iter_paragraphs(text.splitlines(), use_apt_pkg=False):
        if "deb" not in stanza.get("Types", "").split() or stanza.get("Enabled", "yes").lower() in ("no", "false"):
            continue
        signed_by = stanza.get("Signed-By", "")
        sources += [
            AptSource(
                uri,
                tuple(stanza.get("Suites", "").split()),
                tuple(stanza.get("Components", "").split()),
                signed_by if signed_by.startswith("/") else "",  # otherwise it is an inline key
            )
            for uri in stanza.get("URIs", "").split()
        ]
    return sources


def _is_security(source: AptSource) -> bool:
    return "security" in source.uri or any(suite.endswith("-security") for suite in source.suites)


def debian_source(sources: Iterable[AptSource]) -> AptSource:
    """Return the source for Debian's main archive, as opposed to its security and updates suites.

    Raises:
        HostError: If there is none.
    """
    for source in sources:
        has_main_suite = any(not re.search(r"[-/]", suite) for suite in source.suites)  # not NAME-updates or NAME/...
        is_debian_archive = not _is_security(source) and "ubuntu" not in source.uri
        if has_main_suite and "main" in source.components and is_debian_archive:
            return source
    raise HostError(
        "no Debian archive among the host's apt sources (/etc/apt): add one, or name a mirror of Debian in "
        f"{MIRROR_VARIABLE}"
    )


def release_sources(release: str, sources: Iterable[AptSource]) -> list[str]:
    """Return the sources.list lines for Debian's ``release`` at the mirror in ``sources``.

    The updates and security suites are included if the host uses them for its own release.

    Raises:
        HostError: If ``sources`` contain no Debian mirror.
    """
    sources = list(sources)
    main = debian_source(sources)
    keyrings = [main.signed_by, str(KEYRING)]
    keyring = next((path for path in keyrings if path and Path(path).is_file()), "")
    option = f"[signed-by={keyring}] " if keyring else ""
    lines = [f"deb {option}{main.uri} {release} main"]
    if release not in _ROLLING_RELEASES:
        if any(suite.endswith("-updates") for source in sources if source.uri == main.uri for suite in source.suites):
            lines.append(f"deb {option}{main.uri} {release}-updates main")
        security = next((source for source in sources if _is_security(source) and "ubuntu" not in source.uri), None)
        if security is not None:
            lines.append(f"deb {option}{security.uri} {release}-security main")
    return lines
