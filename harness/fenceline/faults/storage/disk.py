"""Faults of the disk behind an iSCSI LUN.

They are injected on the storage host, below the target, so an initiator cannot distinguish them from faults of a real
array.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import OnCluster, fault
from fenceline.faults.claims import Claim
from fenceline.faults.parameters import Choice, Count, Lun, Seconds
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.model.impact import Impact
from fenceline.storage.device_mapper import DMSETUP, device, find_disk, mapping, swap_table_command

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.guest.ssh import Result
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Storage, the disk behind a LUN",
    "on the storage host, below the iSCSI target",
    "the disk is restored, and cached writes are written back",
)

_WRITE_TIMEOUT_S = 30.0  # time within which a LUN that is in use must receive a write
#: The end of a dm-flakey table for each kind of failing I/O: the number of features, and the feature.
_FLAKEY_FEATURES = {"all": "", "reads": " 1 error_reads", "writes": " 1 error_writes"}


def lun_number(cluster: ClusterHandle, lun: str) -> int:
    """Return the index of a LUN in ``storage.iscsi``.

    Raises:
        FaultError: If there is no such LUN.
    """
    iscsi = cluster.topology.storage.iscsi
    names = [settings.name for settings in iscsi.luns] if iscsi else []
    if lun not in names:
        raise FaultError(f"no LUN {lun!r} in {cluster.topology.name}; there are {', '.join(names) or 'none'}")
    return names.index(lun)


@dataclass(frozen=True)
class _DiskFault(OnCluster):
    """Base class of faults that replace the device-mapper table of an exported LUN.

    The default impact is the loss of the disk.
    """

    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the disk behind the LUN <lun> works again"),)

    lun: Lun

    def impact(self, topology: Topology) -> Impact:
        services = common_impacts.services_on(topology, self.lun)
        return common_impacts.storage_lost(topology, services) | common_impacts.sbd_disks_lost(topology, [self.lun])

    def claims(self, topology: Topology) -> frozenset[Claim]:
        # A restart of the storage host restores the disk.
        iscsi = topology.storage.iscsi
        return frozenset({Claim(f"the disk behind {self.lun}", iscsi.target if iscsi else None)})

    def _run(self, cluster: ClusterHandle, script: str, check: bool = True) -> Result:
        """Run a shell script on the storage host, with $D the disk, $M the mapped device and $N its size in sectors."""
        number = lun_number(cluster, self.lun)
        return cluster.session(cluster.topology.storage.iscsi.target).run(
            f"{find_disk(number)}; M={device(self.lun)}; N=$(blockdev --getsz $D)\n{script}", within=60, check=check
        )

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.session(cluster.topology.storage.iscsi.target).wait(cluster.boot_deadline)
        self._run(cluster, self._undo_command())

    def _undo_command(self) -> str:
        return swap_table_command(self.lun, "0 $N linear $D 0")

    def _try_read(self, cluster: ClusterHandle) -> tuple[bool, float]:
        """Read one block with direct I/O, and return whether that succeeded and the seconds taken."""
        result = self._run(
            cluster,
            "B=$(date +%s%N); dd if=$M of=/dev/null bs=4096 count=1 iflag=direct status=none "
            "2>/dev/null; echo $? $(($(date +%s%N) - B))",
        )
        status, elapsed_ns = result.out.split()
        return status == "0", int(elapsed_ns) / 1e9

    def _try_write(self, cluster: ClusterHandle) -> bool:
        """Rewrite the first sector (unused by ext4 and GFS2) with its own content. Return whether that succeeded."""
        result = self._run(
            cluster,
            "dd if=$D bs=512 count=1 iflag=direct status=none | "
            "dd of=$M bs=512 count=1 oflag=direct conv=notrunc iflag=fullblock status=none 2>/dev/null; "
            "echo $?",
        )
        return result.out.strip() == "0"

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        cluster.session(cluster.topology.storage.iscsi.target).wait(cluster.boot_deadline)
        readable, read_s = self._try_read(cluster)
        writable = self._try_write(cluster)
        if not readable or not writable:
            raise FaultError(f"the disk behind {self.lun} still can't be {'written' if readable else 'read'}")
        if read_s > 1.0:
            raise FaultError(f"the disk behind {self.lun} still takes {read_s:.2f} s to read a block")
        return {"read": "ok", "write": "ok", "read_s": round(read_s, 4)}


@fault
@dataclass(frozen=True)
class DiskErrors(_DiskFault):
    """Makes all reads, all writes, or both fail with an I/O error on the disk behind ``lun``."""

    what: Annotated[str, Choice(tuple(_FLAKEY_FEATURES)), "the operations that fail"] = "all"
    name: ClassVar[str] = "disk-errors"
    samples: ClassVar[tuple[str, ...]] = ("lun={lun}", "lun={sbd-disk}")
    needs: ClassVar[tuple[str, ...]] = ("guest module dm-flakey",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the disk behind the LUN <lun> fails"),
        StepText("all <what:reads|writes> of the disk behind the LUN <lun> fail"),
    )

    def inject(self, cluster: ClusterHandle) -> None:
        # dm-flakey is up for 0 s and down for 1 s in turn. Without a feature flag, all I/O fails while it is down.
        table = f"0 $N flakey $D 0 0 1{_FLAKEY_FEATURES[self.what]}"
        self._run(cluster, f"modprobe dm-flakey && {swap_table_command(self.lun, table)}")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        observed = {"reads": self._try_read(cluster)[0], "writes": self._try_write(cluster)}
        expected = {"reads": self.what == "writes", "writes": self.what == "reads"}
        if observed != expected:
            raise FaultError(
                f"not confirmed: on the disk behind {self.lun}, "
                + ", ".join(f"{operation} {'pass' if passes else 'fail'}" for operation, passes in observed.items())
            )
        return {operation: "pass" if passes else "I/O error" for operation, passes in observed.items()}


@fault
@dataclass(frozen=True)
class BadSectors(_DiskFault):
    """Makes ``count`` sectors (of 512 bytes) unreadable and unwritable on the disk behind ``lun``, starting at sector
    ``first``.
    """

    first: Annotated[int, Count(1), "the first bad sector"] = 2048
    count: Annotated[int, Count(1), "the number of bad sectors"] = 8
    name: ClassVar[str] = "bad-sectors"
    needs: ClassVar[tuple[str, ...]] = ("virtual time",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<count:count> sectors of the disk behind the LUN <lun> are bad, from sector <first:count> on"),
    )

    def _set_bad_sectors(self, cluster: ClusterHandle, sectors: range) -> None:
        cluster.hardware(cluster.topology.storage.iscsi.target).fail_sectors(lun_number(cluster, self.lun), sectors)

    def inject(self, cluster: ClusterHandle) -> None:
        self._set_bad_sectors(cluster, range(self.first, self.first + self.count))

    def _is_readable(self, cluster: ClusterHandle, sector: int) -> bool:
        return self._run(
            cluster, f"dd if=$D of=/dev/null bs=512 count=1 skip={sector} iflag=direct status=none", check=False
        ).ok

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        readable_by_sector = {
            sector: self._is_readable(cluster, sector)
            for sector in (self.first - 1, self.first, self.first + self.count - 1)
        }
        if list(readable_by_sector.values()) != [True, False, False]:
            raise FaultError(
                f"not confirmed: on the disk behind {self.lun}, "
                + ", ".join(
                    f"sector {sector} can {'' if is_readable else 'not '}be read"
                    for sector, is_readable in readable_by_sector.items()
                )
            )
        return {"sectors": f"{self.first} to {self.first + self.count - 1}: I/O error"}

    def heal(self, cluster: ClusterHandle) -> None:
        self._set_bad_sectors(cluster, range(0))

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if not self._is_readable(cluster, self.first):
            raise FaultError(f"sector {self.first} of the disk behind {self.lun} still can't be read")
        return super().confirm_healed(cluster)


@fault
@dataclass(frozen=True)
class DiskDelay(_DiskFault):
    """Delays every read and write of the disk behind ``lun`` by ``delay``."""

    delay: Annotated[float, Seconds(0.01, 30)] = 0.2
    name: ClassVar[str] = "disk-delay"
    samples: ClassVar[tuple[str, ...]] = ("lun={lun} delay=50ms", "lun={lun} delay=2s")
    needs: ClassVar[tuple[str, ...]] = ("guest module dm-delay",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the disk behind the LUN <lun> is <delay:ms> late"),)

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.disk_delayed(topology, common_impacts.services_on(topology, self.lun), self.delay)

    def inject(self, cluster: ClusterHandle) -> None:
        self._run(
            cluster, "modprobe dm-delay && " + swap_table_command(self.lun, f"0 $N delay $D 0 {self.delay * 1000:.0f}")
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        readable, read_s = self._try_read(cluster)
        if not readable or read_s < self.delay:
            raise FaultError(
                f"not confirmed: a block of the disk behind {self.lun} was read in {read_s:.3f} s"
                + ("" if readable else ", with an error")
            )
        return {"read_s": round(read_s, 3)}


@fault
@dataclass(frozen=True)
class WriteCacheLies(_DiskFault):
    """Makes the disk behind ``lun`` acknowledge writes and flushes from a volatile cache. If the storage host then
    loses power, all writes since the injection are lost, even those that were synced.

    A device-mapper snapshot in the storage host's memory receives the writes, and the disk keeps its old content.
    Healing writes the snapshot back.
    """

    name: ClassVar[str] = "write-cache-lies"
    not_in_chaos: ClassVar[str] = (
        "no cluster can prevent the loss of acknowledged writes when the storage host loses power"
    )
    needs: ClassVar[tuple[str, ...]] = ("guest module dm-snapshot", "guest module brd")
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the disk behind the LUN <lun> begins to answer from a write cache that lies",
            given="the disk behind the LUN <lun> has a write cache that lies",
        ),
    )

    @property
    def _cache(self) -> str:
        return f"{mapping(self.lun)}-cache"

    def impact(self, topology: Topology) -> Impact:
        # The fault has no effect until the storage host loses power.
        return Impact()

    def claims(self, topology: Topology) -> frozenset[Claim]:
        # One kernel module provides the RAM disks of all caches, and healing unloads it.
        iscsi = topology.storage.iscsi
        claims = super().claims(topology) | {Claim("the memory disks of the target", iscsi.target if iscsi else None)}
        return frozenset(replace(claim, ends_with_power=True) for claim in claims)

    def inject(self, cluster: ClusterHandle) -> None:
        number = lun_number(cluster, self.lun)
        largest_lun_kib = max(lun.size for lun in cluster.topology.storage.iscsi.luns) // 1024
        # Add room for the snapshot's metadata. Memory is only allocated when it is written.
        cache_kib = largest_lun_kib + largest_lun_kib // 32 + 1024
        free_kib = int(self._run(cluster, "sed -n 's/^MemAvailable: *\\([0-9]*\\) kB/\\1/p' /proc/meminfo").out)
        if cache_kib > free_kib * 0.8:
            raise FaultError(
                f"{cluster.topology.storage.iscsi.target} has {free_kib // 1024} MiB of memory left, and the cache "
                f"needs {cache_kib // 1024}: give it more memory, or make the LUN smaller"
            )
        # Clear the header: a RAM disk that is built into the kernel may still hold an earlier snapshot.
        self._run(
            cluster,
            f"modprobe -a dm-snapshot && modprobe brd rd_size={cache_kib} && "
            f"dd if=/dev/zero of=/dev/ram{number} bs=4096 count=1 oflag=direct status=none && "
            f'{DMSETUP} create {self._cache} --table "0 $N snapshot $D /dev/ram{number} P 8" && '
            + swap_table_command(self.lun, f"0 $N linear /dev/mapper/{self._cache} 0"),
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        before = self._write_counts(cluster)
        latest = dict(before)

        def has_received_writes() -> bool:
            latest.update(self._write_counts(cluster))
            return latest["device"] > before["device"]

        cluster.poll(has_received_writes, _WRITE_TIMEOUT_S, f"something to be written to {self.lun}", FaultError)
        if latest["disk"] != before["disk"]:
            raise FaultError(
                f"not confirmed: {latest['disk'] - before['disk']} writes reached the disk behind {self.lun}"
            )
        return {"writes_taken": latest["device"] - before["device"], "writes_on_disk": 0}

    def _write_counts(self, cluster: ClusterHandle) -> dict[str, int]:
        """Return the number of completed writes of the mapped device and of the disk below it."""
        # The fifth field of a block device's stat file counts its completed writes.
        counters = (
            "for d in $M $D; do awk '{print $5}' "
            "/sys/dev/block/$(printf %d:%d 0x$(stat -c %t $d) 0x$(stat -c %T $d))/stat; done"
        )
        device_count, disk_count = (int(count) for count in self._run(cluster, counters).out.split())
        return {"device": device_count, "disk": disk_count}

    def _undo_command(self) -> str:
        # Suspending the device blocks writes during the copy. After a reboot of the storage host there is no cache to
        # write back, which is the purpose of the fault.
        return (
            f"[ -e /dev/mapper/{self._cache} ] || exit 0; {DMSETUP} suspend {mapping(self.lun)} && "
            f"dd if=/dev/mapper/{self._cache} of=$D bs=1M iflag=direct oflag=direct conv=notrunc status=none && "
            f'{DMSETUP} load {mapping(self.lun)} --table "0 $N linear $D 0"; S=$?; '
            f"{DMSETUP} resume {mapping(self.lun)}; [ $S = 0 ] && "
            f"{DMSETUP} remove {self._cache} && modprobe -r brd"
        )

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        evidence = super().confirm_healed(cluster)
        before = self._write_counts(cluster)["disk"]
        if not self._try_write(cluster) or self._write_counts(cluster)["disk"] <= before:
            raise FaultError(f"writes to {self.lun} still do not reach the disk behind it")
        return {**evidence, "writes": "reach the disk"}
