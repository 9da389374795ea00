"""Rootless mode, tested as a user without root's privileges."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys

import pytest

from fenceline.core.errors import HostError
from fenceline.host import rootless

#: Root without capabilities: it still owns its files, and has no other privileges.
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


def as_user(*command: str, **more: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [*ORDINARY, *command],
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
        cwd="/",
        env={"PATH": os.environ["PATH"] + ":/usr/sbin:/sbin", "TMPDIR": "/tmp", **more},
    )


@pytest.fixture(scope="module")
def allowed():
    """Skip, with the reason, if the host does not support rootless mode."""
    lacking = [name for name in ("unshare", "ip", "nft") if shutil.which(name) is None]
    if not lacking:
        tried = as_user(
            *rootless.in_user_namespace(["sh", "-c", "ip netns add x && ip -n x tuntap add dev t0 mode tap"])
        )
        lacking = [tried.stderr.strip()] if tried.returncode else []
    if lacking:
        pytest.skip(f"this host lets no ordinary user make a fabric: {'; '.join(lacking)}")


def test_an_ordinary_user_can_create_the_parts_of_a_fabric(allowed):
    done = as_user(*rootless.in_user_namespace(["sh", "-c", _FABRIC]))
    assert done.stdout.split() == ["0", "1", "x"], done.stderr


def test_the_host_sees_none_of_the_changes(allowed):
    def mounts() -> str:
        with open("/proc/self/mounts") as text:
            return text.read()

    before = mounts()
    as_user(*rootless.in_user_namespace(["sh", "-c", _FABRIC]))
    assert mounts() == before and not os.path.exists("/run/netns/x")


def test_the_contents_of_run_stay_visible(allowed):
    existing = {name for name in os.listdir("/run") if name != "netns" and not name.startswith(".")}
    done = as_user(*rootless.in_user_namespace(["ls", "/run"]))
    assert existing - set(done.stdout.split()) == set() and "netns" in done.stdout.split()


def test_the_enter_script_works_from_outside(allowed):
    with subprocess.Popen(
        [*ORDINARY, *rootless.in_user_namespace(["sh", "-c", "ip netns add y; echo in; exec sleep 30"])],
        stdout=subprocess.PIPE,
        text=True,
        cwd="/",
    ) as holder:
        try:
            assert holder.stdout.readline() == "in\n"
            text = rootless._ENTER_FROM_OUTSIDE.format(pid=holder.pid, words="ip netns exec y")
            done = subprocess.run(
                ["sh", "-c", text, "enter", "sh", "-c", "id -u; ip -o link | wc -l; pwd"],
                cwd="/",
                capture_output=True,
                text=True,
                timeout=60,
                check=False,
            )
            assert done.stdout.split() == ["0", "1", "/"], done.stderr
        finally:
            holder.kill()


def test_root_is_not_reexecuted(monkeypatch):
    monkeypatch.setattr(rootless, "is_root", lambda: True)
    monkeypatch.setattr(rootless.os, "execvpe", lambda *command: pytest.fail("became something else"))
    rootless.reexec_if_unprivileged(["anything"])


def test_all_obstacles_are_in_one_message(monkeypatch):
    monkeypatch.setattr(rootless, "is_root", lambda: False)
    monkeypatch.setattr(rootless, "obstacles", lambda: ["no tun (chmod 666 /dev/net/tun)"])
    with pytest.raises(HostError, match="run as root .*chmod 666 /dev/net/tun") as raised:
        rootless.reexec_if_unprivileged(["anything"])
    assert "\n" not in str(raised.value)


def test_an_ordinary_user_is_reexecuted_with_the_same_arguments(monkeypatch):
    became = []
    monkeypatch.setattr(rootless, "is_root", lambda: False)
    monkeypatch.setattr(rootless, "obstacles", list)
    monkeypatch.setattr(rootless.os, "execvpe", lambda file, command, env: became.append((command, env)))
    rootless.reexec_if_unprivileged(
        [sys.executable, "-m", "pytest", "features/"], environment={"PATH": "/bin", "A": "b"}
    )
    command, environment = became[0]
    assert (
        command[0] == "unshare" and "--net" in command and command[-4:] == [sys.executable, "-m", "pytest", "features/"]
    )
    assert environment["A"] == "b" and environment[rootless.INSIDE_VARIABLE] == "1"


def test_a_kernel_that_refuses_is_reported(allowed, monkeypatch):
    assert rootless.obstacles() == []
    monkeypatch.setattr(rootless.subprocess, "run", lambda *_, **__: subprocess.CompletedProcess([], 1))
    assert "the kernel refuses" in rootless.obstacles()[0]


def test_root_of_a_container_lacks_capabilities():
    assert rootless.is_root() is (os.geteuid() == 0 and not rootless.missing_capabilities(rootless.capabilities()))
    assert rootless.missing_capabilities(1 << 12 | 1 << 5) == ["CAP_SYS_ADMIN"]
