"""Real kernels in virtual time. These tests need the guest image and the compiled kernel (``fenceline kernel
build``)."""

from __future__ import annotations

import os
import re
import shutil
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest

from fenceline.guest.seed import SeedDisk
from fenceline.machines.image.guest_image import find_image
from fenceline.machines.virtual.calendar import Calendar
from fenceline.machines.virtual.clock import BUSY_SLICE_NS, EPOCH
from fenceline.machines.virtual.devices.console import Console
from fenceline.machines.virtual.devices.disk import Disk, Medium
from fenceline.machines.virtual.kernel_build import find_kernel
from fenceline.machines.virtual.kernel_process import KernelProcess
from fenceline.machines.virtual.network.nic import NetworkCard
from fenceline.machines.virtual.network.switch import LATENCY, Switch
from fenceline.machines.virtual.seeded_random import kernel_seed
from fenceline.machines.virtual.work_costs import PROFILES, WorkCosts

pytestmark = [
    pytest.mark.integration,
    pytest.mark.slow,
    pytest.mark.skipif(
        find_kernel() is None or find_image() is None, reason="needs the image and the virtual machines' kernel"
    ),
]
_UNIT = """[Unit]
DefaultDependencies=no
[Service]
Type=oneshot
ExecStart=/bin/bash -c 'exec /etc/fenceline/talk.sh >/dev/hvc0 2>&1'
"""
SECOND = 10**9


@pytest.fixture
def folder():
    path = Path(tempfile.mkdtemp(prefix="fl-", dir="/dev/shm"))  # short, for sockets
    yield path
    shutil.rmtree(path)


