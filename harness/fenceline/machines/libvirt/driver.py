"""The libvirt driver: QEMU with KVM where that works, and emulation (TCG) elsewhere."""

from __future__ import annotations

import contextlib
import queue
import shlex
import threading
from pathlib import Path
from typing import cast
from urllib.parse import urlsplit

from fenceline.core.clock import HostClock
from fenceline.core.errors import HostError

try:
    import libvirt
except ImportError as missing:
    raise HostError(
        "the libvirt driver needs libvirt-python, which is built on the host: apt-get install "
        "libvirt-dev gcc pkg-config python3-dev, then pip install libvirt-python"
    ) from missing

from fenceline.guest.seed import SeedDisk
from fenceline.machines.libvirt.daemon import Libvirtd, ensure_event_loop, open_connection
from fenceline.machines.libvirt.domain import Hypervisor
from fenceline.machines.libvirt.kvm import kvm_usable
from fenceline.machines.libvirt.machine import LibvirtMachine
from fenceline.machines.libvirt.support import Boot, HypervisorConnection
from fenceline.machines.protocol import DriverContext, MachineSpec

_TIME_FILE = "time-of-day"  # in a snapshot: the time on the guests' clocks, in seconds since 1970


class LibvirtDriver:
    """Creates libvirt machines; see ``Driver``, ``HasListCommand`` and ``SavesMachines`` in ``protocol``.

    Without ``uri``, a private libvirtd is started inside the cluster's network namespace (the fabric). A libvirt at a
    given ``uri`` must also run inside that namespace, because the machines' taps are there.

    Raises:
        HostError: If libvirt or QEMU is not installed or cannot be reached.
    """

    name = "libvirt"
    boot_time = 0.0

    def __init__(self, context: DriverContext, uri: str | None = None) -> None:
        host = urlsplit(uri or "").hostname
        if host:
            raise HostError(
                f"{uri} is on another host, and the machines' cards are in a fabric on this one: `pytest "
                f"--fenceline-libvirt-uri qemu+ssh://{host}/system` runs scenarios there, and `ssh {host} "
                "fenceline ...` the other commands"
            )
        self._clock = cast(HostClock, context.clock)  # the kind made it
        self._machines: dict[str, LibvirtMachine] = {}
        self._by_uuid: dict[str, LibvirtMachine] = {}
        # (machine, boot, reason, time in ns), or None to end the worker thread
        self._stop_events: queue.SimpleQueue[tuple[LibvirtMachine, Boot, str, int] | None] = queue.SimpleQueue()
        self._daemon: Libvirtd | None = None
        self._connection: libvirt.virConnect | None = None
        self._callbacks: list[int] = []
        self._worker: threading.Thread | None = None
        ensure_event_loop()
        try:
            if uri is None:
                self._daemon = Libvirtd(context.fabric, context.journal, context.folder / "libvirt")
                self._daemon.start()
            connection_uri = uri or self._private_uri()
            self._connection = open_connection(connection_uri)
            self.list_command = shlex.join(["virsh", "-c", connection_uri, "list"])
            kind = self._select_hypervisor(context)
            if self._daemon is not None:
                self._daemon.probe_capabilities(self._connection, kind)
            self._host = HypervisorConnection(context, self._connection, kind, connection_uri, self._daemon)
            for event_id, listener in (
                (libvirt.VIR_DOMAIN_EVENT_ID_LIFECYCLE, self._on_lifecycle),
                (libvirt.VIR_DOMAIN_EVENT_ID_REBOOT, self._on_reboot),
            ):
                self._callbacks.append(self._connection.domainEventRegisterAny(None, event_id, listener, None))
        except libvirt.libvirtError as error:
            self.close()
            raise HostError(f"libvirt at {uri or 'the private daemon'}: {error}") from error
        except BaseException:
            self.close()
            raise
        self._worker = threading.Thread(target=self._dispatch_stop_events, name="libvirt-ends", daemon=True)
        self._worker.start()

    def _private_uri(self) -> str:
        assert self._daemon is not None
        return self._daemon.uri

    def _select_hypervisor(self, context: DriverContext) -> Hypervisor:
        assert self._connection is not None
        if self._connection.getType() == "TEST":
            return "test"
        # Under KVM a guest reads the processor's clock, which cannot be slowed down.
        return "kvm" if context.clock.time_scale == 1 and kvm_usable(context.image)[0] else "qemu"

    def configure_guest(self, seed: SeedDisk) -> None:
        """Do nothing: libvirt machines need no additions to their seed disk (files and boot commands)."""

    def session(self, node: str) -> None:
        """Return None: commands run over SSH."""

    def create(self, spec: MachineSpec) -> LibvirtMachine:
        machine = LibvirtMachine(spec, self._host)
        self._machines[spec.name] = machine
        self._by_uuid[machine.uuid] = machine
        return machine

    def save(self, folder: Path) -> None:
        with contextlib.ExitStack() as resume:
            for machine in self._machines.values():
                resume.enter_context(machine.suspended())
            time_of_day = self._clock.time_of_day()
            resume.callback(self._clock.set_time_of_day, time_of_day)
            for machine in self._machines.values():
                machine.save(folder)
        (folder / _TIME_FILE).write_text(repr(time_of_day))

    def restore(self, folder: Path) -> None:
        try:
            time_of_day = float((folder / _TIME_FILE).read_text())
        except (OSError, ValueError) as error:
            raise HostError(f"{folder / _TIME_FILE} cannot be read") from error
        for machine in self._machines.values():
            machine.load(folder)
        # Fenceline adopts the guests' time of day, so that no guest sees a clock jump.
        self._clock.set_time_of_day(time_of_day)
        for machine in self._machines.values():
            machine.run_loaded()

    def _on_lifecycle(
        self, _connection: libvirt.virConnect, domain: libvirt.virDomain, event: int, _detail: int, _opaque: object
    ) -> None:
        """Queue a stop or crash. This runs in libvirt's event thread, so it must not take locks or call libvirt."""
        stamp_ns = self._clock.now_ns()
        machine = self._by_uuid.get(domain.UUIDString())
        boot = machine.last_boot if machine else None
        if machine is None or boot is None:
            return
        if event == libvirt.VIR_DOMAIN_EVENT_STOPPED:
            boot.gone.set()
            self._stop_events.put((machine, boot, "crash", stamp_ns))
        elif event == libvirt.VIR_DOMAIN_EVENT_CRASHED:
            boot.panicked.set()
            self._stop_events.put((machine, boot, "panic", stamp_ns))

    def _on_reboot(self, _connection: libvirt.virConnect, domain: libvirt.virDomain, _opaque: object) -> None:
        """Handle a guest's own reset. The restart gets a new thread, so that other machines' events are not delayed."""
        machine = self._by_uuid.get(domain.UUIDString())
        if machine is not None and (boot := machine.last_boot) is not None:
            threading.Thread(
                target=machine.handle_reset, args=(boot,), name=f"reset-{machine.name}", daemon=True
            ).start()

    def _dispatch_stop_events(self) -> None:
        while (stop_event := self._stop_events.get()) is not None:
            machine, boot, why, stamp_ns = stop_event
            machine.handle_stop(boot, why, stamp_ns)

    def close(self) -> None:
        """Power off all machines and remove everything that the driver created. Idempotent."""
        with contextlib.ExitStack() as undo:  # runs every step in reverse order, even if one fails
            if self._daemon is not None:
                undo.callback(self._daemon.stop)
            undo.callback(self._disconnect)
            for machine in self._machines.values():
                undo.callback(machine.close)

    def _disconnect(self) -> None:
        if self._worker is not None:
            self._stop_events.put(None)
            self._worker.join(5)
            self._worker = None
        if self._connection is not None:
            with contextlib.suppress(libvirt.libvirtError):  # the daemon may have died
                while self._callbacks:
                    self._connection.domainEventDeregisterAny(self._callbacks.pop())
                self._connection.close()
            self._connection = None


def undefine_domain(uri: str, name: str, uuid: str) -> None:
    """Stop and remove the domain ``name`` at ``uri``, if it exists and has this ``uuid``.

    Raises:
        HostError: If libvirt cannot be reached or refuses.
    """
    connection = open_connection(uri)
    try:
        domain = connection.lookupByUUIDString(uuid)
        if domain.name() != name:
            raise HostError(f"refused: the domain {uuid} at {uri} is {domain.name()}, not {name}")
        is_persistent = domain.isPersistent()
        if domain.isActive():
            domain.destroy()
        if is_persistent:
            domain.undefine()
    except libvirt.libvirtError as error:
        if error.get_error_code() != libvirt.VIR_ERR_NO_DOMAIN:
            raise HostError(f"can't remove the domain {name} at {uri}: {error}") from error
    finally:
        connection.close()
