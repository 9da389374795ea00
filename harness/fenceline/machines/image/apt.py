"""Finds a mirror of Debian's archive: the user's choice, one of the host's apt sources, or Debian's default.

The host's apt configuration is only read. A source counts as Debian's archive if Debian has signed its Release file.
Its address and the names of its suites prove nothing: vendors have a "bookworm main" too.
"""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from fenceline.core.errors import HostError
from fenceline.core.places import documentation, search_path

#: Debian's archive keys, from the package debian-archive-keyring, which Ubuntu has too.
KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
#: The environment variable that names the only Debian mirror to use.
MIRROR_VARIABLE = "FENCELINE_MIRROR"
#: Debian's own default (https://www.debian.org/mirror/list). Its security archive is at this address + "-security".
DEFAULT_MIRROR = "http://deb.debian.org/debian"
#: apt's settings for each request, so that a silent server cannot block a build.
NETWORK_OPTIONS = ("-o", "Acquire::Retries=1", "-o", "Acquire::http::Timeout=30")
_ROLLING_RELEASES = ("sid", "unstable")


@dataclass(frozen=True)
class AptSource:
    """One entry of an apt source list, in either format."""

    uri: str
    suites: tuple[str, ...]
    components: tuple[str, ...]
    signed_by: str = ""

    def line(self, suite: str, targets: str = "") -> str:
        """Return the sources.list line for "main" of ``suite``. ``targets`` limits the indexes that apt fetches."""
        options = f"signed-by={self.signed_by or KEYRING}" + (f" target={targets}" if targets else "")
        return f"deb [{options}] {self.uri} {suite} main"


def require_apt() -> None:
    """Raise HostError if this host has no apt."""
    if not shutil.which("apt-get", path=search_path()):
        raise HostError(
            "this host has no apt, which builds guest images and kernels: use Debian 12 or 13, for example in a "
            f"virtual machine, which needs no KVM; or use a container: {documentation('how-to/container.md')}"
        )


def host_source_files() -> list[Path]:
    """Return the paths of the host's apt source lists."""
    parts = sorted(Path("/etc/apt/sources.list.d").glob("*"))
    lists = [path for path in parts if path.suffix in (".sources", ".list")]
    return [path for path in [Path("/etc/apt/sources.list"), *lists] if path.is_file()]


def read_host_sources() -> list[AptSource]:
    """Return the host's readable apt sources, with a ``mirror+file:`` list replaced by its mirrors."""
    sources = [source for path in host_source_files() for source in parse_sources(_text_if_readable(path))]
    return [replace(source, uri=uri.rstrip("/")) for source in sources for uri in _listed_mirrors(source.uri)]


def _text_if_readable(path: Path) -> str:
    try:
        return path.read_text(errors="replace")
    except OSError:  # a list with a password belongs to root
        return ""


def _listed_mirrors(uri: str) -> list[str]:
    """Expand a list of mirrors (apt-transport-mirror(1)), which apt cannot read from inside the guest's system."""
    scheme, _, path = uri.partition(":")
    return re.findall(r"^[^#\s]+", _text_if_readable(Path(path)), re.M) if scheme == "mirror+file" else [uri]


def parse_sources(text: str) -> list[AptSource]:
    """Read both forms of apt's source lists: one-line (``deb ...``) and deb822 stanzas."""
    if re.search(r"^\s*deb\s", text, re.MULTILINE):
        return _parse_one_line(text)
    return _parse_deb822(text)


def _parse_one_line(text: str) -> list[AptSource]:
    sources = []
    for line in text.splitlines():
        match = re.match(r"\s*deb\s+(?:\[(?P<opts>[^\]]*)\]\s+)?(?P<rest>\S.*)", line.split("#")[0])
        if not match or len(match["rest"].split()) < 2:
            continue
        uri, suite, *components = match["rest"].split()
        options = {key: value.strip('"') for key, value in re.findall(r'([\w-]+)=("[^"]*"|\S*)', match["opts"] or "")}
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


@contextlib.contextmanager
def private_apt(lines: Iterable[str]) -> Iterator[list[str]]:
    """Yield the options that give apt the sources.list ``lines`` and a temporary state of its own."""
    with tempfile.TemporaryDirectory(prefix="fenceline-apt-") as folder:
        Path(folder, "lists/partial").mkdir(parents=True)
        Path(folder, "sources.list").write_text("\n".join(lines) + "\n")
        Path(folder, "status").touch()
        # The host's proxies and passwords apply, but not its hooks.
        Path(folder, "apt.conf").write_text(f"""
            #clear APT::Update;
            #clear APT::Default-Release;
            #clear APT::Architectures;
            Dir::Etc {{ SourceList "{folder}/sources.list"; SourceParts "/dev/null"; }};
            Dir::Etc {{ Preferences "/dev/null"; PreferencesParts "/dev/null"; }};
            Dir::State {{ Lists "{folder}/lists"; status "{folder}/status"; }};
            Dir::Cache "{folder}";
            APT {{ Sandbox::User "root"; Architecture "amd64"; Architectures "amd64"; }};
            Acquire {{ AllowInsecureRepositories "false"; Check-Valid-Until "false"; }};
        """)  # a caching mirror may serve a Release file past its date
        yield ["-c", f"{folder}/apt.conf", *NETWORK_OPTIONS]


