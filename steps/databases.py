"""Then steps for replicated databases. A node counts as a primary when it acknowledges a client's write."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import optional_seconds, phrase, then, then_now_or_within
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


def _synchronous_standbys(context: ScenarioContext) -> frozenset[str]:
    cluster = context.cluster
    return cluster.stack.synchronous_replicas(cluster.services.serving(context.service))


@then_now_or_within(r"the number of synchronous standbys is (?P<count>\d+)")
@needs("daemon patroni")
def synchronous_count(context: ScenarioContext, count: str, seconds: str | None = None) -> None:
    """Count the replicas that Patroni lists as synchronous, or as members of the quorum."""

    def problem() -> str:
        names = sorted(_synchronous_standbys(context))
        return "" if len(names) == int(count) else f"it has {', '.join(names) or 'none'}"

    Scenario(context).expect_state(problem, f"{count} synchronous standbys", within_s=optional_seconds(seconds))


@then_now_or_within("<node> is a synchronous standby")
@needs("daemon patroni")
def is_synchronous(context: ScenarioContext, node: str, seconds: str | None = None) -> None:
    name = context.node(node)

    def problem() -> str:
        names = sorted(_synchronous_standbys(context))
        return "" if name in names else f"the primary has {', '.join(names) or 'none'}"

    Scenario(context).expect_state(problem, f"{name} as a synchronous standby", within_s=optional_seconds(seconds))


@then(phrase("the RPO of <service> was at most <seconds>"))
@needs("guarantees")
def rpo_at_most(context: ScenarioContext, service: str, seconds: str) -> None:
    """Assert for how long a time, at most, the acknowledged writes were lost."""
    Scenario(context).expect("RPO at most", service=service, limit_s=float(seconds))
