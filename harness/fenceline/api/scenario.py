"""``Scenario``: what a test does to its cluster, and what it expects of it."""

from __future__ import annotations

import contextlib
import functools
import inspect
import math
from collections.abc import Callable, Iterable
from typing import Any, Concatenate, Literal, ParamSpec, TypeVar, cast

import allure

from fenceline.api import commands
from fenceline.api.logs import all_lines, matching_line, require_all_lines, wait_for_lines
from fenceline.api.step_patterns import check_arguments
from fenceline.chaos.schedule import is_node_phrase, resolve_roles
from fenceline.core.errors import ClusterError, FaultError, FencelineError, Undecided
from fenceline.faults import FAULTS
from fenceline.faults.parameters import parse_parameters
from fenceline.guest.ssh import Result
from fenceline.judge.expectations.predicates import PREDICATES, Mode
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.incidents import incidents
from fenceline.judge.timeline.resources import ownership_keys, serves_clients
from fenceline.machines.protocol import Power
from fenceline.model.event import Declaration, E, Event, LoggedLine, events_of
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.feature_checks import read_step
from fenceline.scenario.step_requirements import argument_checker, detected_harm, required_capabilities
from fenceline.scenario.watcher import Sampler, Watcher, wait_for_requests
from fenceline.scenario.windows import Check
from fenceline.stacks.capabilities import missing_capabilities_reason

P = ParamSpec("P")
T = TypeVar("T")
_KINDS = ("given", "when", "then")


