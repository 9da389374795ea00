"""Then steps for replicated databases. A node counts as a primary when it acknowledges a client's write."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import phrase, then
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import needs


@then(phrase("a replica is promoted within <seconds>"))
@needs("replicas")
def a_replica_is_promoted(context: ScenarioContext, seconds: str) -> None:
    """Assert that another node than before the fault takes writes through the VIP."""
    Scenario(context).expect("promoted", within_s=float(seconds))


@then(phrase("<node> is promoted within <seconds>"))
@needs("replicas")
def is_promoted(context: ScenarioContext, node: str, seconds: str) -> None:
    Scenario(context).expect("promoted", node=node, within_s=float(seconds))


@then(phrase("<node> follows as a replica within <seconds>"))
@needs("replicas")
def follows(context: ScenarioContext, node: str, seconds: str) -> None:
    """Assert that a client of the node reads a value that another node has taken since the last outage."""
    Scenario(context).expect("follows", node=node, within_s=float(seconds))


@then(phrase("the RPO of <service> was at most <seconds>"))
@needs("guarantees")
def rpo_at_most(context: ScenarioContext, service: str, seconds: str) -> None:
    """Assert for how long a time, at most, the acknowledged writes were lost."""
    Scenario(context).expect("RPO at most", service=service, limit_s=float(seconds))
