"""Invariant: a service moves, restarts or stops only for a cause, and only once for each cause.

A cause is a fault or a network partition (``Split``) to which the cluster may still be reacting. An interruption is a
time in which no node ran all resources of the service.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from itertools import chain

from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.interruptions import failback, interruption_exemptions, only_paused, return_ns
from fenceline.judge.exemptions.scenario import declared_outage
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.causes import Cause, Split, causes_of, describe_unrelated
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.interruption_causes import faults_behind, lost_carrier, splits_behind, was_moved_by_hand
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.timeline.ownership import Interruption, instance_interruptions, interruptions
from fenceline.judge.timeline.resources import ownership_keys, resource_key
from fenceline.model.verdict import CheckResult, Harm


@invariant(
    "moved only for cause",
    needs_known_stack=True,
    harm=Harm.INTERRUPTION,
    order=170,
    violated_when=(
        "A service was moved, restarted or stopped although no fault affected it, or was interrupted a second time "
        "for the same fault."
    ),
)
def moved_only_for_cause(history: History) -> CheckResult:
    """Check that, once the cluster is ready, every interruption of a service has a cause of its own.

    A fault that affects the service, a coupled service, its node or its storage host justifies one restart in place and
    one move away from that node. A stop counts from its beginning if the stack reports that. For a service that is
    active on all nodes, each node's instance is checked separately.
    """
    tally, topology, explanations = Tally("moved only for cause"), history.topology, []
    for name, service in topology.services.items():
        if service.active == "all":
            sequences = [instance_interruptions(history, name, node) for node in topology.service_nodes]
        else:
            sequences = [interruptions(history, name)]
        for sequence in sequences:
            account = _Account(history, tally)
            explanations += [account.judge(interruption) for interruption in sequence]
    if not any(ownership_keys(topology, name) for name in topology.services):
        return tally.result("", otherwise="no service has a resource that can be observed")
    titles = ", ".join(dict.fromkeys(filter(None, explanations)))
    reason = f"every interruption had a cause of its own ({len(explanations)} in all)" + (titles and f": {titles}")
    return tally.result(reason if explanations else "nothing was interrupted")


class _Account:
    """Judges the interruptions of one service in order, and remembers which causes they have used up."""

    def __init__(self, history: History, tally: Tally) -> None:
        self._history, self._tally = history, tally
        #: By the id of a cause: how often the service has left each node for it, and whether it was restarted in place.
        self._left: dict[str, Counter[str]] = defaultdict(Counter)
        self._restarted: set[str] = set()
        self._failbacks_ns: set[int] = set()

    def judge(self, interruption: Interruption) -> str:
        """Check ``interruption``. Return the title of its cause, or "" if it has none."""
        history = self._history
        if self._tally.use(only_paused(history, interruption)):
            return ""
        causes: list[Cause | Split] = [*faults_behind(history, interruption), *splits_behind(history, interruption)]
        # A kill explains a restart in full, so that restart leaves the other causes unused.
        kills = [
            cause
            for cause in causes
            if interruption.is_in_place and isinstance(cause, Cause) and cause.record.begin.once
        ]
        unused: list[Cause | Split] = [cause for cause in kills if self._use(cause, interruption)]
        if unused := unused or [cause for cause in causes if self._use(cause, interruption)]:
            return unused[0].title
        kind, why_not = _why_not(history, interruption, causes)
        self._tally.fail_unless_starved(
            history,
            Span(interruption.start_ns, interruption.start_ns),
            f"{_describe(history, interruption)}, {why_not}",
            interruption.event,
            unless=chain(
                interruption_exemptions(history, interruption),
                failback(history, interruption, self._failbacks_ns),
                declared_outage(history, interruption.service, interruption.span),
            ),
            kind=kind,
            service=interruption.service,
            nodes=(interruption.old_owner, *filter(None, [interruption.new_owner])),
        )
        return ""

    def _use(self, cause: Cause | Split, interruption: Interruption) -> bool:
        """Return whether ``cause`` can still justify ``interruption``, and if so record that it has."""
        left, was_restarted, owner = self._left[cause.id], cause.id in self._restarted, interruption.old_owner
        is_cut = isinstance(cause, Split) and lost_carrier(self._history, interruption)
        if interruption.is_in_place:
            is_allowed = not was_restarted and (is_cut or not left)
            self._restarted |= {cause.id} if is_allowed else set()
            return is_allowed
        if isinstance(cause, Split):
            # A split is decided once the service has left one side. If both sides ran it, one must give it up.
            must_leave = not left or is_cut or _had_two_owners(self._history, interruption)
        else:
            must_leave = cause.displaces(interruption.service, owner)
        # After a restart in place, the service may still leave an affected node. It may leave each node once, or twice
        # if it came back while the fault itself was restarting the node's software. It may leave again if an
        # administrator has moved it back.
        is_restart = isinstance(cause, Cause) and cause.may_restart(owner, interruption.owned_since_ns)
        may_leave = left[owner] < (2 if is_restart else 1) or was_moved_by_hand(self._history, interruption)
        is_allowed = may_leave and (must_leave or not (left or was_restarted))
        if is_allowed:
            left[owner] += 1
        return is_allowed


def _had_two_owners(history: History, interruption: Interruption) -> bool:
    """Return whether a second running node also held a mount or an address of the service when it was interrupted."""
    service = history.topology.services[interruption.service]
    keys = (
        resource_key(resource) for resource in service.group if resource.kind != "daemon" and service.active == "one"
    )
    pieces = history.while_running(history.held_any(filter(None, keys)))
    return any(held.node != interruption.old_owner and held.span.holds_at(interruption.start_ns) for held in pieces)


def _describe(history: History, interruption: Interruption) -> str:
    text = f"{interruption.service} was interrupted on {interruption.old_owner} at {history.at(interruption.start_ns)}"
    if interruption.new_owner is None:
        return f"{text} and never ran fully again in this log"
    where = "there again" if interruption.is_in_place else f"on {interruption.new_owner}"
    return f"{text} and was {where} from {history.at(interruption.span.end_ns)}"


def _why_not(history: History, interruption: Interruption, used_causes: list[Cause | Split]) -> tuple[str, str]:
    """Return the kind of the violation, and a clause for its message."""
    if used_causes:
        return "interrupted-again", f"though {used_causes[0].title} had interrupted it already"
    node = None if interruption.is_in_place else interruption.new_owner
    if node and (ns := return_ns(history, interruption, node)):
        returned = f"{node} had returned at {history.at(ns)}"
        has_failback = history.topology.services[interruption.service].domain.failback
        rule = f"does not prefer it to {interruption.old_owner}" if has_failback else "has no failback"
        return "unwanted-failback", f"without a cause: {returned}, and its failover domain {rule}"
    if interruption.start_ns < history.first_fault_ns:
        return "before-any-fault", "before any fault"
    nearby = causes_of(history).active_at(interruption.start_ns)
    return "no-cause", f"without a cause: {describe_unrelated(nearby, interruption.start_ns)}"
