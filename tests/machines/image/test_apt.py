"""Reading the host's apt sources in both formats, and deriving a guest's sources from them."""

from __future__ import annotations

import pytest

from fenceline.core.errors import HostError
from fenceline.machines.image import apt
from fenceline.machines.image.apt import parse_sources, release_sources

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


def suites_for(release: str) -> list[str]:
    """Return "ARCHIVE SUITE" for each of a guest's sources."""
    return [line.rpartition("/")[2].removesuffix(" main") for line in release_sources(release)]


@pytest.mark.integration
def test_a_vendors_archive_is_not_taken_for_debians(archives, tmp_path):
    vendor = archives.publish("debian", "bookworm", signer="vendor")
    archives.publish("debian", "bookworm-security", signer="vendor")
    mirror = archives.publish("ubuntu-security-team", "bookworm")
    vendor_lines = (
        f"[signed-by={tmp_path}/vendor.gpg] {vendor} {suite}" for suite in ("bookworm", "bookworm-security")
    )
    archives.configure(*vendor_lines, f"{mirror} bookworm")
    assert suites_for("bookworm") == ["ubuntu-security-team bookworm"]


@pytest.mark.integration
def test_an_ubuntu_host_uses_debians_default_mirror(archives, tmp_path):
    (tmp_path / "mirrors.txt").write_text(archives.publish("azure", "noble", signer="vendor"))
    archives.configure(*(f"mirror+file:{tmp_path}/mirrors.txt {suite}" for suite in ("noble", "noble-security")))
    expected = ["default bookworm", "default bookworm-updates", "default-security bookworm-security"]
    for line in expected:
        archives.publish(*line.split())
    assert suites_for("bookworm") == expected


def test_a_list_of_debian_mirrors_is_expanded(archives, tmp_path):
    (tmp_path / "mirrors.txt").write_text(f"# near\nfile:/gone\n{archives.publish('near', 'trixie')}/\tpriority:1\n")
    archives.configure(f"mirror+file://{tmp_path}/mirrors.txt trixie")
    assert suites_for("trixie") == ["near trixie"]


@pytest.mark.integration
def test_a_guest_of_another_release_has_updates_only_if_the_host_has(archives):
    for suite in ("trixie", "trixie-updates", "sid"):
        main = archives.publish("main", suite)
    security = archives.publish("security", "trixie-security")
    archives.configure(f"{security} bookworm-security", f"{main} bookworm", f"{main} bookworm-updates")
    assert suites_for("trixie") == ["main trixie", "main trixie-updates", "security trixie-security"]
    assert suites_for("sid") == ["main sid"]
    archives.configure(f"{main} bookworm")
    assert suites_for("trixie") == ["main trixie"]


def test_each_rejected_source_is_named_if_there_is_no_mirror(archives):
    archives.configure(f"{archives.publish('vendor', 'bookworm', signer='vendor')} bookworm")
    with pytest.raises(HostError, match="vendor is not signed by a key in .*default has no bookworm.*FENCELINE_MIRROR"):
        release_sources("bookworm")


@pytest.mark.integration
def test_a_named_mirror_is_the_only_one_and_may_have_its_own_key(archives, monkeypatch, tmp_path):
    archives.publish("default", "bookworm")
    named = archives.publish("named", "bookworm", signer="vendor")
    monkeypatch.setenv(apt.MIRROR_VARIABLE, named)
    with pytest.raises(HostError, match="named is not signed"):
        release_sources("bookworm")
    archives.configure(f"[signed-by={tmp_path}/vendor.gpg] {named} bookworm")
    assert suites_for("bookworm") == ["named bookworm"]


def test_a_missing_keyring_is_named(archives):
    apt.KEYRING.unlink()
    with pytest.raises(HostError, match="apt-get install debian-archive-keyring"):
        release_sources("bookworm")


@pytest.mark.parametrize("key", ["/home/o'brien/key.gpg", '"/my keys/key.gpg"'])
def test_only_double_quotes_are_special_in_a_sources_options(key):
    (source,) = apt.parse_sources(f"deb [arch=amd64 signed-by={key}] file:/vendor trixie main")
    assert source.signed_by == key.strip('"')