def _archive_problem(source: AptSource, suite: str) -> str:
    """Return apt's complaint about the Release file of ``suite`` at ``source``, or "" if its signature is good."""
    with private_apt([source.line(suite, targets="none")]) as options:
        # Without Error-Mode, apt-get exits with 0 even if it cannot reach a source.
        command = ["apt-get", *options, "-o", "APT::Update::Error-Mode=any", "update"]
        result = subprocess.run(command, capture_output=True, text=True, env=os.environ | {"LC_ALL": "C"})
    if not result.returncode:
        return ""
    if "is not signed" in result.stderr:
        return f"is not signed by a key in {source.signed_by or KEYRING}"
    return f"has no {suite}" if "does not have a Release file" in result.stderr else "does not answer"


def _is_security(source: AptSource) -> bool:
    return all(suite.endswith("-security") for suite in source.suites)


def _candidates() -> list[AptSource]:
    """Return the sources that may be Debian's main or security archive, the preferred ones first."""
    sources = [source for source in read_host_sources() if "main" in source.components]
    with_debian_keys = [replace(source, signed_by="") for source in sources]
    if uri := os.environ.get(MIRROR_VARIABLE, "").strip().rstrip("/"):
        # The user vouches for this mirror, so it may be signed with the key that the host's apt has for it.
        configured = [source for source in sources if source.uri == uri and not _is_security(source)]
        return [*(configured or [AptSource(uri, ("stable",), ("main",))]), *filter(_is_security, with_debian_keys)]
    return [*with_debian_keys, AptSource(DEFAULT_MIRROR, ("stable", "stable-updates"), ("main",))]


def debian_mirrors(release: str) -> Iterator[AptSource]:
    """Yield the mirrors that have Debian's ``release``. Each is contacted only when the caller asks for it.

    Raises:
        HostError: If there is none. The message says what is wrong with each candidate.
    """
    if not KEYRING.is_file():
        raise HostError(f"Debian's archive keys are missing ({KEYRING}): apt-get install debian-archive-keyring")
    problems: dict[str, str] = {}
    for source in _candidates():
        if source.uri not in problems and not _is_security(source):
            problems[source.uri] = _archive_problem(source, release)
            if not problems[source.uri]:
                yield source
    if all(problems.values()):
        reasons = ", ".join(f"{without_password(uri)} {problem}" for uri, problem in problems.items())
        raise HostError(
            f"no mirror of Debian {release} ({reasons}); check the network, upgrade debian-archive-keyring, or name a "
            f"mirror in {MIRROR_VARIABLE}"
        )


def host_proxies() -> dict[str, str]:
    """Return the proxies in the host's apt configuration, by URL scheme."""
    result = subprocess.run(["apt-config", "dump"], capture_output=True, text=True)
    return dict(re.findall(r'^Acquire::(https?)::Proxy "([^"]+)";', result.stdout, re.MULTILINE))


def without_password(uri: str) -> str:
    """Return ``uri`` without the user and password that it may contain."""
    return re.sub(r"//[^/\s]*@", "//", uri)


def release_sources(release: str) -> list[str]:
    """Return the sources.list lines for Debian's ``release``.

    The updates and security suites are included if the host uses them, and with Debian's default mirror.

    Raises:
        HostError: If no mirror has the release.
    """
    main, candidates = next(debian_mirrors(release)), _candidates()
    lines = [main.line(release)]
    if release in _ROLLING_RELEASES:
        return lines
    main_suites = [suite for source in candidates if source.uri == main.uri for suite in source.suites]
    updates = [main] if any(suite.endswith("-updates") for suite in main_suites) else []
    security = list(filter(_is_security, candidates))
    if main.uri == DEFAULT_MIRROR:
        security.append(replace(main, uri=f"{DEFAULT_MIRROR}-security"))
    for suite, sources in ((f"{release}-updates", updates), (f"{release}-security", security)):
        if source := next((source for source in sources if not _archive_problem(source, suite)), None):
            lines.append(source.line(suite))
    return lines
