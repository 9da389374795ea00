"""A cluster's guest images, before and after an upgrade."""

import pytest

from fenceline.bring_up.cluster import BuiltCluster
from fenceline.bring_up.guests import Guests, changed_versions
from fenceline.core.errors import ClusterError
from fenceline.core.progress import Progress
from fenceline.machines.image.guest_image import GuestImage
from fenceline.model.load import load_topology
from fenceline.model.upgrade import Upgrade
from fenceline.observe.log import EventLog
from tests.fakes import fake_image


def guests(tmp_path, release=None):
    """Return the guests of web-iscsi, with an upgrade to ``release``."""

    def ensure(progress, guest, groups) -> GuestImage:
        image = fake_image(tmp_path / guest.release, guest.release)
        image.folder.mkdir(exist_ok=True)
        image.packages.write_text(f"corosync=3\npacemaker={guest.release}\n")
        return image

    newer = {"upgrade": Upgrade(release=release)} if release else {}
    return Guests(load_topology("web-iscsi").model_copy(update=newer), (), Progress(lambda line: None), ensure)


def test_versions_of_two_releases_are_both_listed(tmp_path):
    cluster_guests = guests(tmp_path, "trixie")
    assert [image.key for image in cluster_guests.all_images()] == ["bookworm", "trixie"]
    assert cluster_guests.have_initial_images and cluster_guests.versions("uml")["pacemaker"] == "bookworm"
    cluster_guests.images["rs-02"] = cluster_guests.upgrade_image("rs-02")
    assert not cluster_guests.have_initial_images
    assert cluster_guests.versions("uml") | {"user-mode-linux": ""} == {
        "image": "bookworm and trixie",
        "kernel": "7.2.7",
        "user-mode-linux": "",
        "pacemaker": "bookworm and trixie",
        "corosync": "3",
    }


@pytest.mark.parametrize(
    ("release", "message"),
    [(None, "does not say what its nodes are upgraded to"), ("bookworm", "rs-01 has been upgraded already")],
)
def test_there_must_be_something_to_upgrade_to(tmp_path, release, message):
    cluster_guests = guests(tmp_path, release)
    with pytest.raises(ClusterError, match=message):
        cluster_guests.upgrade_image("rs-01")


def test_an_upgrade_reports_the_changed_versions(tmp_path):
    cluster_guests = guests(tmp_path, "trixie")
    assert changed_versions(cluster_guests.images["rs-01"], cluster_guests.upgrade_image("rs-01"), "uml") == {
        "image": "trixie",
        "pacemaker": "trixie",
    }


def test_a_custom_disk_image_needs_libvirt(tmp_path):
    cluster_guests = guests(tmp_path)
    topology = load_topology("web-iscsi")
    cluster_guests.check(topology, "uml")
    cluster_guests.images["rs-02"] = GuestImage("mine", tmp_path / "mine.img", None, None, None)
    cluster_guests.check(topology, "libvirt")
    for driver in ("uml", "virtual"):
        with pytest.raises(ClusterError, match="rs-02 has a guest.image, .*only with --driver=libvirt"):
            cluster_guests.check(topology, driver)
    assert "mine" in cluster_guests.versions("libvirt")["image"]


def test_a_custom_disk_image_is_checked_against_the_driver_that_auto_selects(tmp_path, monkeypatch, web):
    cluster_guests = guests(tmp_path)
    cluster_guests.images["rs-02"] = GuestImage("mine", tmp_path / "mine.img", None, None, None)
    monkeypatch.setattr(cluster_guests, "all_images", list)
    monkeypatch.setattr("fenceline.bring_up.cluster.Guests", lambda *_: cluster_guests)
    monkeypatch.setattr("fenceline.machines.libvirt.kvm.kvm_usable", lambda image: (False, ""))
    with pytest.raises(ClusterError, match="only with --driver=libvirt"):
        BuiltCluster(web, EventLog(), tmp_path).up()


def test_an_image_build_shows_its_progress_in_a_quiet_session(tmp_path):
    lines = []
    progress = Progress(lines.append, is_quiet=True)
    progress("a step")
    Guests(load_topology("web-iscsi"), (), progress, lambda report, *_: report("building") or fake_image(tmp_path))
    assert lines and all(line.endswith("building") for line in lines)


def test_the_versions_include_the_packages_that_a_topology_adds(tmp_path):
    image = fake_image(tmp_path)
    image.packages.write_text("patroni=3\nhaproxy=2\nless=1\n")
    guests = Guests(load_topology("pgsql-patroni"), (), Progress(lambda line: None), lambda *_: image)
    assert guests.versions("uml").keys() & {"patroni", "haproxy", "less"} == {"patroni", "haproxy"}
