"""Conversion of DRBD files, alone and with the cluster that uses them."""

import pytest

from fenceline.core.errors import FencelineError
from tests.importers.files import DATA, imported, line_of, source

TEXT = (DATA / "dual-primary.res").read_text()


def test_complete_r5_example():
    topology, draft = imported("r5-ha.cf", "r5-haresources", "r5-authkeys", "r5-drbd.conf")
    (mirror,) = topology.storage.drbd
    assert (mirror.name, mirror.protocol, mirror.filesystem, mirror.shared_secret) == ("r", "C", "ext3", True)
    assert (mirror.resync_rate, mirror.dual_primary, mirror.fencing) == (10 * 2**20, False, "dont-care")
    service = topology.services["service"]
    assert [part.kind for part in service.group] == ["filesystem", "vip", "daemon"]
    assert (service.filesystem.drbd, service.filesystem.mountpoint, service.daemon.name) == ("r", "/data", "mariadb")
    assert mirror.size == 256 * 2**20
    assert topology.storage.iscsi is None
    notes = "\n".join(draft.notes)
    for option in ("wfc-timeout", "degr-wfc-timeout", "on-io-error", "split-brain"):
        assert f"{line_of('r5-drbd.conf', option)}: " in notes
    assert "notARealSecret" not in notes


def test_a_resource_alone():
    topology, draft = imported("single-primary.res")
    assert topology.cluster_nodes == ("guest1", "guest2")
    (mirror,) = topology.storage.drbd
    assert (mirror.after_sb_0pri, mirror.after_sb_1pri, mirror.after_sb_2pri) == (
        "discard-zero-changes",
        "discard-secondary",
        "disconnect",
    )
    assert (mirror.resync_rate, mirror.shared_secret) == (33 * 2**20, False)
    assert topology.services["webdata"].filesystem.drbd == "webdata"
    for option in ("rr-conflict", "verify-alg", "handlers"):
        assert any(note.startswith(f"{line_of('single-primary.res', option)}: ") for note in draft.notes), option


def test_two_primaries_and_fencing():
    topology, draft = imported("dual-primary.res")
    (mirror,) = topology.storage.drbd
    assert (mirror.dual_primary, mirror.fencing, mirror.resync_rate) == (True, "resource-and-stonith", 40 * 2**20)
    notes = "\n".join(draft.notes)
    assert "crm-fence-peer" not in notes  # Fenceline configures this handler
    assert f"{line_of('dual-primary.res', 'c-max-rate')}: disk: c-max-rate 100M: not expressed" in notes


def test_fencing_policy_that_the_cluster_cannot_support():
    text = (DATA / "r5-drbd.conf").read_text().replace("disk { resync", "disk { fencing resource-only; resync")
    topology, draft = imported("r5-ha.cf", "r5-haresources", source("d.conf", text))
    assert topology.storage.drbd[0].fencing == "dont-care"
    assert any("dont-care, because heartbeat" in note for note in draft.notes)


def test_common_is_overridden_and_volumes_become_resources():
    text = """common { protocol A; }
resource x { net { protocol B; timeout 5; ping-int 300; }
  on a { volume 0 { device /dev/drbd_x0 minor 5; } volume 1 { device minor 6; } address 10.0.0.1:1; }
  on b { address 10.0.0.2:1; }
  volume 0 { disk /dev/sda; } volume 1 { disk /dev/sdb; } }
"""
    topology, draft = imported(source("x.res", text))
    assert [(item.name, item.protocol, item.timeout, item.ping_int) for item in topology.storage.drbd] == [
        ("x-0", "B", 0.5, 120.0),
        ("x-1", "B", 0.5, 120.0),
    ]
    assert any("x has 2 volumes" in note for note in draft.notes)
    assert draft.drbd_devices["/dev/drbd5"] == draft.drbd_devices["/dev/drbd_x0"] == "x-0"
    assert draft.drbd_devices["/dev/drbd6"] == "x-1"


