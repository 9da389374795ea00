"""``Scenario``: what a test does to its cluster, and what it expects of it."""

from __future__ import annotations

import functools
import math
from collections.abc import Callable, Iterable
from typing import Any, Concatenate, Literal, ParamSpec, TypeVar, cast

import allure

from fenceline.api import commands, fencing, interruptions, ownership
from fenceline.api import service as service_checks
from fenceline.api.invariants import assert_invariant
from fenceline.api.logs import all_lines
from fenceline.api.step_patterns import check_arguments
from fenceline.chaos.schedule import is_node_phrase, resolve_roles
from fenceline.core.errors import ClusterError, FaultError, FencelineError
from fenceline.faults import FAULTS
from fenceline.faults.parameters import parse_parameters
from fenceline.guest.ssh import Result
from fenceline.judge.registry import INVARIANTS
from fenceline.model.event import E, Event, Expectation, LoggedLine, events_of
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.feature_checks import read_step
from fenceline.scenario.step_requirements import argument_checker, detected_harm, required_capabilities
from fenceline.stacks.capabilities import missing_capabilities_reason

P = ParamSpec("P")
T = TypeVar("T")
_KINDS = ("given", "when", "then")


def _step(
    kind: Literal["given", "when", "then", ""], harm: Harm | None = None, needs: tuple[str, ...] = ()
) -> Callable[[Callable[Concatenate[Scenario, P], T]], Callable[Concatenate[Scenario, P], T]]:
    """Make a test's call of a method a step of its run. Without a ``kind``, it is of that of the step before."""

    def decorate(method: Callable[Concatenate[Scenario, P], T]) -> Callable[Concatenate[Scenario, P], T]:
        @functools.wraps(method)
        def call(self: Scenario, /, *args: P.args, **kwargs: P.kwargs) -> T:
            __tracebackhide__ = True
            if not self._records_steps or self._context.steps.is_running:
                with self._context.steps.within_step(kind):
                    return method(self, *args, **kwargs)
            context = self._started()
            text = _call_text(method.__name__, args, kwargs)
            with allure.step(text), context.steps.running(kind, text, harm):
                if any(isinstance(value, float) and math.isnan(value) for value in (*args, *kwargs.values())):
                    raise FaultError("NaN is no limit: nothing exceeds it")
                service = kwargs.get("service") or context.service
                _require(context, (capability.format(service=service) for capability in needs))
                return method(self, *args, **kwargs)

        return call

    return decorate


