"""SCSI-3 persistent reservations of a LUN: creating one, and losing it as in a failover of the array's controller."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import OnCluster, fault
from fenceline.faults.claims import Claim
from fenceline.faults.parameters import Lun
from fenceline.faults.step_text import StepText
from fenceline.faults.storage.disk import lun_number
from fenceline.model.impact import Impact
from fenceline.storage.iscsi.target import disk_path

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Storage, reservations", "inside the guests, with sg_persist", "the reservation is restored or cleared")

_KEY_LINE = re.compile(r"^\s+0x([0-9a-f]+)\s*$", re.MULTILINE)
_HOLDER_LINE = re.compile(r"^\s+Key=0x([0-9a-f]+)", re.MULTILINE)
_UNIT_ATTENTION_TRIES = 4
_NOT_READY = "Device not ready"
_RESERVATION_TYPE = 5  # write exclusive, registrants only (SPC-4, 5.13)


def parse_keys(text: str) -> frozenset[int]:
    """Return the registered keys in the output of ``sg_persist --in --read-keys``.

    Raises:
        ValueError: If the output is not recognised.
    """
    if "NO registered reservation keys" in text:
        return frozenset()
    if "registered reservation key" not in text:
        raise ValueError(f"not an answer of sg_persist: {text[-200:]!r}")
    return frozenset(int(key, 16) for key in _KEY_LINE.findall(text))


def parse_holder(text: str) -> int | None:
    """Return the key of the holder in the output of ``sg_persist --in --read-reservation``, or None if there is none.

    Raises:
        ValueError: If the output is not recognised.
    """
    if "NO reservation held" in text:
        return None
    match = _HOLDER_LINE.search(text)
    if match is None:
        raise ValueError(f"not an answer of sg_persist: {text[-200:]!r}")
    return int(match[1], 16)


@dataclass(frozen=True)
class _ReservationFault(OnCluster):
    """Base class of faults that change the reservation of ``lun``."""

    lun: Lun

    def impact(self, topology: Topology) -> Impact:
        # Members can write either way. The reservation only keeps other initiators out.
        return Impact()

    def _member_keys(self, cluster: ClusterHandle) -> dict[str, int]:
        """Return the reservation key of each running member."""
        lun_number(cluster, self.lun)  # raises for an unknown LUN
        keys = {
            node: number for number, node in enumerate(cluster.topology.cluster_nodes, 1) if cluster.is_running(node)
        }
        if not keys:
            raise FaultError("no member is running that could send commands to the target")
        return keys

    def _sg_persist(self, cluster: ClusterHandle, node: str, arguments: str) -> str:
        """Run sg_persist on a node, and return its output.

        After a change by another node, the target first answers "Unit attention", so the command is retried. If LIO
        cannot save a key in /var/target/pr, it answers "Device not ready" although it has registered the key. That
        error is ignored, and callers read the result back.
        """
        session = cluster.session(node)
        session.wait(cluster.boot_deadline)
        for _ in range(_UNIT_ATTENTION_TRIES):
            result = session.run(f"sg_persist {arguments} {disk_path(self.lun)}", within=20, check=False)
            if result.ok or "Unit attention" not in result.out + result.err:
                break
        if not result.ok and _NOT_READY not in result.out + result.err:
            raise FaultError(f"{node}: sg_persist {arguments}: {(result.err or result.out).strip()[-200:]}")
        return result.out

    def _read_reservation(self, cluster: ClusterHandle, node: str) -> tuple[frozenset[int], int | None]:
        """Return the registered keys and the holder's key, as seen from a node."""
        try:
            return (
                parse_keys(self._sg_persist(cluster, node, "--in --read-keys")),
                parse_holder(self._sg_persist(cluster, node, "--in --read-reservation")),
            )
        except ValueError as error:
            raise FaultError(f"{node}: {error}") from error

    def _reserve(self, cluster: ClusterHandle) -> None:
        members = self._member_keys(cluster)
        for node, key in members.items():
            self._sg_persist(cluster, node, f"--out --register-ignore --param-sark={key:#x}")
        holder, key = next(iter(members.items()))
        self._sg_persist(cluster, holder, f"--out --reserve --param-rk={key:#x} --prout-type={_RESERVATION_TYPE}")

    def _clear(self, cluster: ClusterHandle) -> bool:
        """Clear the reservation and all keys, and return whether any member was registered."""
        for node, key in self._member_keys(cluster).items():
            if key in self._read_reservation(cluster, node)[0]:
                self._sg_persist(cluster, node, f"--out --clear --param-rk={key:#x}")
                return True
        return False

    def _confirm_reserved(self, cluster: ClusterHandle) -> dict[str, Any]:
        members = self._member_keys(cluster)
        # if possible, ask a node other than the one that reserved it
        keys, holder = self._read_reservation(cluster, list(members)[-1])
        if not set(members.values()) <= keys or holder not in members.values():
            raise FaultError(f"{self.lun} is not reserved for all members: registered {sorted(keys)}, held by {holder}")
        return {"registered": sorted(keys), "holder": holder}

    def _confirm_not_reserved(self, cluster: ClusterHandle) -> dict[str, Any]:
        keys, holder = self._read_reservation(cluster, list(self._member_keys(cluster))[-1])
        if keys or holder is not None:
            raise FaultError(f"{self.lun} is still reserved: registered {sorted(keys)}, held by {holder}")
        return {"registered": [], "holder": None}


@fault
@dataclass(frozen=True)
class LunReserved(_ReservationFault):
    """Reserves ``lun`` for the cluster nodes (write exclusive, registrants only). This is not a failure, but the
    precondition for ``reservation-lost``.
    """

    name: ClassVar[str] = "lun-reserved"
    not_in_chaos: ClassVar[str] = "it is only the precondition for losing a reservation"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText(given="the LUN <lun> is reserved for the cluster nodes"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the reservation of {self.lun}")})

    def inject(self, cluster: ClusterHandle) -> None:
        self._reserve(cluster)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return self._confirm_reserved(cluster)

    def heal(self, cluster: ClusterHandle) -> None:
        self._clear(cluster)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return self._confirm_not_reserved(cluster)


@fault
@dataclass(frozen=True)
class ReservationLost(_ReservationFault):
    """Makes the target forget the reservation of ``lun`` and all registered keys, so that any initiator can write to
    it.
    """

    name: ClassVar[str] = "reservation-lost"
    not_in_chaos: ClassVar[str] = "if only the reservation keeps other nodes out, the cluster has no substitute for it"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the target loses the reservation of the LUN <lun>"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the LUN <lun> is reserved again"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the loss of the reservation of {self.lun}")})

    def inject(self, cluster: ClusterHandle) -> None:
        if not self._clear(cluster):
            raise FaultError(f"{self.lun} is not reserved, so there is no reservation to lose")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return self._confirm_not_reserved(cluster)

    def _was_reserved(self, cluster: ClusterHandle) -> bool:
        return any(active.fault == LunReserved(self.lun) for active in cluster.faults.active_by_name(LunReserved.name))

    def heal(self, cluster: ClusterHandle) -> None:
        if self._was_reserved(cluster):
            self._reserve(cluster)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return self._confirm_reserved(cluster) if self._was_reserved(cluster) else self._confirm_not_reserved(cluster)
