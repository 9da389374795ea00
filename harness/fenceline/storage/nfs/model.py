"""The topology settings of NFS storage."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from fenceline.model.strict import Name, NodeName, Strict
from fenceline.model.units import DecisecondSetting, Duration, Size


class Export(Strict):
    """A directory that the server exports, on a disk of its own."""

    name: Name
    size: Size = 64 * 2**20
    sync: bool = Field(True, description="the server answers a write only when it is on its disk")


class Nfs(Strict):
    """The kernel's NFS server on a storage machine. The cluster mounts an export on the node that runs its service."""

    server: NodeName
    exports: tuple[Export, ...] = Field(min_length=1)
    version: Literal["3", "4.1", "4.2"] = "4.2"
    hard: bool = Field(True, description="I/O waits while the server is down; otherwise it fails after timeo x retrans")
    timeo: DecisecondSetting = Field(60.0, ge=0.1, description="time until a request is repeated")
    retrans: int = Field(2, ge=0)
    grace: Duration = Field(
        90.0,
        ge=10,
        description="how long a restarted server accepts only clients that reclaim their state; also the lease time",
    )
