"""Keeps a frozen or cut-off node away from its disks once the others may have taken its resources over.

Such a node stays isolated, and the run stops. Its agent resets it only after the scenario's event log is closed, so
the judge cannot mistake that for fencing. ``programs/recorder.py`` decides without the controller.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping

from fenceline.attach.agent import Takeover
from fenceline.attach.machine import AttachedMachine
from fenceline.attach.stop import StopSwitch
from fenceline.cluster.cluster import Cluster
from fenceline.core.clock import SECOND
from fenceline.core.errors import ClusterError, FencelineError, MachineError


class TakeoverGuard:
    """Decides whether the isolated ones among ``nodes`` may return to ``cluster``."""

    def __init__(self, cluster: Cluster, nodes: Mapping[str, AttachedMachine], switch: StopSwitch) -> None:
        self._cluster, self._nodes, self._switch = cluster, nodes, switch

    def require_no_takeover(self, name: str) -> None:
        """Return if the node ``name`` may be thawed or reconnected. Wait for the result of a fencing in progress.

        Raises:
            RunStopped, MachineError: If it may not. The run is stopped, and its verdict cannot be PASS.
        """
        cluster, node = self._cluster, self._nodes[name]
        takeover: Takeover = "unknown"

        def is_decided() -> bool:
            nonlocal takeover
            takeover = self.assess(name)
            return takeover != "unknown" or self._switch.reason is not None

        with contextlib.suppress(ClusterError):
            cluster.poll(is_decided, cluster.topology.fencing.timeout, f"the fencing of {name} to finish")
        if takeover == "no" or (takeover == "unknown" and self._switch.reason is None):
            return  # the cluster takes nothing over while its fencing keeps failing
        cluster.log.complete_events()  # shows whether it was fenced after all
        if node.agent.isolated_since_ns is not None:
            if self._switch.reason is None:
                node.watch.give_up("it was not let back, because the cluster takes it for fenced although it runs")
            self._switch.interrupt()
            raise MachineError(f"{name} stays isolated, because its resources may have been taken over")

    def assess(self, name: str) -> Takeover:
        """Return whether the others may have taken over from the node ``name`` while a fault has isolated it."""
        cluster, node = self._cluster, self._nodes[name]
        since_ns = node.agent.isolated_since_ns
        if since_ns is None or cluster.topology.fencing.method == "none":
            return "no"
        peers = [peer for peer in self._nodes if peer != name and self._nodes[peer].watch.is_up]
        if node.watch.claimed_ns > since_ns or any(self._share_a_filesystem(name, peer) for peer in peers):
            return "yes"
        is_brief = cluster.clock.now_ns() - since_ns < cluster.topology.stack.detection_s * SECOND
        # A frozen node may be about to mount, so its holdings prove nothing.
        if is_brief or not (node.is_paused or cluster.agents.holdings_of(name)):
            return "no"
        views = {self._view_of(peer, name) for peer in peers if cluster.is_running(peer)}
        return "yes" if "yes" in views else "unknown" if "unknown" in views else "no"

    def _share_a_filesystem(self, one: str, other: str) -> bool:
        """Return whether both nodes have a file system that only one may have: by its mount point, or by its UUID."""
        topology = self._cluster.topology
        services = (service for service in topology.services.values() if service.active != "all")
        paths = {filesystem.mountpoint for service in services for filesystem in service.filesystems}
        paths -= topology.cluster_mountpoints
        ours, theirs = self._mounts(one), self._mounts(other)
        exclusive = {identity for identity, path in ours | theirs if path in paths}
        return bool(exclusive.intersection(dict(ours), dict(theirs)))

    def _mounts(self, name: str) -> set[tuple[str, str]]:
        """Return (its UUID or else its path, its path) for each mount on ``name``. A path may be ""."""
        reports = list(self._cluster.agents.observer(name).current.values())
        return {
            (report.get("filesystem", report["mountpoint"]), report["mountpoint"])
            for report in reports
            if report.get("mounted") or ("filesystem" in report and report["present"])
        }

    def _view_of(self, peer: str, name: str) -> Takeover:
        try:
            state = self._cluster.stack.state(peer)
        except FencelineError:
            return "unknown" if (self._cluster.agents.quorum_of(peer) or {}).get("quorate") else "no"
        if any((each["target"], each["status"]) == (name, "pending") for each in state.fencing):
            return "unknown"
        is_down = any(each.name == name and not (each.online or each.unclean or each.pending) for each in state.members)
        return "yes" if is_down and state.quorate and peer in state.online() else "no"
