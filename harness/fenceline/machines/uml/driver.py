"""Machines from User-Mode Linux: each node a Linux kernel of its own, run as an ordinary process group."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import subprocess
import threading
from pathlib import Path

from fenceline.core.errors import HostError, MachineError
from fenceline.core.places import search_path
from fenceline.guest.base import seed_built_in
from fenceline.guest.seed import Seed
from fenceline.host.sandbox import Sandbox
from fenceline.host import process
from fenceline.machines.base import MachineBase
from fenceline.machines.console import FileTail
from fenceline.machines.image import GuestImage
from fenceline.machines.kernel_process import start_kernel, write_reset_script
from fenceline.machines.protocol import AgentStream, DriverContext, FileStream, MachineSpec
from fenceline.machines.uml.kernel import is_own_wanted, kernel_for, settle

#: To measure it takes a kernel up to 0.2 s, and tells how busy the host was. It is for ``udelay``, on which no device
#: of UML depends: about what a CPU of 2.4 GHz has.
_LOOPS_PER_JIFFY = 24_000_000


class UmlMachine(MachineBase):
    """One UML kernel; see ``protocol.Machine``. Cables are pulled on the switch's side: UML's vector transport knows no
    carrier."""

    def __init__(self, spec: MachineSpec, context: DriverContext) -> None:
        super().__init__(spec, context)
        self._process: subprocess.Popen | None = None
        self._entry: int | None = None
        self._stream: int | None = None
        self._said: FileTail | None = None
        self._written = spec.folder / "root.cow"  # over the image; UML makes it
        # not in the machine's folder: the guest could replace it with a link there, which the next start would follow
        self._reset_script = write_reset_script(context.folder)

    def command(self, agent_pipe: int) -> list[str]:
        """The command line of the kernel; ``agent_pipe`` is the file descriptor of the agent's serial line."""
        spec, image = self.spec, self.image
        disks = [f"ubd0={self._written},{image.rootfs}", f"ubd1r={spec.seed}"]
        disks += [f"ubd{number}={path}" for number, path in enumerate(spec.disks, start=2)]
        cards = [f"vec{number}:transport=tap,ifname={nic.tap},mac={nic.mac},depth=64,gro=1"
                 for number, nic in enumerate(spec.nics)]
        kernel = kernel_for(image)
        seccomp = ["seccomp=on"] if kernel.seccomp else []
        return [str(kernel.binary), f"mem={spec.memory // 2**20}M", *seccomp, *disks, "root=/dev/ubda", "rw",
                "rootfstype=ext4", "quiet", "con=null", "con0=fd:0,fd:1", "ssl=null", f"ssl0=null,fd:{agent_pipe}",
                f"umid={self.name}", f"uml_dir={spec.folder}", *cards,
                "net.ifnames=0", "panic=0", f"lpj={_LOOPS_PER_JIFFY}"]

    def _access(self) -> Sandbox:
        """The machine's folder and disks, and the fabric, where its taps are."""
        spec = self.spec
        return Sandbox(cached=[self.image.rootfs], writable=[spec.folder, spec.seed, *spec.disks],
                       devices=[Path("/dev/net/tun")], shares_network=True, workdir=spec.folder,
                       environment={"HOME": str(spec.folder)})

    def _start(self) -> None:
        kernel = kernel_for(self.image).binary
        if not os.access(kernel, os.X_OK):
            raise HostError(f"can't start {kernel}: {'not executable' if kernel.exists() else 'No such file'}")
        self._close_stream()
        read_end, write_end = os.pipe2(os.O_CLOEXEC)
        # a pipe too full would stall the guest's console driver; the agent's bursts fit into a megabyte
        with contextlib.suppress(OSError):
            import fcntl
            fcntl.fcntl(read_end, fcntl.F_SETPIPE_SZ, 2**20)
        try:
            with self.spec.console.open("ab") as console:
                self._said = FileTail(self.spec.console)
                stamp = self.context.clock.now_ns()
                # a fencing device starts us from a thread of the observers', which goes before all others; and of a
                # kernel and its programs one runs at a time. A storage host starts few, and takes whichever CPU is free
                cpu = contextlib.nullcontext() if self.spec.is_storage_host else process.on_one_cpu()
                with process.ordinary_priority(), cpu:
                    self._process = start_kernel(
                        self.command(write_end), self._reset_script, self.spec.memory, self._access(),
                        prefix=self.context.fabric.command([]), stdout=console, stderr=subprocess.STDOUT,
                        pass_fds=(write_end,))
        except OSError as error:
            os.close(read_end)
            raise HostError(f"can't start {kernel}: {error.strerror}") from error
        finally:
            os.close(write_end)
        self._stream = read_end
        pid = self._process.pid
        self._entry = self.context.journal.begin(
            "process", pid=pid, start_time=process.start_time(pid), group=True)
        self.emit("power.on", stamp)
        threading.Thread(target=self._watch, args=(self._process,), daemon=True,
                         name=f"uml-{self.name}").start()

    def _watch(self, started: subprocess.Popen) -> None:
        """Tells the listener when the kernel ends by itself: halted, panicked, or reset, and then starts it again."""
        # not reaped before the lock is ours: its number, which is its group's, must stay nobody else's
        while not process.wait_exit(started.pid, 3600):
            pass
        with self.lock:
            if self._process is not started:
                return
            with contextlib.suppress(MachineError):
                process.kill_group(started.pid)  # children of a kernel that died
            self._handle_kernel_exit(started.wait(), self._said)

    def _has_power(self) -> bool:
        return self._process is not None

    def _cut_power(self) -> int:
        process.kill_group(self._process.pid)
        stamp = self.context.clock.now_ns()
        self._process.wait()
        return stamp

    def _clean_up_boot(self) -> None:
        self._process = None
        if self._entry is not None:
            self.context.journal.done(self._entry)
            self._entry = None

    def _replace_system(self, image: GuestImage) -> None:
        self._written.unlink(missing_ok=True)

    def _suspend(self) -> None:
        process.stop_group(self._process.pid)

    def _continue(self) -> None:
        process.signal_group(self._process, signal.SIGCONT)

    def panic(self) -> None:
        with self.lock:
            self._require_running()
            said = self._sysrq("c")
            # a kernel that panicked does not answer any more, so only its end tells that it did
            if not process.wait_exit(self._process.pid, 10):
                raise MachineError(f"{self.name} did not panic within 10 s: {said or 'no answer from uml_mconsole'}")
            self._record_power_off("panic", self._cut_power())

    def _sysrq(self, letter: str) -> str:
        if not shutil.which("uml_mconsole", path=search_path()):
            raise HostError("uml_mconsole is not installed: `fenceline doctor` says what installs it")
        socket = self.spec.folder / self.name / "mconsole"
        try:
            # in the sandbox: the guest may have replaced the socket with a link to one of the host's
            done = Sandbox(readable=[self.spec.folder]).run(["uml_mconsole", str(socket), "sysrq", letter], timeout_s=3)
        except subprocess.TimeoutExpired:
            return ""
        return done.stdout.strip()

    def processes(self) -> tuple[int, ...]:
        started = self._process
        return () if started is None else (started.pid,)

    def agent_stream(self) -> AgentStream | None:
        return None if self._stream is None else FileStream(self._stream)

    def _close_stream(self) -> None:
        if self._stream is not None:
            os.close(self._stream)
            self._stream = None

    def close(self) -> None:
        self.power_off()
        self._close_stream()


class UmlDriver:
    """Makes UML machines; see ``protocol.Driver``."""

    name = "uml"
    slowdown = 1.0

    def __init__(self, context: DriverContext) -> None:
        self._context = context
        self._machines: list[UmlMachine] = []
        self._is_own = is_own_wanted()
        # ours boots in a second: a node would be back before a slow fencing device has said that it is gone
        self.boot_time = 3.0 if self._is_own else 0.0

    def seed(self, seed: Seed) -> None:
        """With Debian's kernel its machines need nothing of their own."""
        if self._is_own:
            seed_built_in(seed)

    def session(self, node: str) -> None:
        """By SSH."""

    def create(self, spec: MachineSpec) -> UmlMachine:
        machine = UmlMachine(spec, self._context)
        if all(machine.image != other.image for other in self._machines):
            settle(machine.image)
        self._machines.append(machine)
        return machine

    def close(self) -> None:
        """Powers every machine off."""
        for machine in self._machines:
            machine.close()