CIB = """<cib><configuration><crm_config/><nodes><node uname="guest1"/><node uname="guest2"/></nodes><resources>
<master id="ms"><primitive id="d" class="ocf" provider="linbit" type="drbd"><instance_attributes id="i">
<nvpair id="n" name="drbd_resource" value="webdata"/></instance_attributes></primitive></master>
<group id="g"><primitive id="f" class="ocf" provider="heartbeat" type="Filesystem"><instance_attributes id="j">
<nvpair id="n1" name="device" value="/dev/drbd0"/><nvpair id="n2" name="directory" value="/srv/x"/>
<nvpair id="n3" name="fstype" value="ext4"/></instance_attributes></primitive></group></resources>
<constraints><rsc_colocation id="c" rsc="g" with-rsc="ms" with-rsc-role="Master" score="INFINITY"/>
<rsc_order id="o" first="ms" first-action="promote" then="g" then-action="start"/></constraints></configuration></cib>
"""


@pytest.mark.parametrize("more", [(), ("single-primary.res",)])
def test_cib_with_a_promoted_drbd_clone(more):
    topology, draft = imported(source("cib", CIB), *more)
    assert topology.services["g"].filesystem.drbd == "webdata"
    assert not any("not expressed" in note and note.startswith("cib") for note in draft.notes)
    assert any("give drbd.conf" in note for note in draft.notes) is not bool(more)


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("global { usage-count no; }\n", r"x\.res defines no resource"),
        ("resource r {\n  protocol D;\n}\n", r"x\.res:2: protocol D"),
        ("resource r {\n  net { timeout soon; }\n}\n", r"x\.res:2: 'soon' is not a number"),
        ("resource r {\n  syncer { rate fast; }\n}\n", r"x\.res:2: rate fast"),
        ("resource r {\n  protocol C\n}\n", r"x\.res:2: `protocol C` has no semicolon"),
        (TEXT[:300], r"x\.res:\d+: "),
    ],
)
def test_invalid_files_give_one_error_with_a_location(text, words):
    with pytest.raises(FencelineError, match=words):
        imported(source("x.res", text))


NINE = """resource vm {
  on a { node-id 0; address 10.0.0.1:1;
    volume 0 { device minor 10; disk /dev/sda; }
    volume 1 { device minor 11; disk /dev/sdb; } }
  on b { node-id 1; address 10.0.0.2:1;
    volume 0 { device minor 10; disk /dev/sda; }
    volume 1 { device minor 11; disk /dev/sdb; } }
  on c { node-id 2; volume 0 { device minor 10; disk none; } }
}
"""


def test_volumes_per_host_and_diskless_hosts():
    _, draft = imported(source("x.res", NINE))
    assert [draft.drbd_devices[name] for name in ("/dev/drbd10", "/dev/drbd11", "/dev/drbd/by-res/vm/1")] == [
        "vm-0",
        "vm-1",
        "vm-1",
    ]
    assert any(note.startswith("x.res:8: c has no disk for vm") for note in draft.notes)


@pytest.mark.parametrize("more", [(), (source("x.res", NINE.replace("resource vm", "resource webdata")),)])
def test_third_node_turns_drbd_into_a_lun(more):
    text = CIB.replace("</nodes>", '<node uname="guest3"/></nodes>').replace("/dev/drbd0", "/dev/drbd10")
    topology, draft = imported(source("cib", text), *more)
    (lun,) = topology.storage.iscsi.luns
    assert (topology.services["g"].filesystem.lun, lun.filesystem, topology.storage.drbd) == (lun.name, "ext4", ())
    assert any("supports DRBD only on two nodes, and there are 3" in note for note in draft.notes)


