"""An ordinary user's program goes on as root of a user namespace: really, as somebody who is not root."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys

import pytest

from fenceline.core.errors import HostError
from fenceline.host import rootless

#: Root without any rights of root's: its files are his, and that is all.
ORDINARY = [] if os.geteuid() else ["unshare", "--user", "--map-user=1000", "--map-group=1000"]
_FABRIC = """
set -e
id -u
ip netns add x
ip -n x link add br0 type bridge
ip -n x tuntap add dev t0 mode tap
ip -n x link set t0 master br0 up
ip netns exec x nft add table bridge t
ip -n x -o link show master br0 | grep -c t0
mount -t tmpfs tmpfs /mnt
ls /run/netns
"""


def as_user(*words: str, **more: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([*ORDINARY, *words], capture_output=True, text=True, timeout=300, check=False, cwd="/",
                          env={"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin", "TMPDIR": "/tmp", **more})


@pytest.fixture(scope="module")
def allowed():
    """Skips where the host does not let somebody who is not root do it, and says what is lacking."""
    lacking = [name for name in ("unshare", "ip", "nft") if shutil.which(name) is None]
    if not lacking:
        tried = as_user(*rootless.in_user_namespace(["sh", "-c", "ip netns add x && ip -n x tuntap add dev t0 mode tap"]))
        lacking = [tried.stderr.strip()] if tried.returncode else []
    if lacking:
        pytest.skip(f"this host lets no ordinary user make a fabric: {'; '.join(lacking)}")


def test_an_ordinary_user_makes_what_a_fabric_is_made_of(allowed):
    done = as_user(*rootless.in_user_namespace(["sh", "-c", _FABRIC]))
    assert done.stdout.split() == ["0", "1", "x"], done.stderr


def test_the_host_sees_nothing_of_it(allowed):
    def mounts() -> str:
        with open("/proc/self/mounts") as text:
            return text.read()
    before = mounts()
    as_user(*rootless.in_user_namespace(["sh", "-c", _FABRIC]))
    assert mounts() == before and not os.path.exists("/run/netns/x")


def test_what_is_in_run_stays_there(allowed):
    there = {name for name in os.listdir("/run") if name != "netns" and not name.startswith(".")}
    done = as_user(*rootless.in_user_namespace(["ls", "/run"]))
    assert there - set(done.stdout.split()) == set() and "netns" in done.stdout.split()


def test_a_command_finds_its_way_in_from_outside(allowed):
    with subprocess.Popen([*ORDINARY, *rootless.in_user_namespace(["sh", "-c", "ip netns add y; echo in; exec sleep 30"])],
                          stdout=subprocess.PIPE, text=True, cwd="/") as holder:
        try:
            assert holder.stdout.readline() == "in\n"
            text = rootless._ENTER_FROM_OUTSIDE.format(pid=holder.pid, words="ip netns exec y")
            done = subprocess.run(["sh", "-c", text, "enter", "sh", "-c", "id -u; ip -o link | wc -l; pwd"], cwd="/",
                                  capture_output=True, text=True, timeout=60, check=False)
            assert done.stdout.split() == ["0", "1", "/"], done.stderr
        finally:
            holder.kill()


def test_root_goes_on_as_it_is(monkeypatch):
    monkeypatch.setattr(rootless, "is_root", lambda: True)
    monkeypatch.setattr(rootless.os, "execvpe", lambda *words: pytest.fail("became something else"))
    rootless.reexec_if_unprivileged(["anything"])


def test_what_is_lacking_is_one_clear_message(monkeypatch):
    monkeypatch.setattr(rootless, "is_root", lambda: False)
    monkeypatch.setattr(rootless, "obstacles", lambda: ["no tun (chmod 666 /dev/net/tun)"])
    with pytest.raises(HostError, match="run as root .*chmod 666 /dev/net/tun") as raised:
        rootless.reexec_if_unprivileged(["anything"])
    assert "\n" not in str(raised.value)


def test_an_ordinary_user_becomes_it_with_his_own_words(monkeypatch):
    became = []
    monkeypatch.setattr(rootless, "is_root", lambda: False)
    monkeypatch.setattr(rootless, "obstacles", list)
    monkeypatch.setattr(rootless.os, "execvpe", lambda file, words, env: became.append((words, env)))
    rootless.reexec_if_unprivileged([sys.executable, "-m", "pytest", "features/"], environment={"PATH": "/bin", "A": "b"})
    words, told = became[0]
    assert words[0] == "unshare" and "--net" in words and words[-4:] == [sys.executable, "-m", "pytest", "features/"]
    assert told["A"] == "b" and told[rootless.INSIDE_VARIABLE] == "1"


def test_a_kernel_that_refuses_is_told(allowed, monkeypatch):
    assert rootless.obstacles() == []
    monkeypatch.setattr(rootless.subprocess, "run", lambda *_, **__: subprocess.CompletedProcess([], 1))
    assert "the kernel refuses" in rootless.obstacles()[0]


def test_root_of_a_container_has_less_to_say():
    assert rootless.is_root() is (os.geteuid() == 0 and not rootless.missing_capabilities(rootless.capabilities()))
    assert rootless.missing_capabilities(1 << 12 | 1 << 5) == ["CAP_SYS_ADMIN"]
