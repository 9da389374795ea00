"""Root in a guest of each driver cannot read or write a host file outside the machine's folder."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from fenceline.bring_up.cluster import BuiltCluster, ClusterOptions
from fenceline.machines.drivers import make_clock
from fenceline.machines.image.guest_image import find_image
from fenceline.machines.virtual.kernel_build import find_kernel
from fenceline.model.load import load_with_overrides
from fenceline.observe.log import EventLog
from tests.fabrics import skip_unless
from tests.machines.contract_helpers import libvirt_rig, spec  # noqa: F401 - the first is a fixture

pytestmark = pytest.mark.integration


@contextlib.contextmanager
def booted(driver: str, folder: Path) -> Iterator[BuiltCluster]:
    """The machines of web-iscsi, without their cluster software."""
    topology = load_with_overrides("web-iscsi", (), {"stack": {"start": "never"}}, "the test")
    log = EventLog(folder / "events.jsonl", make_clock(driver, seed=1))
    cluster = BuiltCluster(topology, log, folder / "consoles", ClusterOptions(driver))
    try:
        cluster.up()
        yield cluster
    finally:
        cluster.down()
        log.close()


@pytest.mark.slow
@pytest.mark.skipif(find_image() is None, reason="needs the guest image (fenceline image build)")
@pytest.mark.parametrize(
    "driver",
    [
        "uml",
        pytest.param(
            "virtual",
            marks=pytest.mark.skipif(
                find_kernel() is None, reason="needs the virtual machines' kernel (fenceline kernel build)"
            ),
        ),
    ],
)
def test_hostfs_shows_only_the_sandbox(driver, markers, tmp_path):
    """hostfs has exactly the rights of the kernel's process, and so has a module that the guest loads."""
    skip_unless("ip", "nft")
    with booted(driver, tmp_path) as cluster:
        guest = cluster.session("rs-01")
        guest.run("modprobe hostfs; mkdir /host && mount -t hostfs -o / none /host && test -e /host/usr/bin/sh")
        markers.assert_untouched(guest.run(f"bash -c {shlex.quote(markers.attack('/host'))}").out)
        visible = guest.run(f"ls /host{cluster.folder}").out.split()
    assert "rs-01.d" in visible and not {"id_ed25519", "rs-02.d", "rs-02.seed", "topology.yaml"} & set(visible)
    assert not cluster.folder.exists()


def test_a_guest_that_took_qemu_over_finds_no_host_file(libvirt_rig, markers, tmp_path):
    """QEMU's monitor stands for the guest that broke out: it opens any file with QEMU's rights."""
    import libvirt_qemu

    libvirt_rig.listen = lambda *event: None
    machine = libvirt_rig.driver.create(spec(tmp_path, libvirt_rig.fabric))
    machine.start()

    def monitor(command: str) -> str:
        return libvirt_qemu.qemuMonitorCommand(
            machine.boot.domain, command, libvirt_qemu.VIR_DOMAIN_QEMU_MONITOR_COMMAND_HMP
        )

    answers = [
        monitor(f"drive_add 0 if=none,format=raw,readonly=on,file={markers.secret}"),
        monitor(f'pmemsave 0 16 "{markers.secret}"'),
    ]
    status = Path(f"/proc/{machine.processes()[0]}/status").read_text()
    assert all("No such file" in answer for answer in answers), answers
    assert "Name:\tqemu" in status and "Uid:\t0\t" not in status and "CapPrm:\t0000000000000000" in status
    markers.assert_untouched("attack-is-over")
