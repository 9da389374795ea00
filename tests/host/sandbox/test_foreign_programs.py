"""Each kind of foreign program runs in the sandbox: cluster tools, probes and image builds."""

from __future__ import annotations

import contextlib
import os
import shlex
import signal
import subprocess
import sys
from types import SimpleNamespace

import pytest

from fenceline.config.source.tool_readers import _CRM_SCRIPT
from fenceline.config.source.tools import find_tools
from fenceline.host import process
from fenceline.machines.image import rootfs
from fenceline.model.guest import Guest
from fenceline.observe.command import CommandDialogue
from tests.clocks import WAIT_TIMEOUT_S, eventually
from tests.host.sandbox.conftest import SECRET

pytestmark = pytest.mark.integration

TOOLS = find_tools()
needs_tools = pytest.mark.skipif(TOOLS is None, reason="needs the guest image (fenceline image build) and the sandbox")
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


@needs_tools
def test_a_command_injected_into_crmsh_has_no_privileges():
    injected = "id -u; grep CapEff /proc/self/status; test -w /proc/sys/kernel/core_pattern || echo read-only"
    files = TOOLS.run(
        _CRM_SCRIPT, {"crm.txt": "primitive p 'ocf:heartbeat:Dummy;sh${IFS}injected>report;'\n", "injected": injected}
    )
    assert files["report"].split() == ["65534", "CapEff:", "0000000000000000", "read-only"]


@needs_tools
def test_a_link_left_by_the_tools_returns_no_host_file(markers):
    files = TOOLS.run(f"ln -s {markers.secret} cib.xml; bash attack", {"attack": markers.attack()})
    assert "cib.xml" not in files
    markers.assert_untouched(files["said"])


@needs_tools
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_killed_tools_leave_no_configuration_and_no_process(tmp_path, number):
    program = (
        "from fenceline.config.source.tools import find_tools; find_tools().run('sleep 60', {'crm.txt': 'password'})"
    )
    TOOLS.run("true", {})  # unpacks the image
    with subprocess.Popen([sys.executable, "-c", program], env={**os.environ, "TMPDIR": str(tmp_path)}) as adopt:

        def running_script() -> list[int]:
            return [child for child in process.children(adopt.pid) if len(process.group_members(child)) >= 5]

        eventually(running_script)
        (group,) = running_script()
        adopt.send_signal(number)
    eventually(lambda: not process.group_members(group))
    assert not list(tmp_path.iterdir())


def test_a_probe_command_sees_neither_host_files_nor_the_environment(markers):
    probe = CommandDialogue("web", f"bash -c {shlex.quote(markers.attack())}")
    # A stub for the fabric would leave the probe in the host's network, so this test does not look at that.
    with probe.start(SimpleNamespace(entered=contextlib.nullcontext), ("127.0.0.1", 7)) as answer:
        answer.settimeout(WAIT_TIMEOUT_S)
        output = answer.makefile().read()
    probe.close()
    assert "ADDRESS=127.0.0.1" in output
    markers.assert_untouched(output.replace("reached-the-host", ""))


#: In the place of mmdebstrap: a system of a few of the host's programs, and what the recipe would leave in it.
_TINY_SYSTEM = """
root=$TMPDIR/root
mkdir -p "$root/dev" "$root/proc" "$root/run" "$root/var" "$root/private"
chmod 700 "$root/private"
ln -s /run "$root/var/run"
programs="/bin/sh /bin/bash /bin/cat /bin/env /bin/ln /bin/tar /bin/touch"
cp -L --parents $programs $(ldd $programs | grep -o '/lib[^ ]*') "$root" 2>/dev/null
for name in vmlinuz initrd packages; do echo $name >"$root/fenceline-out-$name"; done
echo 1700000000 >"$root/../archive-date"
touch "$root/../layer.tar"
"""


@pytest.fixture
def build(tmp_path, monkeypatch):
    """Builds a guest over ``_TINY_SYSTEM`` and returns the log. ``while_installing`` runs where package scripts do."""

    def run(guest: Guest, while_installing: str = "true") -> str:
        monkeypatch.setattr(rootfs, "_mmdebstrap", lambda *_: ["bash", "-c", _TINY_SYSTEM + while_installing])
        for name in ("work", "result"):
            (tmp_path / name).mkdir()
        rootfs.make_rootfs(tmp_path / "work", tmp_path / "result", list, tmp_path / "log", lambda _: None, guest)
        return (tmp_path / "log").read_text()

    monkeypatch.setattr(rootfs, "ROOTFS_SIZE", 2**28)
    monkeypatch.setattr(rootfs, "_recipe_script", lambda *_: "true")
    return run


@needs_root
def test_guest_run_has_no_host_files_network_or_environment(build, markers):
    # /proc/PID/root leads out of a chroot
    attack = "".join(f"{markers.attack(prefix)}\n" for prefix in ("", "/proc/1/root", "/proc/$PPID/root"))
    log = build(Guest(files={"/attack": attack}, run=("bash /attack", "cat /proc/self/uid_map")))
    markers.assert_untouched(log)
    assert [line.split()[1] for line in log.splitlines() if line.endswith(" 65535")] not in ([], ["0"])


@needs_root
def test_package_scripts_have_the_network_but_no_host_files(build, markers):
    log = build(Guest(), markers.attack())
    assert "reached-the-host" in log
    markers.assert_untouched(log.replace("reached-the-host", ""))


@needs_root
def test_a_guest_with_additions_leaves_no_layer_for_other_images(build, tmp_path):
    build(Guest(packages=("foreign",)))
    assert not (tmp_path / "result" / rootfs.LAYER).exists()


@needs_root
def test_a_link_left_by_guest_run_pulls_no_host_file_into_the_image(build, markers, tmp_path):
    with pytest.raises(rootfs.ImageError):
        build(Guest(run=(f"ln -sf {markers.secret} /fenceline-out-packages",)))
    assert SECRET not in (tmp_path / "result/packages.txt").read_text()


@needs_root
def test_guest_files_follow_links_inside_the_guest_and_keep_folder_modes(build, tmp_path):
    build(Guest(files={"/var/run/note": "text", "/private/key": "text"}))
    listing = subprocess.run(
        ["debugfs", "-f", "-", tmp_path / "result/rootfs.ext4"],
        capture_output=True,
        text=True,
        input="ls -p /run\nls -p /private\n",
        check=True,
    ).stdout
    assert "/100644/0/0/note/" in listing and "/040700/0/0/./" in listing
