"""The topology settings of DRBD storage."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from fenceline.model.strict import Name, Strict
from fenceline.model.units import DecisecondSetting, Duration, Size

_DEFAULT_MIN_RATE = 250 * 1024  # bytes/s that a resync keeps under load by default (c-min-rate in drbd.conf(5))


class Drbd(Strict):
    """A DRBD 8.4 resource: one disk on each of two nodes, replicated over a network. See drbd.conf(5)."""

    name: Name
    size: Size = Field(64 * 2**20, description="size of the backing disk on each node, including DRBD's metadata")
    filesystem: Literal["ext3", "ext4", "gfs2", "ocfs2"] | None = Field(
        "ext4", description="created once, when the disks are new; gfs2 and ocfs2 need dual_primary"
    )
    network: Name | None = Field(None, description="the replication network; absent: the storage network")
    protocol: Literal["A", "B", "C"] = Field(
        "C",
        description="a write completes when it is: A on the local disk, B also in the peer's memory, C on both disks",
    )
    dual_primary: bool = Field(False, description="allow-two-primaries")
    shared_secret: bool = Field(True, description="the nodes authenticate each other: cram-hmac-alg sha1")
    fencing: Literal["dont-care", "resource-only", "resource-and-stonith"] = Field(
        "dont-care",
        description=(
            "what a primary does when it loses its peer; all but dont-care call the cluster (crm-fence-peer.sh), so "
            "that an outdated replica is not promoted; with resource-and-stonith, one of two primaries is fenced"
        ),
    )
    resync_rate: Size | None = Field(
        None,
        description=(
            "a fixed rate per second, for example 10M, regardless of other writes; absent: DRBD's dynamic controller"
        ),
    )
    after_sb_0pri: Literal[
        "disconnect",
        "discard-younger-primary",
        "discard-older-primary",
        "discard-zero-changes",
        "discard-least-changes",
        "discard-local",
        "discard-remote",
    ] = "disconnect"
    after_sb_1pri: Literal[
        "disconnect", "consensus", "violently-as0p", "discard-secondary", "call-pri-lost-after-sb"
    ] = "disconnect"
    after_sb_2pri: Literal["disconnect", "violently-as0p", "call-pri-lost-after-sb"] = "disconnect"
    timeout: DecisecondSetting = Field(
        6.0, ge=0.1, le=60, description="a peer that does not answer for this long is considered lost"
    )
    connect_int: Duration = Field(10.0, ge=1, le=120, description="time between two attempts to connect")
    ping_int: Duration = Field(10.0, ge=1, le=120, description="time between two keep-alive packets to an idle peer")
    monitor: Duration = Field(
        5.0, description="monitor interval of the unpromoted role; that of the promoted role is one second shorter"
    )

    minor: int | None = Field(
        None, ge=0, lt=2**20, exclude_if=lambda minor: minor is None, description="default: its position in the list"
    )
    port: int | None = Field(
        None, ge=1, le=65535, exclude_if=lambda port: port is None, description="default: 7788 plus its position"
    )

    @property
    def fences_a_primary(self) -> bool:
        """Whether one of two primaries is fenced when they lose each other."""
        return self.dual_primary and self.fencing == "resource-and-stonith"

    def max_resync_s(self, size: int) -> float:
        """Return the longest time that a resync of ``size`` bytes takes, in seconds."""
        return size / (self.resync_rate or _DEFAULT_MIN_RATE)
