"""A service's configuration that somebody spoils under it. Made in the guest."""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.daemons.nginx import configuration
from fenceline.faults.base import OnNode, fault
from fenceline.faults.claims import Claim
from fenceline.faults.node import switch_on
from fenceline.faults.parameters import Service
from fenceline.faults.step_text import StepText
from fenceline.faults.software import FAMILY  # noqa: F401 - one part of the reference page for both
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

_GOOD = ".fenceline-good"


@fault
@dataclass(frozen=True)
class ConfigurationSpoilt(OnNode):
    """Somebody edits the configuration of ``service``'s nginx on ``node`` and makes a mistake: what runs goes on, and
    can't be started again."""

    service: Annotated[Service, "with nginx"]
    name: ClassVar[str] = "configuration-spoilt"
    samples: ClassVar[tuple[str, ...]] = ("node={standby} service={service} ?nginx",)
    says: ClassVar[tuple[StepText, ...]] = (StepText("the configuration of <service> is spoilt on <node>"),)
    heal_says: ClassVar[tuple[StepText, ...]] = (StepText("the configuration of <service> on <node> is put right"),)

    def costs(self, topology: Topology) -> Impact:
        return Impact(unfit_for=frozenset({(self.service, self.node)}))

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the configuration of {self.service} on {self.node}")})

    def _file(self, cluster: ClusterHandle) -> str:
        settings = cluster.topology.services.get(self.service)
        if settings is None or settings.daemon is None or settings.daemon.name != "nginx":
            raise FaultError(f"no service {self.service!r} with nginx in {cluster.topology.name}")
        return shlex.quote(configuration(self.service, settings.daemon))

    def inject(self, cluster: ClusterHandle) -> None:
        file = self._file(cluster)
        good = f"{file}{_GOOD}"
        cluster.session(self.node).run(f"[ -e {good} ] || {{ cp -p {file} {good}; sync {good}; }}; "
                                       f"echo 'sever {{ listen 80; }}' >> {file}", within=20)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        done = cluster.session(self.node).run(f"nginx -t -q -c {self._file(cluster)}", within=20, check=False)
        if done.ok:
            raise FaultError(f"not confirmed: nginx on {self.node} still takes its configuration")
        return {"nginx -t": done.err.strip()[:300]}

    def heal(self, cluster: ClusterHandle) -> None:
        switch_on(cluster, self.node)
        cluster.session(self.node).wait(cluster.boot_deadline)
        file = self._file(cluster)
        cluster.session(self.node).run(f"[ ! -e {file}{_GOOD} ] || mv {file}{_GOOD} {file}", within=20)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        done = cluster.session(self.node).run(f"nginx -t -q -c {self._file(cluster)}", within=20, check=False)
        if not done.ok:
            raise FaultError(f"nginx on {self.node} does not take its configuration: {done.err.strip()[:300]}")
        return {"nginx -t": "ok"}