class Simulation:
    """Two guests on a switch. ``output`` has the output of the first guest's script, with its time."""

    def __init__(
        self,
        folder: Path,
        script: str,
        seed: int = 1,
        work: WorkCosts = PROFILES["free"],
        cpus: list[int] | None = None,
    ) -> None:
        folder.mkdir()
        self.calendar = Calendar(folder / "clock", EPOCH)
        self.calendar.lookahead, self.calendar.busy_slice = LATENCY - 1, BUSY_SLICE_NS
        if cpus is not None:
            self.calendar.side_by_side(BUSY_SLICE_NS, cpus)
        self.output: list[tuple[int, str]] = []
        self.kernels = []
        switch, image = Switch(self.calendar, "lan"), find_image()
        for number, name in enumerate(("one", "two"), 1):
            guest = SeedDisk(
                setup=["ip link set lo up", "ip link set eth0 up", f"ip addr add 10.0.0.{number}/24 dev eth0"]
            )
            guest.add("/etc/fenceline/talk.sh", "#!/bin/bash\n" + (script if number == 1 else "sleep 1000\n"), 0o755)
            guest.add("/etc/systemd/system/talk.service", _UNIT)
            guest.units.append("talk.service")
            guest.write(folder / f"{name}.seed")
            home = folder / name
            home.mkdir()
            devices = [
                Disk(self.calendar, f"{name}.vda", home / "vda", Medium(image.rootfs)),
                Disk(self.calendar, f"{name}.vdb", home / "vdb", Medium(folder / f"{name}.seed")),
                NetworkCard(self.calendar, f"{name}.lan", home / "lan", switch, f"52:54:00:00:00:0{number}"),
                Console(self.calendar, f"{name}.hvc0", home / "hvc0", self._on_output),
            ]
            self.kernels.append(
                KernelProcess(
                    self.calendar,
                    find_kernel().binary,
                    name,
                    number,
                    home,
                    home / "console",
                    devices,
                    256 << 20,
                    work=work,
                )
            )
        for kernel in self.kernels:
            kernel.power_on(
                {"FENCELINE_SEED": str(kernel_seed(seed, kernel.name, 1))},
                lambda: None,
            )

    def _on_output(self, data: bytes) -> None:
        self.output.append((self.calendar.now, data.decode(errors="replace")))

    def until(self, words: str, seconds: float) -> None:
        end = self.calendar.now + int(seconds * SECOND)
        while words not in "".join(text for _, text in self.output):
            assert self.calendar.now < end, (words, self.output)
            self.calendar.run_until(self.calendar.now + SECOND // 10)

    def close(self) -> None:
        for kernel in self.kernels:
            kernel.power_off()
            for device in kernel.devices:
                device.close()
        self.calendar.close()


def test_two_guests_communicate_with_the_same_trace_each_time(folder):
    def trace(name):
        simulation = Simulation(folder / name, "sleep 2; ping -c 10 -i 0.5 10.0.0.2; date +%s; echo the end\n")
        try:
            simulation.until("the end", 30)
            return simulation.calendar.steps, simulation.calendar.digest, simulation.output
        finally:
            simulation.close()

    steps, digest, output = trace("a")
    text = "".join(part for _, part in output)
    assert "10 packets transmitted, 10 received, 0% packet loss" in text
    assert "time=0.2" in text  # twice the switch's latency
    assert f"\n{EPOCH // SECOND + 6}" in text.replace("\r", "")
    assert trace("b") == (steps, digest, output)


def test_only_flushed_data_survives_a_power_cut(folder):
    script = (
        "if [ -e /root/kept ]; then ls /root/kept /root/lost; echo looked; else "
        "echo a >/root/kept; sync; sleep 1; echo b >/root/lost; echo written; fi\n"
    )
    simulation = Simulation(folder / "a", script)
    try:
        simulation.until("written", 30)
        kernel = simulation.kernels[0]
        kernel.power_off()
        assert sum(disk.lose_cache()[0] for disk in kernel.disks()) >= 0
        kernel.power_on({}, lambda: None)
        simulation.until("looked", 30)
        text = "".join(part for _, part in simulation.output)
        assert "/root/kept" in text and "cannot access '/root/lost'" in text
    finally:
        simulation.close()


def test_a_machine_paused_while_busy_resumes_with_its_overdue_timers(folder):
    """Regression: a pause in a system call or an interrupt, with long overdue timers, made the kernel report a BUG."""
    simulation = Simulation(
        folder / "a",
        "(sleep 1; echo woke) & for n in 1 2 3; do dd if=/proc/kallsyms bs=64 of=/dev/null; "
        "done 2>/dev/null; wait; echo the end\n",
    )
    try:
        kernel = simulation.kernels[0]
        for _ in range(20):
            simulation.calendar.run_until(simulation.calendar.now + 77_777_777)
            simulation.calendar.pause(kernel.client)
            simulation.calendar.run_until(simulation.calendar.now + SECOND)
            simulation.calendar.resume(kernel.client)
        simulation.until("the end", 600)
        assert "woke" in "".join(text for _, text in simulation.output)
        assert "BUG" not in kernel.console.read_text(errors="replace")
    finally:
        simulation.close()


# A second after the start, when the guest is otherwise idle.
_CALLS = "sleep 1; dd if=/dev/zero of=/dev/null bs=1 count=1000 2>&1 | tail -1\n"
_FORKS = "sleep 1; B=$(date +%s%N); for n in 1 2 3 4 5 6 7 8 9 10; do (:); done; echo forks $(($(date +%s%N) - B)) ns\n"


def _seconds(simulation: Simulation) -> float:
    return float(re.findall(r"([\d.e-]+) s,", "".join(text for _, text in simulation.output))[-1])


def test_work_takes_virtual_time_and_more_on_a_slow_machine(folder):
    simulation = Simulation(folder / "a", f"{_CALLS}echo now; read line </dev/hvc0; {_CALLS}echo the end\n")
    try:
        # dd makes a few more calls of its own, depending on its version.
        simulation.until("now", 30)
        assert _seconds(simulation) == pytest.approx(2000 * PROFILES["free"].syscall / 1e9, rel=0.1)
        kernel = simulation.kernels[0]
        kernel.slow(7.5)
        kernel.devices[-1].write(b"go\n")
        simulation.until("the end", 30)
        assert _seconds(simulation) == pytest.approx(7.5 * 2000 * PROFILES["free"].syscall / 1e9, rel=0.1)
    finally:
        simulation.close()


def test_a_fork_has_its_price(folder):
    def took(name, work):
        simulation = Simulation(folder / name, f"{_FORKS}echo the end\n", work=work)
        try:
            simulation.until("the end", 30)
            return int(re.search(r"forks (\d+)", "".join(text for _, text in simulation.output))[1])
        finally:
            simulation.close()

    free = took("a", PROFILES["free"])
    # Ten forks, and one for the final reading of the time.
    assert took("b", replace(PROFILES["free"], fork=3_000_000)) - free == pytest.approx(33_000_000, rel=0.05)


def test_the_time_stamp_counter_follows_virtual_time(folder):
    # rdtsc; shl rdx, 32; or rax, rdx; ret
    script = """python3 - <<'END'
import ctypes, mmap, time
code = mmap.mmap(-1, 4096, prot=7)
code.write(bytes.fromhex("0f31 48c1e220 4809d0 c3"))
counter = ctypes.CFUNCTYPE(ctypes.c_uint64)(ctypes.addressof(ctypes.c_char.from_buffer(code)))
first = counter()
time.sleep(2)
print("counted", first, counter() - first, "the end")
END
"""

    def counted(name):
        simulation = Simulation(folder / name, script)
        try:
            simulation.until("the end", 30)
            return re.search(r"counted (\d+) (\d+)", "".join(text for _, text in simulation.output)).groups()
        finally:
            simulation.close()

    first, passed = counted("a")
    assert 2 * SECOND <= int(passed) < 2.1 * SECOND
    assert counted("b") == (first, passed)


def test_locked_zero_pages_take_no_host_memory(folder):
    script = """python3 -u - <<'END'
import ctypes, mmap, time
used = b"x" * (20 << 20)
del used
print("before")
time.sleep(1)
assert ctypes.CDLL(None).mlockall(2) == 0  # MCL_FUTURE
locked = mmap.mmap(-1, 100 << 20, flags=mmap.MAP_PRIVATE)
print("locked")
time.sleep(1)
print("others", locked.find(b"x"), "the end")
END
"""
    simulation = Simulation(folder / "a", script)
    try:
        memory = max(
            Path(f"/proc/{simulation.kernels[0].kernel_pid}/fd").iterdir(), key=lambda path: path.stat().st_size
        )
        simulation.until("before", 30)
        before = memory.stat().st_blocks * 512
        simulation.until("locked", 30)
        assert memory.stat().st_blocks * 512 < before + (20 << 20)
        simulation.until("others -1 the end", 30)
    finally:
        simulation.close()


def test_two_polling_processes_share_the_cpu_after_many_yields(folder):
    """Found by chaos: the scheduler's clock was frozen for 80 s, and pacemaker-based kept the CPU from nginx."""
    script = """python3 - <<'END'
import os, time
for _ in range(1000):
    os.sched_yield()
for _ in range(1000):
    time.sleep(0.001)
begun = last = time.monotonic()
child, waited = os.fork(), 0
while last < begun + 0.5:
    os.getppid()
    now = time.monotonic()
    waited, last = max(waited, now - last), now
print("waited", waited, flush=True)
child and os.wait()
END
echo the end
"""
    simulation = Simulation(folder / "a", script)
    try:
        simulation.until("the end", 30)
        waited = re.findall(r"waited (\S+)", "".join(text for _, text in simulation.output))
        assert len(waited) == 2 and max(map(float, waited)) < 0.1
    finally:
        simulation.close()


def test_parallel_guests_have_the_same_trace_on_one_cpu_as_on_two(folder):
    def trace(name, cpus):
        simulation = Simulation(folder / name, "sleep 2; ping -c 100 -i 0.01 10.0.0.2; echo the end\n", cpus=cpus)
        try:
            simulation.until("the end", 30)
            return simulation.calendar.steps, simulation.calendar.digest, simulation.calendar.traffic, simulation.output
        finally:
            simulation.close()

    alone = trace("a", [])
    assert "100 packets transmitted, 100 received" in "".join(part for _, part in alone[-1])
    assert trace("b", sorted(os.sched_getaffinity(0))[-1:]) == alone
