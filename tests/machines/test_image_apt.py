"""Reading the host's apt sources in both formats, and deriving a guest's sources from them."""

from __future__ import annotations

import pytest

from fenceline.core.errors import HostError
from fenceline.machines.image import apt
from fenceline.machines.image.apt import AptSource, debian_source, parse_sources, read_host_sources, release_sources

ONE_LINE = "# main\ndeb [arch=amd64 signed-by=/k.gpg] http://m.test/debian bookworm main contrib # x\ndeb-src x y z\n"
DEB822 = """Types: deb
# a comment inside
URIs: http://m.test/security
Suites: bookworm-security
Components: main

Types: deb deb-src
URIs: http://m.test/debian
Suites: bookworm
 bookworm-updates
Components: main
Signed-By: /k.gpg

Types: deb
URIs: http://off.test/debian
Suites: bookworm
Components: main
enabled: no

types: deb
uris: http://one.test/debian http://two.test/debian
suites: ./
Signed-By:
 -----BEGIN PGP PUBLIC KEY BLOCK-----
 .
 mQINBF
"""


def test_apt_sources_in_both_forms():
    (source,) = parse_sources(ONE_LINE)
    assert (source.uri, source.suites, source.components) == (
        "http://m.test/debian",
        ("bookworm",),
        ("main", "contrib"),
    )
    assert source.signed_by == "/k.gpg"
    both = parse_sources(DEB822)
    assert [s.uri for s in both] == [
        "http://m.test/security",
        "http://m.test/debian",
        "http://one.test/debian",
        "http://two.test/debian",
    ]
    assert both[3].signed_by == "" and both[3].suites == ("./",)
    assert both[1].suites == ("bookworm", "bookworm-updates")
    assert debian_source(both).uri == "http://m.test/debian"


@pytest.mark.parametrize(
    "sources",
    [
        [],
        [AptSource("http://m.test/ubuntu", ("noble",), ("main",))],
        [AptSource("http://m.test/x", ("trixie-security",), ("main",))],
    ],
)
def test_a_missing_debian_source_is_reported(sources):
    with pytest.raises(HostError, match="apt sources.*FENCELINE_MIRROR"):
        debian_source(sources)


@pytest.mark.parametrize("host", ["bookworm", "trixie"])
@pytest.mark.parametrize("guest", ["bookworm", "trixie"])
def test_the_guest_release_is_independent_of_the_host(monkeypatch, tmp_path, host, guest):
    monkeypatch.setattr(apt, "KEYRING", tmp_path / "none")
    sources = [*parse_sources(DEB822.replace("bookworm", host)), AptSource("http://own.test/x", (host,), ("extra",))]
    assert release_sources(guest, sources) == [
        f"deb http://m.test/debian {guest} main",
        f"deb http://m.test/debian {guest}-updates main",
        f"deb http://m.test/security {guest}-security main",
    ]
    assert release_sources("sid", sources) == ["deb http://m.test/debian sid main"]


def test_a_host_without_updates_has_none_for_its_guests(monkeypatch, tmp_path):
    keyring = tmp_path / "keys.gpg"
    keyring.touch()
    monkeypatch.setattr(apt, "KEYRING", keyring)
    assert release_sources("trixie", parse_sources(ONE_LINE)) == [
        f"deb [signed-by={keyring}] http://m.test/debian trixie main"
    ]


def test_the_mirror_can_be_overridden(monkeypatch):
    monkeypatch.setattr(apt, "host_source_files", list)
    monkeypatch.setenv(apt.MIRROR_VARIABLE, "http://named.test/debian")
    assert debian_source(read_host_sources()).uri == "http://named.test/debian"
