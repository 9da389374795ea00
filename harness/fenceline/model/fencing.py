"""The ``fencing`` section of a topology: fence devices, fencing levels and delays."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import Field

from fenceline.model.declared_daemons import Options
from fenceline.model.strict import Name, NodeName, Strict
from fenceline.model.units import Duration

#: The built-in device names. Every other name is a PDU. SCSI means persistent reservations (fence_scsi), which only cut
#: a node off from its disks.
IPMI, SBD, SCSI, VIRSH = "ipmi", "sbd", "scsi", "virsh"
#: The resource that writes the poison pills in a generated cluster.
SBD_RESOURCE = "fence-sbd"
#: The user name of the virtual BMCs, and of the hypervisor's login.
BMC_USER = "fenceline"


class Sbd(Strict):
    """SBD: poison pills on shared disks, and a watchdog that resets a node which cannot read them."""

    luns: tuple[Name, ...] = Field(
        (),
        description=(
            "one or three LUNs of storage.iscsi, without a file system, for the poison pills; none: watchdog-only "
            "SBD, which needs real quorum and does not work with two_node"
        ),
    )
    watchdog_timeout: Duration = Field(
        5.0, ge=1, description="time after which the watchdog resets an unhealthy node; whole seconds"
    )
    has_watchdog: bool = Field(
        True, exclude_if=lambda is_used: is_used, description="false: SBD_WATCHDOG_DEV=/dev/null, which is unsafe"
    )
    msgwait: Duration | None = Field(
        None, description="time after which a poison pill counts as delivered; default: 2 x watchdog_timeout"
    )

    delay_start: Duration = Field(
        0.0,
        description=(
            "SBD_DELAY_START: time that a node waits at boot; a node that boots faster than msgwait needs it, or it "
            "learns of its own fencing and stops; whole seconds"
        ),
    )

    @property
    def message_wait(self) -> float:
        """``msgwait`` or its default, in seconds."""
        return 2 * self.watchdog_timeout if self.msgwait is None else self.msgwait


class Pdu(Strict):
    """A power distribution unit with switched outlets. It has its own address in the management network."""

    outlets: dict[Annotated[int, Field(ge=1, le=48)], NodeName] = Field(
        min_length=1,
        description=(
            "the node on each outlet; a node with two power supplies is listed twice, here or on another unit, and "
            "is off when all its outlets are"
        ),
    )


class Fencing(Strict):
    """How nodes are fenced."""

    method: Literal["ipmi", "sbd", "scsi", "virsh", "levels", "none"] = Field(
        "ipmi", description="virsh: through the hypervisor, with fence_virsh; not in virtual time"
    )
    levels: tuple[tuple[Name, ...], ...] = Field(
        (),
        description=(
            "for the method levels: the fencing levels, tried in order; all devices of a level must succeed. A "
            "device is ipmi, sbd, scsi, virsh, or a name from pdus"
        ),
    )
    pdus: dict[Name, Pdu] = Field(
        default_factory=dict, description="power distribution units, controlled with fence_apc_snmp"
    )
    bmc_supply: Literal["own", "node"] = Field("own", description="node: a BMC loses power together with its node")
    power_wait: Duration | None = Field(
        None,
        exclude_if=lambda seconds: seconds is None,
        description="how long a fence agent waits after each switching; absent: its own default, 2s for fence_ipmilan",
    )
    cut_time: Duration | None = Field(
        None,
        le=60,
        exclude_if=lambda seconds: seconds is None,
        description=(
            "time that a server keeps running after its BMC has acknowledged a power-off; default: that of hardware"
        ),
    )
    sbd: Sbd | None = Field(None, description="settings of the device sbd")
    action: Literal["reboot", "off"] = "reboot"
    delay: dict[NodeName, Duration] = Field(
        default_factory=dict,
        description=(
            "pcmk_delay_base per node: the delay before this node is fenced; in a two-node split, the node with the "
            "longer delay survives"
        ),
    )
    delay_max: Duration = Field(
        0.0, description="pcmk_delay_max: the upper limit of a random delay before each fencing; 0: no delay"
    )
    priority_delay: Duration = Field(
        0.0,
        description=(
            "priority-fencing-delay: the delay before the node with the higher resource priority is fenced; 0: no delay"
        ),
    )
    timeout: Duration = Field(60.0, description="Pacemaker's stonith-timeout")
    monitor_interval: Duration = Field(0.0, description="monitor interval of the fence devices; 0: no monitor")
    extra: dict[Name, Options] = Field(
        default_factory=dict,
        description="parameters of the fence agents by device (such as ipmi, or a PDU), passed through unchanged",
    )

    @property
    def effective_levels(self) -> tuple[tuple[str, ...], ...]:
        """The fencing levels in order. A plain method is one level with one device. Empty without fencing."""
        return self.levels if self.method == "levels" else () if self.method == "none" else ((self.method,),)

    @property
    def devices(self) -> frozenset[str]:
        """All devices in use: ipmi, sbd, scsi, virsh and names of PDUs."""
        return frozenset(device for level in self.effective_levels for device in level)

    @property
    def required_sbd(self) -> Sbd:
        """The settings of the device sbd. Validation ensures that they exist if ``devices`` has it."""
        assert self.sbd is not None, "fencing.sbd is not set"
        return self.sbd

    @property
    def needs_network(self) -> bool:
        """Whether every level needs the management network, so that a node without it cannot fence."""
        return bool(self.effective_levels) and all(set(level) - {SBD, SCSI} for level in self.effective_levels)

    def is_in_every_level(self, device: str) -> bool:
        """Return whether no node can be fenced without ``device``."""
        return bool(self.effective_levels) and all(device in level for level in self.effective_levels)

    def outlets_of(self, node: str) -> tuple[tuple[str, int], ...]:
        """Return (PDU, outlet) for each power supply of ``node``. Empty if no PDU feeds it."""
        return tuple(
            (name, outlet)
            for name, pdu in self.pdus.items()
            for outlet, plugged in pdu.outlets.items()
            if plugged == node
        )

    def levels_of(self, node: str) -> tuple[tuple[str, ...], ...]:
        """Return the fencing levels of ``node``, without the PDUs that do not feed it and without empty levels."""
        usable = {IPMI, SBD, SCSI, VIRSH, *(name for name, _ in self.outlets_of(node))}
        levels = (tuple(device for device in level if device in usable) for level in self.effective_levels)
        return tuple(level for level in levels if level)

    @property
    def max_delay_s(self) -> float:
        """The longest configured delay before a node is fenced, in seconds."""
        return max(self.delay.values(), default=0.0) + self.delay_max + self.priority_delay
