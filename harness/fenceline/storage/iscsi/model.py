"""The topology settings of iSCSI storage."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from fenceline.model.strict import Name, NodeName, RelativeGuestPath, Strict
from fenceline.model.units import Duration, Size


class Lun(Strict):
    """A disk that the target exports."""

    name: Name
    size: Size = 64 * 2**20
    filesystem: Literal["ext3", "ext4", "gfs2", "ocfs2"] | None = Field(
        "ext4", description="created once, when the disk is new; gfs2 and ocfs2 can be mounted by all nodes at once"
    )
    files: dict[RelativeGuestPath, str] = Field(
        default_factory=dict, description="text files that the new file system contains; only for ext3 and ext4"
    )
    clustered_lvm: bool = Field(
        False, description="put the cluster file system on a logical volume in a shared volume group (lvmlockd)"
    )
    journals: int | None = Field(
        None,
        ge=1,
        le=32,
        description=(
            "journals of gfs2 or node slots of ocfs2, which limit how many nodes can mount it; absent: one for each "
            "cluster node"
        ),
    )


class Multipath(Strict):
    """Settings of multipathd, which joins a node's paths to a LUN. See multipath.conf(5)."""

    no_path_retry: Literal["fail", "queue"] = Field(
        "fail", description="what I/O does without any path; queue is the feature queue_if_no_path, and waits for ever"
    )
    polling_interval: Duration = Field(5.0, ge=1, description="time between two checks of a path")


class Iscsi(Strict):
    """An LIO target on a storage machine; every cluster node logs in at boot. The defaults are iscsid.conf's."""

    target: NodeName
    luns: tuple[Lun, ...] = Field(min_length=1)
    replacement_timeout: Duration = Field(120.0, description="how long I/O waits for a lost path before it fails")
    noop_interval: Duration = Field(5.0, description="iSCSI ping interval")
    noop_timeout: Duration = Field(5.0, description="iSCSI ping timeout")
    login_timeout: Duration = Field(15.0, ge=1, description="how long one attempt to log in may take")
    login_retries: int = Field(8, ge=0, description="initial_login_retry_max: a boot gives up after so many attempts")
    multipath: Multipath | None = Field(
        None, description="the nodes log in through every network with the role storage, and multipathd joins the paths"
    )