def test_include_is_read_if_the_file_is_given():
    _, draft = imported(
        source("drbd.conf", 'include "drbd.d/*.res";\ninclude "/etc/drbd.d/global.conf";\n'),
        source("drbd.d/x.res", TEXT),
    )
    assert [note for note in draft.notes if "include" in note] == [
        "drbd.conf:2: include /etc/drbd.d/global.conf: not read: give those files as well"
    ]


def test_drbd_conf_with_only_includes_does_not_block_conversion():
    text = 'include "drbd.d/global_common.conf";\ninclude "drbd.d/*.res";\n'
    crm = "node a\nnode b\nprimitive v IPaddr2 params ip=192.168.50.200\n"
    topology, draft = imported(source("drbd.conf", text), source("crm", crm))
    assert list(topology.services) == ["v"]
    assert "drbd.conf: the file defines no resource: give the *.res files as well" in draft.notes
    with pytest.raises(FencelineError, match="give the .*res files as well"):
        imported(source("drbd.conf", text))


def test_diskless_tie_breaker_is_not_a_cluster_node():
    hosts = "".join(
        f" on w{number} {{\n  address 10.0.0.{number}:7000;\n{more} }}\n"
        for number, more in ((1, ""), (2, ""), (3, "  disk none;\n"))
    )
    topology, draft = imported(source("r.res", f"resource web {{\n device minor 1;\n disk /dev/vg/web;\n{hosts}}}\n"))
    assert (topology.cluster_nodes, topology.services["web"].filesystem.drbd) == (("w1", "w2"), "web")
    assert any("w3 has no disk for web" in note for note in draft.notes)


def test_resources_without_hosts_are_refused():
    with pytest.raises(FencelineError, match="no resource names its hosts"):
        imported(source("r.res", "resource web {\n device minor 1;\n disk /dev/vg/web;\n}\n"))


@pytest.mark.parametrize(("most", "both"), [("", False), (" master-max=1", False), (" master-max=2", True)])
def test_pacemaker_determines_dual_primary(most, both):
    text = (
        "resource r0 {\n net { allow-two-primaries; }\n device /dev/drbd0;\n disk /dev/sdb1;\n"
        " meta-disk internal;\n on a { address 10.0.0.1:7788; }\n on b { address 10.0.0.2:7788; }\n}\n"
    )
    crm = (
        f"node a\nnode b\nprimitive d ocf:linbit:drbd params drbd_resource=r0\nms m d meta notify=true{most}\n"
        "primitive f Filesystem params device=/dev/drbd0 directory=/srv fstype=ext4\ncolocation c inf: f m:Master\n"
    )
    topology, draft = imported(source("r0.res", text), source("crm", crm))
    assert topology.storage.drbd[0].dual_primary is both
    assert any("though DRBD would allow two" in note for note in draft.notes) is not both


def test_unmounted_resource_on_three_nodes_is_noted():
    hosts = "".join(f" on {name} {{ address 10.0.0.{index}:7788; }}\n" for index, name in enumerate("abc", 1))
    text = f"resource r0 {{\n device /dev/drbd0;\n disk /dev/sdb1;\n meta-disk internal;\n{hosts}}}\n"
    _, draft = imported(source("r0.res", text), source("crm", "primitive v IPaddr2 params ip=192.168.50.200\n"))
    assert any(note.startswith("r0.res:1: the resource r0 is mounted by no service") for note in draft.notes)


def test_redefinition_with_other_volumes_is_refused():
    volume = "  volume {0} {{\n    device /dev/drbd{0};\n    disk /dev/sd{0};\n  }}\n"
    files = [
        source(
            f"{count}.res",
            "resource r0 {\n"
            + "".join(map(volume.format, range(count)))
            + "  on a {\n    address 10.0.0.1:7789;\n  }\n  on b {\n    address 10.0.0.2:7789;\n  }\n}\n",
        )
        for count in (1, 2)
    ]
    for ordered_files in (files, files[::-1]):
        with pytest.raises(FencelineError, match=f"{ordered_files[1].name}:1: the resource r0 is defined twice"):
            imported(*ordered_files)
