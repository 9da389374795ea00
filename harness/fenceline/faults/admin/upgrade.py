"""Upgrades of one node while the others keep running."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import ClusterError, CommandIgnored, FaultError, Timeout
from fenceline.faults.admin.cluster_software import SOFTWARE, wait_joined
from fenceline.faults.base import OnNode, fault
from fenceline.faults.claims import Claim, UnitOf, guest_claim, software_units
from fenceline.faults.machine.restart import Shutdown
from fenceline.faults.node import wait_for_boot
from fenceline.faults.parameters import Text
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Upgrades",
    "by replacing the system disk, or with dpkg and new files inside the guest",
    "the machine and its cluster software are started; the upgrade is not undone",
)

_INSTALL_TIMEOUT_S = 180.0  # package scripts wait for services to move away
#: dpkg-query(1): a package that is half-installed, unpacked or half-configured.
_HALF_INSTALLED = ("iH", "iU", "iF")


@fault
@dataclass(frozen=True)
class Upgrade(Shutdown):
    """Gives ``node`` what the topology has under ``upgrade``, and lets it rejoin. For another guest, it is shut down
    cleanly and its system is replaced; it keeps its name, addresses, keys and data disks. The files of a variation,
    and the packages of a cluster with ``provision``, go onto its own disk, and it reboots. Commands run last.
    """

    name: ClassVar[str] = "upgrade"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is upgraded"),)
    needs: ClassVar[tuple[str, ...]] = ("upgrade",)
    restarts_machine: ClassVar[bool] = True
    replaces_system: ClassVar[bool] = True
    not_in_chaos: ClassVar[str] = "a node can be upgraded only once, and healing does not undo it"

    def inject(self, cluster: ClusterHandle) -> None:
        if cluster.topology.upgrade_reinstalls:
            super().inject(cluster)
        else:
            self._install(cluster)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        topology, evidence = cluster.topology, {}
        if topology.upgrade_reinstalls:
            evidence = self._reinstall(cluster, since_ns)
            if topology.upgrade is None or topology.upgrade.variation.is_empty:
                return evidence
            since_ns = cluster.clock.now_ns()
            self._install(cluster)
        if cluster.rollout.needs_reboot(self.node):
            evidence |= super().confirm(cluster, since_ns) | self._boot(cluster, since_ns)
            cluster.rollout.start_units(self.node)
            evidence["joined_after_s"] = wait_joined(cluster, self.targets)
        return evidence | cluster.rollout.finish(self.node)

    def _install(self, cluster: ClusterHandle) -> None:
        """Change the node's own disk, and begin the shutdown that this may need."""
        cluster.session(self.node).wait(cluster.boot_deadline)
        cluster.rollout.install(self.node)
        if cluster.rollout.needs_reboot(self.node):
            super().inject(cluster)

    def _boot(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        cluster.power_on(self.node)
        try:
            boot_s = wait_for_boot(cluster, self.node, since_ns)
        except FaultError as error:
            raise CommandIgnored(error.message) from error
        cluster.session(self.node).wait(cluster.boot_deadline)
        return {"agent_started_after_s": round(boot_s, 3)}

    def _reinstall(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        shutdown_evidence = super().confirm(cluster, since_ns)
        expected_versions = cluster.upgrade(self.node)
        boot_evidence = self._boot(cluster, since_ns)
        session = cluster.session(self.node)
        *packages, kernel = session.run("dpkg-query -W -f '${Package}=${Version}\\n'; uname -r", within=30).out.split()
        versions = {name: version for name, _, version in (package.partition("=") for package in packages)}
        versions["kernel"] = kernel
        # Skip the two entries that are not packages in the guest: the image's cache key, and the host's UML kernel.
        mismatches = [
            f"{name} {versions.get(name, 'not installed')}"
            for name, version in expected_versions.items()
            if name not in ("image", "user-mode-linux") and versions.get(name) != version
        ]
        if mismatches:
            raise FaultError(f"not confirmed: {self.node} does not run the upgraded versions: {', '.join(mismatches)}")
        return {
            **shutdown_evidence,
            **boot_evidence,
            "runs": expected_versions,
            "joined_after_s": wait_joined(cluster, (self.node,)),
        }


#: Repacks the installed package $1 with a higher version, and installs it as `apt-get upgrade` would: dpkg runs the
#: package's scripts and keeps edited configuration files. Top-level entries of the package are not copied: /lib, for
#: example, is a folder in the package but a symbolic link on the node.
_REINSTALL_SCRIPT = r"""
set -e
export DEBIAN_FRONTEND=noninteractive
new=$(mktemp -d)
trap 'rm -rf "$new" "$new.deb"' EXIT
mkdir "$new/DEBIAN"
cd /
for part in preinst postinst prerm postrm triggers shlibs conffiles config templates; do
    for file in "/var/lib/dpkg/info/$1.$part" "/var/lib/dpkg/info/$1:"*".$part"; do
        [ ! -e "$file" ] || cp -p "$file" "$new/DEBIAN/$part"
    done
done
dpkg-query -s "$1" | awk '/^[^ ]/ { skip = /^(Status|Conffiles):/ } /^Version:/ { $0 = $0 "+fenceline" } !skip' \
    >"$new/DEBIAN/control"
# skip top-level entries such as /lib
dpkg-query -L "$1" | sed -n 's,^/\(.*/\),\1,p' | while read -r file; do
    if [ -h "$file" ] || [ -f "$file" ]; then cp -a --parents "$file" "$new"; fi
done
dpkg-deb -Znone -b "$new" "$new.deb"
dpkg -i --force-confold "$new.deb"
"""


@fault
@dataclass(frozen=True)
class PackageUpgrade(OnNode):
    """Upgrades ``package`` on ``node`` while the node is in service, like an unattended upgrade. The installed version
    is repacked and reinstalled, so only the package's scripts have an effect: they may stop and start the cluster
    software.
    """

    package: Annotated[str, Text("an installed Debian package")] = "corosync"
    name: ClassVar[str] = "package-upgrade"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} package=corosync ?daemon corosync",  # "?": only in a topology that runs this daemon
        "node={active} package=resource-agents",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the package <package> is upgraded on <node>, which goes on meanwhile"),
    )
    not_in_chaos: ClassVar[str] = "the upgrade is permanent, so the next episode would start with nodes that differ"

    def impact(self, topology: Topology) -> Impact:
        return (
            common_impacts.machine_left(topology, self.node) if self.package in topology.stack.base_units else Impact()
        )

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(SOFTWARE, self.node, ends_with_power=True)})

    def restores(self, topology: Topology) -> list[UnitOf]:
        return software_units(topology, self.node)

    def _version(self, cluster: ClusterHandle) -> str:
        """Return dpkg's status and version of the package, such as "ii 3.1.7-1". "ii" means installed."""
        return (
            cluster.session(self.node)
            .run(["dpkg-query", "-W", "-f", "${db:Status-Abbrev}${Version}", self.package], within=20)
            .out
        )

    def inject(self, cluster: ClusterHandle) -> None:
        if not re.fullmatch(r"[a-z0-9][a-z0-9.+-]+", self.package):
            raise FaultError(f"{self.package!r} is not the name of a package")
        session = cluster.session(self.node)
        try:
            session.run(["sh", "-s", self.package], within=_INSTALL_TIMEOUT_S, text=_REINSTALL_SCRIPT)
        except (ClusterError, Timeout) as error:
            if self._version(cluster).startswith(_HALF_INSTALLED):
                raise CommandIgnored(f"the scripts of {self.package} hung or failed: {error.message}") from error
            raise

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        version = self._version(cluster)
        if not version.startswith("ii ") or not version.endswith("+fenceline"):
            raise FaultError(f"not confirmed: {self.package} on {self.node} is {version or 'not installed'}")
        return {"installed": version.removeprefix("ii ").strip(), "joined_after_s": wait_joined(cluster, self.targets)}

    def heal(self, cluster: ClusterHandle) -> None:
        """Do nothing: the upgrade stays."""

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"joined_after_s": wait_joined(cluster, self.targets)}
