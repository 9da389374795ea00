"""Upgrades: a node gets another system while the others go on."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import OnNode, fault
from fenceline.faults.claims import Claim, guest_claim
from fenceline.faults.node import wait_for_boot
from fenceline.faults.parameters import Text
from fenceline.faults.restart import Shutdown
from fenceline.faults.step_text import StepText
from fenceline.faults.software import start, wait_joined
from fenceline.model import common_impacts
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: The module's part of the reference page: its title, where its faults are made, and what undoes them.
FAMILY = ("Upgrades", "outside: the machine's system disk is replaced", "the machine is switched on; it stays upgraded")

_INSTALLED = 180.0  # s until dpkg is done: its scripts wait for services that move away


@fault
@dataclass(frozen=True)
class Upgrade(Shutdown):
    """``node`` is shut down cleanly, gets the system that the topology names under ``upgrade``, and joins again. Its
    name, addresses, keys and data disks stay."""

    name: ClassVar[str] = "upgrade"
    says: ClassVar[tuple[StepText, ...]] = (StepText("<node> is upgraded"),)
    needs: ClassVar[tuple[str, ...]] = ("upgrade",)
    # never drawn: who has been upgraded once can't be again, and no healing undoes it
    drawn: ClassVar[tuple[str, ...]] = ()

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        off = super().confirm(cluster, since_ns)
        promised = cluster.upgrade(self.node)
        cluster.power_on(self.node)
        booted = wait_for_boot(cluster, self.node, since_ns)
        session = cluster.session(self.node)
        session.wait(cluster.boot_deadline)
        told = session.run("dpkg-query -W -f '${Package}=${Version}\\n'; uname -r", within=30).out.split()
        runs = dict(line.partition("=")[::2] for line in told[:-1]) | {"kernel": told[-1]}
        wrong = [f"{name} {runs.get(name, 'not there')}" for name, version in promised.items()
                 if name not in ("image", "user-mode-linux") and runs.get(name) != version]
        if wrong:
            raise FaultError(f"not confirmed: {self.node} has not what it was upgraded to: {', '.join(wrong)}")
        return {**off, "agent_started_after_s": round(booted, 3), "runs": promised,
                "joined_after_s": wait_joined(cluster, (self.node,))}


#: Packs what is installed of the package $1 anew, under a higher version, and installs that as `apt-get upgrade` would:
#: by dpkg, with the package's own scripts, and the files that somebody edited stay.
_IN_PLACE = r"""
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
# not lib itself, which is a link where the package had a folder
dpkg-query -L "$1" | sed -n 's,^/\(.*/\),\1,p' | while read -r file; do
    if [ -h "$file" ] || [ -f "$file" ]; then cp -a --parents "$file" "$new"; fi
done
dpkg-deb -Znone -b "$new" "$new.deb"
dpkg -i --force-confold "$new.deb"
"""


@fault
@dataclass(frozen=True)
class PackageUpgrade(OnNode):
    """``package`` is upgraded on ``node`` while that serves, as by somebody who did not take it out first, or by night
    and unattended. What is installed is the version that is there, packed anew: it is the package's own scripts that
    matter, which may stop and start the cluster software."""

    package: Annotated[str, Text("a Debian package that is installed there")] = "corosync"
    name: ClassVar[str] = "package-upgrade"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} package=corosync ?daemon corosync", "node={active} package=resource-agents")
    says: ClassVar[tuple[StepText, ...]] = (StepText("the package <package> is upgraded on <node>, which goes on meanwhile"),)
    # never drawn: it stays upgraded, and the next episode would begin on nodes that are not alike
    drawn: ClassVar[tuple[str, ...]] = ()

    def costs(self, topology: Topology) -> Impact:
        return common_impacts.machine_left(topology, self.node) if self.package in topology.stack.base_units else Impact()

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim("the cluster software", self.node)})

    def _version(self, cluster: ClusterHandle) -> str:
        return cluster.session(self.node).run(["dpkg-query", "-W", "-f", "${db:Status-Abbrev}${Version}", self.package],
                                              within=20).out

    def inject(self, cluster: ClusterHandle) -> None:
        if not re.fullmatch(r"[a-z0-9][a-z0-9.+-]+", self.package):
            raise FaultError(f"{self.package!r} is not the name of a package")
        cluster.session(self.node).run(["sh", "-s", self.package], within=_INSTALLED, text=_IN_PLACE)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        version = self._version(cluster)
        if not version.startswith("ii ") or not version.endswith("+fenceline"):
            raise FaultError(f"not confirmed: {self.package} on {self.node} is {version or 'not there'}")
        return {"installed": version.removeprefix("ii ").strip(), "joined_after_s": wait_joined(cluster, self.targets)}

    def heal(self, cluster: ClusterHandle) -> None:
        start(cluster, self.targets)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"joined_after_s": wait_joined(cluster, self.targets)}