def _step(
    kind: Literal["given", "when", "then", ""],
) -> Callable[[Callable[Concatenate[Scenario, P], T]], Callable[Concatenate[Scenario, P], T]]:
    """Make a test's call of a method a step of its run. Without a ``kind``, it is of that of the step before."""

    def decorate(method: Callable[Concatenate[Scenario, P], T]) -> Callable[Concatenate[Scenario, P], T]:
        @functools.wraps(method)
        def call(self: Scenario, /, *args: P.args, **kwargs: P.kwargs) -> T:
            __tracebackhide__ = True
            with contextlib.ExitStack() as step:
                if not self._records_steps or self._context.steps.is_running:
                    step.enter_context(self._context.steps.within_step())
                else:
                    context, text = self._started(), _call_text(method.__name__, args, kwargs)
                    step.enter_context(allure.step(text))
                    step.enter_context(context.steps.running(kind, text))
                if kind == "then":
                    step.callback(self._context.windows.note_check, Check())
                if any(isinstance(value, float) and math.isnan(value) for value in (*args, *kwargs.values())):
                    raise FaultError("NaN is no limit: nothing exceeds it")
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

    Each call that acts or expects is a step in the run's reports. An expectation is recorded in the event log, and the
    judge decides it when the run has ended. If it has failed already, the call raises `AssertionError`, and the verdict
    is FAIL even if the test catches that. After the test, the faults are healed and all invariants are checked.

    A `node` is a node's name or a role, such as "the active node", "the standby" or "the DC". A role means the node
    that had it at the start, except for "the node that serves now". `service` defaults to that of the test.

    Times are seconds on the cluster's clock. `within_s` counts from the first `inject`, `heal` or `run` since the test
    last expected a running service, a recovery, or the same thing. For a state, it counts from a later `heal`. `run`
    alone starts no new window, and `counting_from` names another call. Where `within_s` is `None`, a failover or a
    fencing gets the service's budget, and a state is checked when the cluster has settled.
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
    def inject(self, /, fault: str, **parameters: Any) -> None:
        """Inject a fault of `cluster fault list`, and wait until it is observed. If it is not, the run is INVALID."""
        self._context.faults.inject(fault, **resolve_roles(fault, parameters, self._context.node))

    @_step("when")
    def heal(self, /, fault: str | None = None, **parameters: Any) -> None:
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

    def counting_from(self, words: str) -> contextlib.AbstractContextManager[None]:
        """Return a `with` block whose expectations count from the one step or call that contains `words`."""
        return self._started().counting_from(words)

    @_step("then")
    def expect(
        self, /, predicate: str, *, within_s: float | None = None, for_s: float | None = None, **arguments: Any
    ) -> None:
        """Expect one of the [predicates](#predicates). The methods below are shorthands for the common ones.

        A predicate that must come true takes `within_s`. One that must always or never be true takes `for_s`, which
        closes its window that long from now, so that something else may be expected next.
        """
        context, definition = self._context, PREDICATES.get(predicate)
        if definition is None:
            raise FaultError(f"there is no predicate {predicate!r}; see the reference of the Python API")
        seconds, misplaced = (within_s, for_s) if definition.mode is Mode.EVENTUALLY else (for_s, within_s)
        if misplaced is not None:
            raise FaultError(f"{predicate!r} takes {'within_s' if for_s is not None else 'for_s'}")
        signature = inspect.signature(definition.observe)
        if "service" in signature.parameters:
            arguments["service"] = self._service(arguments.get("service"))
        try:
            signature.bind("the history", "the window", **arguments)
        except TypeError as error:
            raise FaultError(f"the predicate {predicate!r}: {error}") from None
        if arguments.get("node"):
            arguments["node"] = self.node(arguments["node"])
        invariant = arguments.get("invariant")
        check_arguments(context, {"invariant": invariant} if invariant else {})
        if self._records_steps:  # the needs of a step were checked at collection
            _require(context, (capability.format(**arguments) for capability in definition.needs))
        look = context.record_state if invariant and INVARIANTS[invariant].needs_status else None
        Watcher(
            context, predicate, seconds, arguments, context.cluster.problems if predicate == "recovered" else look
        ).run()

    @_step("then")
    def expect_fenced(self, node: str | None = None, *, within_s: float | None = None) -> None:
        """Expect that `node`, or else any node, is fenced."""
        self.expect("fenced", node=node, within_s=self._budget_s(within_s))

    @_step("then")
    def expect_not_fenced(self, node: str | None = None, *, for_s: float | None = None) -> None:
        """Expect that the last actions get no node fenced, or at least not `node`."""
        self.expect("not fenced", node=node, for_s=for_s)

    @_step("then")
    def expect_failover(
        self, node: str | None = None, *, within_s: float | None = None, service: str | None = None
    ) -> None:
        """Expect that another node than before the last actions, `node` if given, serves steadily."""
        self.expect("fails over", service=service, node=node, within_s=self._budget_s(within_s, service))

    @_step("then")
    def expect_relocation(self, node: str, *, within_s: float | None = None, service: str | None = None) -> None:
        """Expect that `node` takes the service over. If it was serving, the service must leave it and come back."""
        self.expect("relocates", service=service, node=node, within_s=self._budget_s(within_s, service))

    @_step("then")
    def expect_answers(self, *, within_s: float | None = None, service: str | None = None) -> None:
        """Expect that any outage is over, wherever the service then runs."""
        self.expect("answers", service=service, within_s=self._budget_s(within_s, service))

    @_step("then")
    def expect_uninterrupted(self, *, service: str | None = None) -> None:
        """Expect that the last actions have not stopped, restarted, moved or stalled the service."""
        self.expect("uninterrupted", service=service)

    @_step("then")
    def expect_downtime(self, at_most_s: float, *, service: str | None = None) -> None:
        """Expect that no incident so far has a longer failover time."""
        self.expect("downtime at most", service=service, limit_s=at_most_s)

    @_step("then")
    def downtime_s(self, *, service: str | None = None) -> float:
        """Wait until the run has settled, and return the service's longest failover time so far.

        That is 0 without an outage, and infinite if the service is still down then.
        """
        context, name = self._context, self._service(service)
        if not serves_clients(context.cluster.topology.services[name]):
            raise Undecided(f"no client can probe {name}, so its downtime is unknown: give it a port or a probe")
        context.settle()
        wait_for_requests(context, name)
        so_far = incidents(History(context.run.log.complete_events(), context.cluster.topology), name)
        return max((math.inf if incident.end_ns is None else incident.seconds for incident in so_far), default=0.0)

    @_step("then")
    def expect_running(
        self, node: str | None = None, *, within_s: float | None = None, service: str | None = None
    ) -> None:
        """Expect that the cluster runs the service on `node`, or else on exactly one node, and that it answers."""
        cluster, wanted, service = self._context.cluster, node and self.node(node), self._service(service)
        is_exclusive = not wanted or cluster.topology.services[service].active == "one"
        resources = {f"{kind} {value}" for kind, value in ownership_keys(cluster.topology, service)}

        def problem() -> str:
            owners = [wanted] if wanted else cluster.state().owners(service)
            if len(owners) != 1:
                return f"the cluster runs it on {' and '.join(owners) or 'no node'}"
            (name,) = owners
            powered = (
                each for each in cluster.topology.service_nodes if cluster.machine(each).power() is not Power.OFF
            )
            holders = [each for each in powered if resources.intersection(cluster.agents.holdings_of(each))]
            if resources and (name not in holders or (holders != [name] and is_exclusive)):
                return f"its resources are on {' and '.join(holders) or 'no node'}"
            if not cluster.is_running(name) or name not in cluster.state().owners(service):
                return f"the cluster does not run all of it on {name}"
            is_probed = service in cluster.client.services
            return "it does not answer" if is_probed and not cluster.services.is_answering(service) else ""

        self._expect_samples(
            "recovery", problem, f"{service} running on {wanted or 'one node'}", within_s, service=service
        )

    @_step("then")
    def expect_vip(
        self, node: str, *, present: bool = True, within_s: float | None = None, service: str | None = None
    ) -> None:
        """Expect that only `node` has the service's addresses, or that it has none of them."""
        predicate = "holds" if present else "does not hold"
        self.expect(predicate, service=service, kind="address", node=node, within_s=within_s)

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
        if present:
            self.expect("holds", service=service, kind="mount", node=node, exclusive=exclusive, within_s=within_s)
        else:
            self.expect("does not hold", service=service, kind="mount", node=node, within_s=within_s)

    @_step("then")
    def expect_quorum(self, node: str | None = None, *, present: bool = True, within_s: float | None = None) -> None:
        """Expect that `node`, or else some member, has quorum. With `present=False`, expect the opposite."""
        self.expect("quorum", node=node, present=present, within_s=within_s)

    @_step("then")
    def expect_recovery(self, *, within_s: float) -> None:
        """Expect that all members are online, and that all services run and answer."""
        self.expect("recovered", within_s=within_s)

    @_step("then")
    def expect_invariant(self, name: str) -> None:
        """Expect that an invariant holds so far. If there was nothing for it to check, the run is UNKNOWN."""
        check_arguments(self._context, {"invariant": name})
        _require(self._context, INVARIANTS[name].needs)
        self.expect("invariant holds", invariant=name)

    @_step("then")
    def expect_event(self, cls: type[E], where: Callable[[E], bool] = bool, *, within_s: float) -> E:
        """Expect an event of a class from `fenceline.events` for which `where` is true, and return it."""
        if cls is LoggedLine:
            raise FaultError("to wait for a line, use expect_log_line")
        what = f"the event {cls.__name__}"
        log, earliest_ns = self._context.run.log, self._context.windows.current(Check(what)).earliest_ns

        def wanted() -> E | None:
            return next(
                (each for each in events_of(cls, log.events()) if each.t_ns >= earliest_ns and where(each)), None
            )

        self._expect_samples("condition", lambda: wanted() or "there was none", what, within_s)
        return cast(E, wanted())

    @_step("then")
    def expect_log_line(
        self, pattern: str, node: str | None = None, *, present: bool = True, within_s: float | None = None
    ) -> None:
        """Expect a line that matches the regular expression `pattern` in the logs of `node`, or of any node.

        Lines count from the start of the window if there is a deadline, and else from when the cluster was ready.
        With `present=False` there must be no such line.
        """
        context, name = self._context, node and self.node(node)
        if within_s is not None and not present:
            raise FaultError("a line that must not appear has no deadline: remove within_s")
        what = f'{"a" if present else "no"} line with "{pattern}" in the log of {name or "any node"}'
        earliest_ns = None if within_s is None else context.windows.current(Check(what)).earliest_ns

        def look() -> str | Event:
            silent = wait_for_lines(context, name) if within_s is None else []
            if line := matching_line(context, name, pattern, earliest_ns):
                return line if present else f"{line.node} logged: {line.source}: {line.line}"
            require_all_lines(context, name, silent)
            return "there is none" if present else ""

        self._expect_samples("condition" if present else "state", look, what, within_s)

    @_step("then")
    def expect_condition(self, condition: Callable[[], bool], what: str, *, within_s: float) -> None:
        """Poll `condition` until it is true. `what` names it in the report."""
        self._expect_samples("condition", lambda: "" if condition() else "it was false", what, within_s)

    @_step("then")
    def expect_state(
        self,
        problem: Callable[[], str],
        what: str,
        *,
        within_s: float | None = None,
        lasting: bool = True,
        is_recovery: bool = False,
    ) -> None:
        """Poll `problem`, which says what is wrong, until it returns "". `what` names the state in the report.

        A `lasting` state must still hold when the cluster has settled, because right after a fault every node still
        reports its earlier state. After one that `is_recovery`, the next action starts a new window.
        """
        kind = "recovery" if is_recovery else "state" if lasting or within_s is None else "condition"
        self._expect_samples(kind, problem, what, within_s)

    def _expect_samples(self, kind: str, sampler: Sampler, what: str, within_s: float | None, **arguments: str) -> None:
        __tracebackhide__ = True
        Watcher(self._context, f"sampled {kind}", within_s, {"what": what, **arguments}).sampling(sampler).run()

    # -- what a cluster with a known defect is meant to do --

    @_step("given")
    def declare_violation(self, invariant: str, *, required: bool = True) -> None:
        """Make the run pass if `invariant` is violated. If it holds, the run fails, unless `required` is false."""
        check_arguments(self._context, {"invariant": invariant})
        self._context.run.log.add(Declaration(invariant=invariant, always=required))

    @_step("given")
    def declare_outage(self, why: str, *, service: str | None = None) -> None:
        """Expect the service to be down until its faults are healed. From then on, its failover budget applies."""
        self._context.run.log.add(Declaration(outage=self._service(service), why=why))
