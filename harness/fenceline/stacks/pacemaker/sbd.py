"""Configuration of SBD: poison pills on shared disks, and a watchdog. See sbd(8).

The watchdog resets a node that can neither read the disks nor see its cluster.
"""

from __future__ import annotations

from fenceline.guest.seed import SERVER_UPTIME_S, SeedDisk, await_uptime_command, link_command
from fenceline.model.storage import scsi_storage_kind
from fenceline.model.topology import Topology


def devices(topology: Topology) -> str:
    """Return the paths of the SBD disks on a member, separated by semicolons as sbd expects."""
    return ";".join(scsi_storage_kind().device(topology, lun) for lun in topology.fencing.required_sbd.luns)


# sbd gives up if it is not healthy within the watchdog timeout, which happens on an overloaded host. Try three times.
# POLLS is replaced with the number of polls, 0.1 s apart, for each try. Later boots get one try, as on a server.
_START_SCRIPT = """\
[ ! -e FIRST_BOOT ] || for try in 1 2 3; do systemctl restart corosync.service; for look in $(seq POLLS); do
case $(systemctl is-active sbd.service) in active) break 2;; failed) break;; esac; sleep 0.1; done; done"""
_NO_DELAY = "/run/fenceline-sbd-no-delay"
#: crmsh too forms a cluster without SBD_DELAY_START. Every later start has the delay, and fails if it is too long.
_SKIP_FIRST_DELAY = (
    f"[ ! -e FIRST_BOOT ] || {{ echo SBD_DELAY_START=no >{_NO_DELAY}; "
    "D=/run/systemd/system/sbd.service.d; mkdir -p $D; "
    f"printf '[Service]\\nEnvironmentFile=-{_NO_DELAY}\\nExecStartPost=/bin/rm -f {_NO_DELAY}\\n' >$D/first.conf; }}"
)


def seed_member(topology: Topology, node: str, seed: SeedDisk, first_boot_flag: str) -> None:
    """Add the SBD configuration to ``seed``. Corosync starts late, because sbd starts with it and needs its disks.

    The file ``first_boot_flag`` exists during the node's first boot.
    """
    sbd = topology.fencing.required_sbd
    delay = f"{sbd.delay_start:.0f}" if sbd.delay_start else "no"
    seed.add(
        "/etc/default/sbd",
        "\n".join(
            [
                *([f'SBD_DEVICE="{devices(topology)}"'] if sbd.luns else []),
                "SBD_PACEMAKER=yes",
                "SBD_STARTMODE=always",
                f"SBD_DELAY_START={delay}",
                f"SBD_WATCHDOG_DEV={'/dev/watchdog' if sbd.has_watchdog else '/dev/null'}",
                f"SBD_WATCHDOG_TIMEOUT={sbd.watchdog_timeout:.0f}",
                "SBD_TIMEOUT_ACTION=flush,reboot",
                "",
            ]
        ),
    )
    # Under User-Mode Linux the first watchdog is UML's own, which resets nothing. Use the last one, softdog.
    seed.setup.append("modprobe softdog; for w in /dev/watchdog[0-9]*; do ln -sfn $w /dev/watchdog; done")
    if topology.stack.runs_own_configuration and sbd.delay_start:
        seed.setup.append(_SKIP_FIRST_DELAY.replace("FIRST_BOOT", first_boot_flag))
    seed.first_boot += [
        link_command(f"/etc/systemd/system/{unit}.service.requires", "sbd") for unit in ("corosync", "pacemaker")
    ]
    for lun in sbd.luns:
        disk = scsi_storage_kind().device(topology, lun)
        # Allocating a slot takes two seconds, more than sbd can spare at its start.
        seed.late += [
            f"for try in $(seq 100); do sbd -d {disk} dump >/dev/null 2>&1 && break; sleep 0.1; done",
            f"sbd -d {disk} allocate {node}",
        ]
    if topology.stack.start == "boot":
        if sbd.luns:
            polls = str(round(10 * (30 + sbd.delay_start)))
            seed.late.append(_START_SCRIPT.replace("POLLS", polls).replace("FIRST_BOOT", first_boot_flag))
        elif topology.stack.runs_own_configuration:  # its dc-deadtime may be longer than the watchdog's timeout
            seed.late.append(await_uptime_command(SERVER_UPTIME_S))
        seed.late.append(seed.enable("corosync"))


def seed_storage(topology: Topology, seed: SeedDisk) -> None:
    """Add the commands that initialize the SBD disks, once, to the seed of the storage machine."""
    sbd = topology.fencing.required_sbd
    for lun in sbd.luns:
        disk = scsi_storage_kind().backing(topology, lun)
        seed.setup.append(
            # -1 is the watchdog timeout, and -4 the msgwait timeout.
            f"sbd -d {disk} dump >/dev/null 2>&1 || sbd -d {disk} -1 {sbd.watchdog_timeout:.0f} "
            f"-4 {sbd.message_wait:.0f} create"
        )
