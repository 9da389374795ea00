"""A syntax error in the configuration of a running service, injected inside the guest."""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, cast

from fenceline.applications.nginx import config_path
from fenceline.core.errors import FaultError
from fenceline.faults.admin.cluster_software import FAMILY  # noqa: F401 - its section in docs/reference/faults.md
from fenceline.faults.base import OnNode, fault
from fenceline.faults.claims import Claim
from fenceline.faults.parameters import Service
from fenceline.faults.step_text import StepText
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Daemon, Topology

_BACKUP_SUFFIX = ".fenceline-good"


@fault
@dataclass(frozen=True)
class ConfigurationCorrupted(OnNode):
    """Adds a syntax error to the nginx configuration of ``service`` on ``node``. A running nginx is not affected, but
    it cannot be started again.
    """

    service: Annotated[Service, "must run nginx"]
    name: ClassVar[str] = "configuration-spoilt"
    # "?" introduces a requirement on the topology.
    samples: ClassVar[tuple[str, ...]] = ("node={standby} service={service} ?nginx",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the configuration of <service> is corrupted on <node>"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the configuration of <service> on <node> is restored"),)

    def impact(self, topology: Topology) -> Impact:
        return Impact(ineligible_for=frozenset({(self.service, self.node)}))

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the configuration of {self.service} on {self.node}")})

    def healed_inside(self, topology: Topology) -> tuple[str, ...]:
        return self.targets

    def _quoted_path(self, cluster: ClusterHandle) -> str:
        settings = cluster.topology.services.get(self.service)
        if settings is None or settings.daemon is None or settings.daemon.name != "nginx":
            raise FaultError(f"no service {self.service!r} with nginx in {cluster.topology.name}")
        return shlex.quote(config_path(self.service, cast("Daemon", settings.daemon)))

    def inject(self, cluster: ClusterHandle) -> None:
        file = self._quoted_path(cluster)
        backup = f"{file}{_BACKUP_SUFFIX}"
        cluster.session(self.node).run(
            f"[ -e {backup} ] || {{ cp -p {file} {backup}; sync {backup}; }}; echo 'sever {{ listen 80; }}' >> {file}",
            within=20,
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        result = cluster.session(self.node).run(f"nginx -t -q -c {self._quoted_path(cluster)}", within=20, check=False)
        if result.ok:
            raise FaultError(f"not confirmed: nginx on {self.node} still accepts its configuration")
        return {"nginx -t": result.err.strip()[:300]}

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.session(self.node).wait(cluster.boot_deadline)
        file = self._quoted_path(cluster)
        cluster.session(self.node).run(
            f"[ ! -e {file}{_BACKUP_SUFFIX} ] || mv {file}{_BACKUP_SUFFIX} {file}", within=20
        )

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        result = cluster.session(self.node).run(f"nginx -t -q -c {self._quoted_path(cluster)}", within=20, check=False)
        if not result.ok:
            raise FaultError(f"nginx on {self.node} does not accept its configuration: {result.err.strip()[:300]}")
        return {"nginx -t": "ok"}
