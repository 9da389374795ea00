"""The disks that the user's playbook or script has written, and the boot of the machines that have them."""

from __future__ import annotations

import contextlib
import os
import shlex
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path
from string import ascii_lowercase

from fenceline.core.errors import ClusterError, HostError
from fenceline.core.lock import mark_in_use
from fenceline.core.places import search_path
from fenceline.guest.cloud_init import uplink
from fenceline.guest.common_setup import add_usual_boot
from fenceline.guest.seed import SERVER_UPTIME_S, SeedDisk, await_uptime_command
from fenceline.machines.image.cloud_image import copy_as_raw
from fenceline.machines.image.guest_image import GuestImage
from fenceline.model.addressing import harness_address
from fenceline.model.installation.provision_cache import RESULT, ProvisionResult, read_result
from fenceline.model.storage import scsi_storage_kind, storage_kinds_in
from fenceline.model.topology import Topology

_COPY_TIMEOUT_S = 600
#: UML has no transparent huge pages. The playbooks of most databases switch them off, through these files.
_HUGE_PAGES_ARE_OFF = (
    "d=/sys/kernel/mm/transparent_hugepage; [ -d $d ] || "
    "{ mount -t tmpfs none ${d%/*} && mkdir $d && echo 'always madvise [never]' | tee $d/enabled >$d/defrag; }"
)
#: A server's reserve, which khugepaged sets: 44 MiB, or 5 % of the memory (Linux, mm/khugepaged.c). Without it, a
#: playbook that raises the reserve makes an allocation fail, and UML's network card then never works again.
_RESERVE_MEMORY = (
    "k=$(($(grep MemTotal /proc/meminfo | tr -dc 0-9) / 20)); "
    "echo $((k < 45056 ? k : 45056)) >/proc/sys/vm/min_free_kbytes"
)
#: The image lets the faults start and stop sbd by hand. A playbook that does so must fail, as it does on a server.
_REFUSE_MANUAL_SBD = (
    "D=/run/systemd/system/sbd.service.d; mkdir -p $D; "
    "printf '[Unit]\\nRefuseManualStart=yes\\nRefuseManualStop=yes\\n' >$D/stock.conf"
)
_STARTED_FLAG = "/var/lib/fenceline/units-started"


def root_disk(folder: Path, node: str) -> Path:
    """Return the root disk of ``node`` in the ``folder`` of a result."""
    return folder / f"{node}.root.raw"


def package_list(folder: Path, node: str) -> Path:
    """Return the file with "package=version" for all that is installed on ``root_disk``."""
    return folder / f"{node}.packages.txt"


def copy_disk(source: Path, target: Path) -> None:
    """Copy a disk image, and keep it sparse. Raise HostError if that fails."""
    _run(["cp", "--reflink=auto", "--sparse=always", "--no-preserve=mode", source, target], f"copy the disk {source}")


def make_root_disk(image: GuestImage, target: Path, size: int | None) -> None:
    """Write a raw copy of ``image`` to ``target``, and grow it to ``size`` bytes if that is given.

    Raises:
        HostError: If that fails, or the image is larger.
    """
    if image.boots_itself:
        copy_as_raw(image.rootfs, image.facts["format"], target)
    else:
        copy_disk(image.rootfs, target)
    if size is None or size == (least := target.stat().st_size):
        return
    if size < least:
        raise HostError(f"nodes.{target.name.partition('.')[0]}.disk: its image needs at least {least / 2**30:g}G")
    os.truncate(target, size)
    if not image.boots_itself:  # cloud-init grows the file system of a cloud image
        _run([shutil.which("resize2fs", path=search_path()) or "resize2fs", "-f", target], f"grow the disk {target}")


def free_zeros(disk: Path) -> None:
    """Give the blocks of zeros in ``disk``, such as a swap file, back to the host if its file system can."""
    with contextlib.suppress(HostError):
        _run(["fallocate", "--dig-holes", disk], "free its zeros")


def _run(command: list[str | Path], what: str) -> None:
    result = subprocess.run(command, capture_output=True, text=True, timeout=_COPY_TIMEOUT_S, check=False)
    if result.returncode:
        raise HostError(f"can't {what}: {result.stderr.strip()}")


def cached_result(topology: Topology) -> ProvisionResult | None:
    """Return what the ``provision`` of ``topology`` has built. None if it has none, or is in its blank form.

    Raises:
        ClusterError: If the result is no longer in the cache.
    """
    if topology.provision is None or topology.is_blank:
        return None
    if (result := read_result(topology.provision)) is None:
        raise not_provisioned(topology)
    return result


