"""Makes an upgrade on one member after the other, as an administrator would, and proves that it has had an effect."""

from __future__ import annotations

import base64
import shlex

from fenceline.bring_up.cached_disks import cached_result
from fenceline.bring_up.member_changes import MemberChanges, overwrite_command
from fenceline.bring_up.upgrade_plan import UpgradePlan
from fenceline.cluster.cluster import Cluster
from fenceline.core.errors import FaultError
from fenceline.faults.manual_actions import manual_action
from fenceline.model.saved_secrets import masked_command

_FOLDER = "/var/lib/fenceline/upgrade"
_CHUNK_BYTES = 2**18
_COPY_TIMEOUT_S, _INSTALL_TIMEOUT_S = 120.0, 600.0
#: A package that was built again may have the old version, and other files.
_PRINT_PACKAGES = "{ dpkg-query -W; cat /var/lib/dpkg/info/*.md5sums; } | sha256sum"
_INSTALL = f"DEBIAN_FRONTEND=noninteractive dpkg -i --force-confold {_FOLDER}/*.deb"


class Rollout:
    """Carries out ``plan`` in ``cluster``. It adds each node that it changes to ``upgraded``.

    For a node, call ``install``, reboot it if it ``needs_reboot``, call ``start_units``, and ``finish`` once it has
    joined. They raise FaultError if their part fails or has no effect.
    """

    def __init__(self, cluster: Cluster, plan: UpgradePlan, upgraded: set[str]) -> None:
        self._cluster, self._topology, self._plan, self._upgraded = cluster, cluster.topology, plan, upgraded
        self._members = MemberChanges(cluster)
        self._is_complete = False

    def needs_reboot(self, node: str) -> bool:
        """Return whether ``node`` gets files or packages."""
        return bool(self._plan.debs or self._plan.files.get(node))

    def install(self, node: str) -> None:
        """Put the packages and the files of ``node`` onto its disk."""
        if problem := self._refusal(node):
            raise FaultError(problem)
        self._upgraded.add(node)
        if not self.needs_reboot(node):
            return
        self._cluster.session(node).run(f"install -dm 700 {_FOLDER}")
        has_new_packages = bool(self._plan.debs) and self._install_packages(node)
        files = self._plan.files[node]
        for number, text in enumerate(files.values()):
            self._copy(node, text.encode(), f"{_FOLDER}/{number}")
        if not (has_new_packages or self._differing_files(node)):
            raise FaultError(f"{node} had these {'packages' if self._plan.debs else 'files'} already")
        for number, (path, text) in enumerate(files.items()):
            self._cluster.session(node).run(overwrite_command(f"{_FOLDER}/{number}", path, text))

    def _refusal(self, node: str) -> str | None:
        plan = self._plan
        if plan.unreached:
            return f"Fenceline cannot change {', '.join(plan.unreached)} in a running cluster: give a file or a command"
        if node in self._upgraded or self._is_complete:
            return f"{node} has been upgraded already"
        if self._topology.upgrade_reinstalls:
            return None
        if node not in self._topology.cluster_nodes:
            return f"{node} is no member, and only members are upgraded on their own disks"
        is_only_cluster_wide = plan.has_cluster_wide_part and not plan.members
        return None if node in plan.members or is_only_cluster_wide else f"the upgrade changes nothing on {node}"

    def _install_packages(self, node: str) -> bool:
        """Install the packages, and return whether that has changed any."""
        session = self._cluster.session(node)
        for number, deb in enumerate(self._plan.debs):
            self._copy(node, deb.read_bytes(), f"{_FOLDER}/{number}.deb")
        before = session.run(_PRINT_PACKAGES, within=_COPY_TIMEOUT_S).out
        result = session.run(_INSTALL, within=_INSTALL_TIMEOUT_S, check=False)
        if not result.ok:
            reason = " ".join(result.err.split())[-400:]
            raise FaultError(f"dpkg failed on {node}, which has no mirror for further packages: {reason}")
        return session.run(_PRINT_PACKAGES, within=_COPY_TIMEOUT_S).out != before

    def _copy(self, node: str, content: bytes, path: str) -> None:
        for start in range(0, len(content) or 1, _CHUNK_BYTES):
            chunk = base64.b64encode(content[start : start + _CHUNK_BYTES]).decode()
            self._cluster.session(node).run(f"base64 -d {'>>' if start else '>'}{path}", _COPY_TIMEOUT_S, text=chunk)

    def _differing_files(self, node: str) -> list[str]:
        paths = list(self._plan.files.get(node, ()))
        checks = [f"cmp -s {_FOLDER}/{index} {shlex.quote(path)} || echo {index}" for index, path in enumerate(paths)]
        differing = self._cluster.session(node).run("\n".join(checks)).out.split() if checks else []
        return [path for index, path in enumerate(paths) if str(index) in differing]

    def start_units(self, node: str) -> None:
        """After a reboot, start the units that the user's playbook had started without enabling them."""
        result = cached_result(self._topology)
        if result and (units := result.started_units.get(node)):
            self._cluster.session(node).run(["systemctl", "start", "--no-block", *units])

    def finish(self, node: str) -> dict[str, object]:
        """Run the commands of ``node``, and read its change back. After the last member, do the same for the cluster.

        Returns:
            The evidence.
        """
        plan = self._plan
        for path in self._differing_files(node):
            raise FaultError(f"{path} on {node} was replaced or hidden while the node booted")
        if node in plan.members:
            for script in plan.variation.member_commands:
                with manual_action(self._cluster.log, self._topology, node, masked_command(script)):
                    self._members.run_with_effect(script, (node,))
        if plan.in_files.get(node):
            self._members.wait_for({node: plan.in_files[node]})
        to_change = self._topology.cluster_nodes if self._topology.upgrade_reinstalls else plan.members
        if self._upgraded.issuperset(to_change):
            self._complete()
        return {"files": list(plan.files.get(node, ())), "packages": [deb.name for deb in plan.debs]}

    def _complete(self) -> None:
        plan, first = self._plan, self._topology.cluster_nodes[0]
        self._is_complete = True
        if plan.has_cluster_wide_part:
            with manual_action(self._cluster.log, self._topology, first, "the cluster-wide part of the upgrade"):
                self._members.configure(plan.commands)
                for script in plan.variation.commands:
                    self._members.run_with_effect(script, (first,))
        if any(plan.expected.values()):
            self._members.wait_for(plan.expected)