def _call_text(name: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> str:
    def shown(value: Any) -> str:
        # The default form of an object has its address, which would make the log irreproducible.
        return getattr(value, "__name__", type(value).__name__) if callable(value) else repr(value)

    return f"{name}({', '.join([*map(shown, args), *(f'{key}={shown(value)}' for key, value in kwargs.items())])})"


def _require(context: ScenarioContext, capabilities: Iterable[str]) -> None:
    if reason := missing_capabilities_reason(context.cluster.topology, set(capabilities)):
        raise FaultError(reason)


class Scenario:
    """One test's healthy cluster. A test gets it from the fixture `fenceline`.

    Each call that acts or expects is a step in the run's reports. An expectation that is not met raises
    `AssertionError`, and makes the verdict FAIL even if the test catches that. After the test, the faults are healed
    and all invariants are checked.

    A `node` is a node's name or a role, such as "the active node", "the standby" or "the DC". A role means the node
    that had it at the start, except for "the node that serves now". `service` defaults to that of the test.

    Times are seconds on the cluster's clock. `within_s` counts from the last `inject`, `heal` or `run`. Where it is
    `None`, a failover or a fencing gets the service's budget, and a state is checked when the cluster has reacted.
    """

    def __init__(self, context: ScenarioContext, bring_up: Callable[[], None] | None = None) -> None:
        # A step definition has no ``bring_up``, and is a step already.
        self._context, self._bring_up, self._records_steps = context, bring_up, bring_up is not None

    def _started(self) -> ScenarioContext:
        """Bring the cluster up, if that is still due. A fixture may need it before the test begins."""
        if self._context.is_finished:
            raise FencelineError(
                "the run was judged when the test returned: move this call from the teardown into the test"
            )
        if (bring_up := self._bring_up) is not None:
            self._bring_up = None
            bring_up()
        return self._context

    def _service(self, name: str | None) -> str:
        name = name or self._context.service
        check_arguments(self._context, {"service": name})
        return name

    def _budget_s(self, within_s: float | None, service: str | None = None) -> float:
        services = self._context.cluster.topology.services
        return services[self._service(service)].failover_budget if within_s is None else within_s

    def _phrase(self, node: str) -> str:
        return node if is_node_phrase(node) else f"node {node}"

    # -- the cluster --

    @property
    def service(self) -> str:
        """The service that the test is about."""
        return self._started().service

    @property
    def members(self) -> tuple[str, ...]:
        """The names of the cluster's members."""
        return tuple(self._started().cluster.topology.cluster_nodes)

    def node(self, role: str) -> str:
        """Return the name of the node that has `role`."""
        return self._started().node(self._phrase(role))

    def events(self, cls: type[E]) -> list[E]:
        """Return the run's events so far of a class from `fenceline.events`, in time order.

        Log lines are returned only for `LoggedLine`. If some may be missing, the verdict is UNKNOWN.
        """
        context = self._started()
        events = all_lines(context) if cls is LoggedLine else context.run.log.complete_events()
        return sorted(events_of(cls, events), key=lambda event: event.t_ns)

    # -- actions --

    @_step("when")
    def inject(self, fault: str, **parameters: Any) -> None:
        """Inject a fault of `fenceline fault list`, and wait until it is observed. If it is not, the run is INVALID."""
        self._context.faults.inject(fault, **resolve_roles(fault, parameters, self._context.node))

    @_step("when")
    def heal(self, fault: str | None = None, **parameters: Any) -> None:
        """Heal the active faults that have this name and these parameters, or else all faults."""
        if fault is None and parameters:
            raise FaultError(f"name the fault that has the parameter {min(parameters)}, or heal all faults without any")
        if fault is None:
            self._context.faults.heal_all()
        else:
            resolved = resolve_roles(fault, parameters, self._context.node)
            self._context.faults.heal(fault, **parse_parameters(FAULTS[fault], resolved))

    @_step("when")
    def run(self, node: str, command: str) -> Result:
        """Change something with a shell command, as an administrator. If that fails, the run is INVALID."""
        return commands.run_as_administrator(self._context, command, self._phrase(node))

    @_step("")
    def query(self, node: str, command: str) -> Result:
        """Run a shell command that only looks. The cluster is held responsible for whatever it causes."""
        try:
            name = self.node(node)
        except ClusterError as error:  # a poll would take that for a node that is down
            raise FaultError(error.message) from None
        return commands.query(self._context, name, command)

    @_step("")
    def sleep(self, seconds: float) -> None:
        """Let time pass on the cluster's clock. In virtual time, `time.sleep` lets none pass."""
        self._context.clock.sleep(seconds)

    def step(self, text: str) -> None:
        """Run any step of `fenceline steps`, with its keyword: `'Then DRBD reports a split brain of "r0" ...'`."""
        __tracebackhide__ = True
        context, (keyword, _, rest) = self._started(), text.partition(" ")
        kind = keyword.lower()
        try:
            if kind not in _KINDS:
                raise FaultError(f"no step matches {text!r}: begin with Given, When or Then; see `fenceline steps`")
            reading = read_step(context, kind, rest)
        except FaultError:
            with allure.step(text), context.steps.running(kind, text):  # it counts even if the test catches it
                raise
        with allure.step(text), context.steps.running(kind, text, detected_harm(reading.definition.step_func)):
            _require(context, required_capabilities(reading.definition, reading.text))
            argument_checker(reading.definition)(context, reading.arguments)
            reading.run(context)

    # -- expectations --

    @_step("then", Harm.NO_FENCING, ("fencing",))
    def expect_fenced(self, node: str | None = None, *, within_s: float | None = None) -> None:
        """Expect that `node`, or else any node, is fenced."""
        fencing.expect_fenced(self._context, node and self.node(node), self._budget_s(within_s))

    @_step("then", Harm.INTERRUPTION)
    def expect_not_fenced(self, node: str | None = None, *, for_s: float | None = None) -> None:
        """Expect that the last actions get no node fenced, or at least not `node`.

        With `for_s`, expect that only until `for_s` from now, so that a later fencing may be expected next.
        """
        fencing.expect_not_fenced(self._context, node and self.node(node), for_s)

    @_step("then", Harm.DOWNTIME)
    def expect_failover(
        self, node: str | None = None, *, within_s: float | None = None, service: str | None = None
    ) -> None:
        """Expect that another node than before the last actions, `node` if given, serves steadily."""
        service_checks.fails_over(
            self._context, self._service(service), node and self._phrase(node), self._budget_s(within_s, service)
        )

    @_step("then", Harm.DOWNTIME, ("failover {service}",))
    def expect_relocation(self, node: str, *, within_s: float | None = None, service: str | None = None) -> None:
        """Expect that `node` takes the service over. If it was serving, the service must leave it and come back."""
        service_checks.relocates(
            self._context, self._service(service), self._phrase(node), self._budget_s(within_s, service)
        )

    @_step("then", Harm.DOWNTIME)
    def expect_answers(self, *, within_s: float | None = None, service: str | None = None) -> None:
        """Expect that any outage is over, wherever the service then runs."""
        service_checks.answers(self._context, self._service(service), self._budget_s(within_s, service))

    @_step("then", Harm.INTERRUPTION)
    def expect_uninterrupted(self, *, service: str | None = None) -> None:
        """Expect that the last actions have not stopped, restarted, moved or stalled the service."""
        interruptions.not_interrupted(self._context, self._service(service))

    @_step("then", Harm.DOWNTIME)
    def expect_downtime(self, at_most_s: float, *, service: str | None = None) -> None:
        """Expect that no incident so far has a longer failover time."""
        service_checks.outage_at_most(self._context, self._service(service), at_most_s)

    @_step("then")
    def downtime_s(self, *, service: str | None = None) -> float:
        """Wait until the service is back, and return its longest failover time so far.

        That is 0 without an outage, and infinite if the service is still down when its budget is used up.
        The wait takes seconds, so put expectations with a short `within_s` first.
        """
        worst = self._context.judge.worst_incident(self._service(service), self._budget_s(None, service))
        is_down = any(incident.end_ns is None for incident in self._context.judge.incidents(self._service(service)))
        return math.inf if is_down else worst.seconds if worst else 0.0

    @_step("then", Harm.DOWNTIME)
    def expect_running(self, node: str, *, within_s: float | None = None, service: str | None = None) -> None:
        """Expect that the cluster runs the service on `node`, and that it answers."""
        ownership.runs_on(self._context, self._service(service), self._phrase(node), within_s)

    @_step("then")
    def expect_vip(
        self, node: str, *, present: bool = True, within_s: float | None = None, service: str | None = None
    ) -> None:
        """Expect that only `node` has the service's addresses, or that it has none of them."""
        expect = ownership.expect_holder if present else ownership.expect_no_holder
        expect(self._context, self._phrase(node), ownership.vips_of(self._context, self._service(service)), within_s)

    @_step("then")
    def expect_mount(
        self,
        node: str,
        *,
        present: bool = True,
        exclusive: bool = True,
        within_s: float | None = None,
        service: str | None = None,
    ) -> None:
        """Expect that `node` has the service's file systems mounted, alone if `exclusive`, or that it has none."""
        mounts = ownership.mounts_of(self._context, self._service(service))
        if present:
            ownership.expect_holder(self._context, self._phrase(node), mounts, within_s, exclusive)
        else:
            ownership.expect_no_holder(self._context, self._phrase(node), mounts, within_s)

    @_step("then", needs=("quorum",))
    def expect_quorum(self, node: str | None = None, *, present: bool = True, within_s: float | None = None) -> None:
        """Expect that `node`, or else some member, has quorum. With `present=False`, expect the opposite."""
        ownership.expect_quorum(self._context, node and self.node(node), present, within_s)

    @_step("then", Harm.NO_RECOVERY)
    def expect_recovery(self, *, within_s: float) -> None:
        """Expect that all members are online, and that all services run and answer."""
        ownership.expect_recovery(self._context, within_s)

    @_step("then")
    def expect_invariant(self, name: str) -> None:
        """Expect that an invariant holds so far. If there was nothing for it to check, the run is UNKNOWN."""
        check_arguments(self._context, {"invariant": name})
        _require(self._context, INVARIANTS[name].needs)
        assert_invariant(self._context, name, may_be_vacuous=INVARIANTS[name].may_be_vacuous)

    @_step("then")
    def expect_event(self, cls: type[E], where: Callable[[E], bool] = bool, *, within_s: float) -> E:
        """Expect an event of a class from `fenceline.events` for which `where` is true, and return it.

        Events count from the start of the last action.
        """

        def is_wanted(event: Event) -> bool:
            return isinstance(event, cls) and where(event)

        if cls is LoggedLine:
            raise FaultError("to wait for a line, use step('Then a log contains \"TEXT\" within N seconds')")
        return cast(E, self._context.expect_event_since_last_action(is_wanted, within_s, f"the event {cls.__name__}"))

    @_step("then")
    def expect_condition(self, condition: Callable[[], bool], what: str, *, within_s: float) -> None:
        """Poll `condition` until it is true. `what` completes "waited for ..." in the report."""
        self._context.since_fault.expect_condition(condition, within_s, what)

    # -- what a cluster with a known defect is meant to do --

    @_step("given")
    def declare_violation(self, invariant: str, *, required: bool = True) -> None:
        """Make the run pass if `invariant` is violated. If it holds, the run fails, unless `required` is false."""
        check_arguments(self._context, {"invariant": invariant})
        self._context.run.log.add(Expectation(invariant=invariant, always=required))

    @_step("given")
    def declare_outage(self, why: str, *, service: str | None = None) -> None:
        """Exempt all outages of the service from the first fault to the end of the test. The verdict says so."""
        self._context.run.log.add(Expectation(outage=self._service(service), why=why))