def not_provisioned(topology: Topology) -> ClusterError:
    """Return the error for a topology whose disks are not in the cache."""
    return ClusterError(f"the disks of {topology.name} are not in the cache: run `fenceline provision` with it")


def keep_in_cache(topology: Topology, undo: contextlib.ExitStack) -> None:
    """Protect the disks of ``topology`` from removal until ``undo`` ends, and mark them as recently used."""
    assert topology.provision is not None
    undo.callback(os.close, mark_in_use(topology.provision.folder))
    with contextlib.suppress(OSError):  # the cache may be read-only
        os.utime(topology.provision.folder / RESULT)


def provisioned_images(topology: Topology, blank_images: dict[str, GuestImage]) -> dict[str, GuestImage]:
    """Return the image of each node: its provisioned disk if it has one, otherwise that in ``blank_images``.

    Raises:
        ClusterError: If the disks are not in the cache, or were made from other images.
    """
    result, images = cached_result(topology), dict(blank_images)
    if result:
        for node, key in result.images.items():
            assert result is not None and topology.provision is not None
            blank, folder = images[node], topology.provision.folder
            if blank.key != key:
                raise ClusterError(
                    f"{node} was provisioned from another guest image: use guest.debs instead of --deb, or run "
                    "`fenceline provision --force`"
                )
            images[node] = replace(
                blank,
                key=f"{key}+{result.build}",
                rootfs=root_disk(folder, node),
                packages=package_list(folder, node),
                base_folder=blank.folder,
            )
    return images


def provided_devices(topology: Topology) -> dict[str, str]:
    """Return, by name, the path at which a playbook finds each disk of the topology's storage."""
    kinds = storage_kinds_in(topology)
    return {disk.name: kind.provided_device(topology, disk.name) for kind in kinds for disk in kind.disks(topology)}


def _is_own_name_of_lun(topology: Topology, path: str, disk: str) -> bool:
    """Return whether the kernel gives the name ``path`` to ``disk``. A link there would hide the device.

    Raises:
        ClusterError: If it gives that name to another LUN.
    """
    kind = scsi_storage_kind()
    names = {f"/dev/sd{letter}": lun.name for letter, lun in zip(ascii_lowercase, kind.disks(topology), strict=False)}
    if names.get(path, disk) != disk:
        raise ClusterError(
            f"provision.devices: {path} is the kernel's name of {names[path]}, and cannot stand for {disk}: the "
            f"entries of {kind.disks_path} are /dev/sda, /dev/sdb and so on, so change their order"
        )
    return path in names


def seed_stock_boot(topology: Topology, node: str, seed: SeedDisk, result: ProvisionResult | None) -> None:
    """Make ``node`` boot like a stock host, with its enabled units. Call it when the storage is in ``seed``."""
    assert topology.provision is not None
    units = result.started_units.get(node, ()) if result else ()
    if topology.has_cloud_image(node):
        seed.late.append("until systemctl -q is-active multi-user.target; do sleep 1; done")
    else:
        # Debian's kernel for servers has IPv6 built in. The gateway forwards nothing.
        seed.setup += ["modprobe ipv6", f"ip route add default via {harness_address(topology, uplink(topology, node))}"]
        # A server has a watchdog. On UML the first one is UML's own, which resets nothing, and the last is softdog.
        seed.setup.append("modprobe softdog; for w in /dev/watchdog[0-9]*; do ln -sfn $w /dev/watchdog; done")
        seed.setup += [_HUGE_PAGES_ARE_OFF, _RESERVE_MEMORY]
        seed.late.append(await_uptime_command(SERVER_UPTIME_S))
        add_usual_boot(seed)
        if result is None:
            seed.setup.append(_REFUSE_MANUAL_SBD)
    if units:  # only once: a unit that is not enabled stays down after a reboot, as it would on a server
        start = shlex.join(["systemctl", "start", "--no-block", *units])
        seed.late.append(f"[ -e {_STARTED_FLAG} ] || {{ : >{_STARTED_FLAG}; sync; {start}; }}")
    if node in topology.cluster_nodes:
        for path, disk in topology.provision.devices.items():
            if _is_own_name_of_lun(topology, path, disk):
                continue
            seed.setup.append(f"mkdir -p {Path(path).parent}; ln -sfn {provided_devices(topology)[disk]} {path}")
    seed.keeps_existing_files = result is not None
    if result is None:  # nothing is observed yet
        seed.units.remove("fenceline-agent.service")
