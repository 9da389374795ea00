"""The questions that an explanation asks of a stack or a kind of storage."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.diagnosis.failure import Failure
from fenceline.judge.timeline.history import first, first_ns
from fenceline.judge.timeline.intervals import FOREVER, Span, to_ns
from fenceline.judge.timeline.membership import member_losses
from fenceline.judge.timeline.node_states import OFF, ON, PAUSED, POWER
from fenceline.model.event import Paused, View


@dataclass(frozen=True, slots=True)
class Cause:
    """A cause that the run shows.

    Attributes:
        name: The same for every run with this cause, such as "operation-slow:nginx:stop". Baselines quote it, so keep
            it stable. Its first word is a key of causes.yaml (see ``advice``), and ``joined`` combines several names.
        text: A clause in lower case, such as "the start of web-daemon on rs-02 failed".
        settings: The settings that govern it with their values, as a phrase that follows "Look at". May be empty.
    """

    name: str
    text: str
    settings: str = ""


@dataclass(frozen=True, slots=True)
class Wait:
    """A ``span`` in which ``cause`` held the service up. An obstacle is no part of an ordinary failover.

    A trigger ended in an error, to which the later waits reacted.
    """

    span: Span
    cause: Cause
    is_obstacle: bool = False
    is_trigger: bool = False


def listed(*phrases: object) -> str:
    """Join those ``phrases`` that are neither empty nor None, for ``Cause.settings``."""
    return ", and ".join(dict.fromkeys(str(phrase) for phrase in phrases if phrase))


def joined(*names: object) -> str:
    """Return the ``Cause.name`` for those ``names`` together that are neither empty nor None."""
    return "+".join(dict.fromkeys(part for name in names if name for part in str(name).split("+")))


class Diagnosis:
    """Finds the causes of a ``failure`` in the logs and settings of one product.

    Each question corresponds to a ``Harm``. An answer needs evidence from the run: an unwise setting alone is no cause.
    The most specific answer comes first.
    """

    def __init__(self, failure: Failure) -> None:
        self.failure, self.history, self.topology = failure, failure.history, failure.history.topology

    def waits(self) -> Iterable[Wait]:
        """Yield what the service waited for. A moment that several waits cover counts for the first."""
        return ()

    def why_interrupted(self) -> Iterable[Cause]:
        """Yield why a node was fenced, or the service moved or restarted."""
        return ()

    def why_two_owners(self) -> Iterable[Cause]:
        """Yield why a node took what another still had."""
        return ()

    def why_data_lost(self) -> Iterable[Cause]:
        """Yield why acknowledged writes were lost."""
        return ()

    def why_not_recovered(self) -> Iterable[Cause]:
        """Yield why a node or a replica did not come back."""
        return ()

    def why_not_moved(self) -> Iterable[Cause]:
        """Yield why a running service stayed on its node."""
        return ()

    def why_ran_without_quorum(self) -> Iterable[Cause]:
        """Yield why a node without quorum ran the service."""
        return ()

    def concerned_settings(self, cause: Cause, settings: dict[str, str]) -> dict[str, str]:
        """Return those of the ``settings`` that the software has reported which a remedy for ``cause`` may change."""
        return settings

    def remedy_values(self, settings: Mapping[str, Any]) -> dict[str, str]:
        """Return the values of the placeholders in causes.yaml, for the user's own cluster with ``settings``."""
        if self.topology.variation.member_commands:  # a remedy must not replace these
            return {}
        return {"units": " ".join(self.topology.stack.base_units)}

    def announcement_settings(self) -> str:
        """Return the settings for the gratuitous ARP of a new owner."""
        return ""

    # -- observations that several products need --

    def member_detection(self) -> tuple[str, Span] | None:
        """Return a node that fell silent, and the time from the start of the outage until a survivor dropped it."""
        failure, outage = self.failure, self.failure.outage
        losses = [(loss.seen.t_ns, loss.lost) for loss in member_losses(self.history)]
        losses += [(event.t_ns, event.member) for event in failure.decisions("member.lost")]
        for record in reversed(failure.faults):
            senders = {sender for _, sender, _ in record.impact.dead_links}
            paused = {event.node for event in self.history.of(Paused, during=record.span)} & {*record.begin.targets}
            # A node whose membership daemon has died reports no members, and its peers wait for their timeouts.
            views = self.history.of(View, during=Span(record.begin.t_ns, record.begin.t_ns + SECOND))
            crashed = {view.node for view in views if not view.members} & record.impact.victims
            silent = (record.impact.lost | paused | senders | crashed).intersection(self.topology.service_nodes)
            if not any(self._was_watched(node, record.begin.t_ns - 1) for node in silent):
                continue
            noticed = Span(record.begin.t_ns)
            if paused and not (senders or crashed):
                # A node that has resumed, and is still a member after the timeout, was lost for another reason.
                pauses = (held for held in self.history.held(POWER) if held.node in paused and held.value == PAUSED)
                resumed_ns = max(
                    (held.span.end_ns for held in pauses if held.span.touches(record.span)), default=FOREVER
                )
                noticed = Span(record.begin.t_ns, resumed_ns + to_ns(self.topology.stack.detection_s))
            seen = sorted((t_ns, node) for t_ns, node in losses if t_ns in noticed and node in silent)
            if seen and seen[0][0] > outage.start_ns:
                return seen[0][1], Span(record.begin.t_ns, seen[0][0])
            if not seen and failure.old_owner in record.impact.lost:
                # A node that boots again in time is never dropped. Its peers learn of that from the next membership.
                views = self.history.of(View, during=noticed)
                end_ns = first(view.t_ns for view in views if view.node != failure.old_owner)
                return str(failure.old_owner), Span(record.begin.t_ns, end_ns or record.span.end_ns)
        return None

    def _was_watched(self, node: str, t_ns: int) -> bool:
        """Return whether ``node`` had a running stack and a running peer. Otherwise no timeout waits for it."""
        view = self.history.last(View, node, t_ns)
        return (view is None or bool(view.members)) and bool(set(self.running_nodes(t_ns)) - {node})

    def loss_of_live_member(self, node: str | None = None, survivor: str | None = None) -> str:
        """Return a clause on the last time that a ``survivor`` declared a ``node`` with power dead, or ""."""
        failure, history = self.failure, self.history
        for loss in reversed(member_losses(history)):
            t_ns = loss.seen.t_ns
            if t_ns in failure.span and node in (None, loss.lost) and survivor in (None, loss.survivor):
                records = failure.faults_at(t_ns)
                since = Span(records[0].begin.t_ns if records else failure.span.start_ns, t_ns)
                has_left = any(loss.lost in record.impact.left for record in records)
                was_off = any(off.span.touches(since) for off in history.off(loss.lost))
                if not (has_left or was_off or history.boots(loss.survivor, Span(t_ns, failure.end_ns))):
                    return f"{loss.survivor} declared {loss.lost} dead{self.since_fault(t_ns)}"
        return ""

    def since_fault(self, t_ns: int) -> str:
        """Return a phrase such as " 1.2 s after the fault (...)" for the moment ``t_ns``.

        It is "" if the cluster may be reacting to several faults, or to none. Time alone does not say which it was.
        """
        if len(records := self.failure.faults_at(t_ns)) != 1:
            return ""
        return f" {Span(records[0].begin.t_ns, t_ns).seconds:.1f} s after {self.failure.fault_name(records[0])}"

    def running_nodes(self, t_ns: int) -> list[str]:
        """Return the nodes for services whose CPUs ran at ``t_ns``."""
        return [node for node in self.topology.service_nodes if self.history.power_at(node, t_ns) == ON]

    def absent_node(self) -> tuple[str, Span] | None:
        """Return a node that was no member when the failure was found, and the time since its last boot or fault."""
        history, span = self.history, self.failure.span
        at_ns, nodes = self.failure.end_ns, self.topology.cluster_nodes
        views = [view for node in self.running_nodes(at_ns) if (view := history.last(View, node, at_ns))]
        targets = {node for record in self.failure.faults for node in record.begin.targets}
        absent = [node for node in nodes if any(view.members and node not in view.members for view in views)]
        booted = [node for node in nodes if history.boots(node, span)]
        node = first(node for node in nodes if history.power_at(node, at_ns) == OFF) or first(
            sorted(absent, key=lambda node: (node not in booted, node not in targets))
        )
        if node is None:
            return None
        boots = history.boots(node, Span(span.start_ns, at_ns))
        return node, Span(first_ns(boots[-1:]) if boots else span.start_ns, at_ns)

    def failback(self) -> str | None:
        """Return the node that had the service, lost it, and was the last to take it, or None."""
        failure = self.failure
        moments_ns = [
            event.t_ns for event in self.history.events_of("address", "mount") if event.t_ns in self.aftermath
        ]
        owners = [failure.owner_at(t_ns) for t_ns in moments_ns]
        earlier = {failure.owner_at(record.begin.t_ns) for record in failure.faults} | {failure.old_owner}
        changes = [node for before, node in zip([failure.old_owner, *owners], owners, strict=False) if node != before]
        return changes[-1] if len(changes) > 1 and changes[-1] in earlier else None

    @property
    def aftermath(self) -> Span:
        """The failure and the rest of any outage in which it was found."""
        span = self.failure.span
        outages = (self.history.span_of(incident) for incident in self.failure.run.judgement.incidents)
        return Span(span.start_ns, max([span.end_ns, *(outage.end_ns for outage in outages if outage.touches(span))]))
