"""Debian's archive as the host's own apt knows it: where its mirror is. What is taken from there is said by us.

The host's apt is read, never changed, and neither its release nor what else it has among its sources gets into a guest.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from fenceline.core.errors import HostError

#: Debian's own keys: the package debian-archive-keyring, which Ubuntu has as well.
KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
#: The variable that names a mirror of Debian, where the host's apt has none.
MIRROR = "FENCELINE_MIRROR"
_ROLLING = ("sid", "unstable")


@dataclass(frozen=True)
class AptSource:
    """One line of an apt source list, whichever way it was written."""

    uri: str
    suites: tuple[str, ...]
    components: tuple[str, ...]
    signed_by: str = ""


def host_sources() -> list[Path]:
    """The host's own apt source files."""
    parts = sorted(Path("/etc/apt/sources.list.d").glob("*"))
    found = [p for p in parts if p.suffix in (".sources", ".list")]
    return [p for p in [Path("/etc/apt/sources.list"), *found] if p.is_file()]


def read_host() -> list[AptSource]:
    """What the host's apt takes packages from; ``FENCELINE_MIRROR`` in the environment comes before that."""
    own = [AptSource(uri, ("stable",), ("main",))] if (uri := os.environ.get(MIRROR, "").strip()) else []
    return own + [source for path in host_sources() for source in parse_sources(path.read_text(errors="replace"))]


def parse_sources(text: str) -> list[AptSource]:
    """Read both forms of apt's source lists: one-line (``deb ...``) and deb822 stanzas."""
    if re.search(r"^\s*deb\s", text, re.MULTILINE):
        return _parse_one_line(text)
    return _parse_deb822(text)


def _parse_one_line(text: str) -> list[AptSource]:
    found = []
    for line in text.splitlines():
        match = re.match(r"\s*deb\s+(?:\[(?P<opts>[^\]]*)\]\s+)?(?P<rest>\S.*)", line.split("#")[0])
        if not match:
            continue
        uri, suite, *components = match["rest"].split()
        opts = dict(o.split("=", 1) for o in shlex.split(match["opts"] or "") if "=" in o)
        found.append(AptSource(uri, (suite,), tuple(components), opts.get("signed-by", "")))
    return found


def _parse_deb822(text: str) -> list[AptSource]:
    from debian.deb822 import Deb822  # only whoever builds an image needs it
    found = []
    for stanza in Deb822.iter_paragraphs(text.splitlines(), use_apt_pkg=False):
        if "deb" not in stanza.get("Types", "").split() or stanza.get("Enabled", "yes").lower() in ("no", "false"):
            continue
        signed = stanza.get("Signed-By", "")
        found += [AptSource(uri, tuple(stanza.get("Suites", "").split()), tuple(stanza.get("Components", "").split()),
                            signed if signed.startswith("/") else "")  # else the key itself
                  for uri in stanza.get("URIs", "").split()]
    return found


def _is_security(source: AptSource) -> bool:
    return "security" in source.uri or any(suite.endswith("-security") for suite in source.suites)


def debian_source(sources: Iterable[AptSource]) -> AptSource:
    """The source with Debian's main archive (it has neither security nor updates in its suite).

    Raises:
        HostError: there is none.
    """
    for source in sources:
        plain = [s for s in source.suites if not re.search(r"[-/]", s)]
        if plain and "main" in source.components and not _is_security(source) and "ubuntu" not in source.uri:
            return source
    raise HostError("no Debian archive among the host's apt sources (/etc/apt): add one, or name a mirror of Debian in "
                    f"{MIRROR}")


def release_sources(release: str, sources: Iterable[AptSource]) -> list[str]:
    """Lines of a sources.list for Debian's ``release``, at the mirror that ``sources`` have: with its updates and
    security fixes where the host has those of its own release.

    Raises:
        HostError: they have no mirror of Debian.
    """
    sources = list(sources)
    main = debian_source(sources)
    signed = [main.signed_by, str(KEYRING)]
    keyring = next((path for path in signed if path and Path(path).is_file()), "")
    option = f"[signed-by={keyring}] " if keyring else ""
    found = [f"deb {option}{main.uri} {release} main"]
    if release not in _ROLLING:
        if any(suite.endswith("-updates") for s in sources if s.uri == main.uri for suite in s.suites):
            found.append(f"deb {option}{main.uri} {release}-updates main")
        security = next((s for s in sources if _is_security(s) and "ubuntu" not in s.uri), None)
        if security is not None:
            found.append(f"deb {option}{security.uri} {release}-security main")
    return found
