"""The causes of a failure that lie in DRBD. See drbd.conf(5)."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.diagnosis.base import Cause, Diagnosis, Wait
from fenceline.diagnosis.failure import cited
from fenceline.diagnosis.merged_log import filled
from fenceline.judge.timeline.history import first_ns
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import DrbdConnection, DrbdDisk, DrbdHandler, DrbdRole, E, is_baseline


class DrbdDiagnosis(Diagnosis):
    """See ``Diagnosis``."""

    def _settings(self, *keys: str) -> str:
        lines = self.failure.settings.quote("/drbd", *keys)
        return lines and f"DRBD's {lines}"

    def _events(self, cls: type[E], node: str | None = None, span: Span | None = None) -> list[E]:
        events = (event for event in self.history.of(cls) if not is_baseline(event))
        return [event for event in events if event.t_ns in (span or self.failure.span) and node in (None, event.node)]

    def waits(self) -> Iterator[Wait]:
        failure, outage = self.failure, self.failure.outage
        given_up_ns = first_ns(event for event in self._events(DrbdConnection) if event.t_ns > outage.start_ns)
        blocked = Span(outage.start_ns, min(given_up_ns, outage.end_ns))
        is_cut = any(record.impact.slower_for or record.impact.io_timeout_s for record in failure.faults)
        has_reacted = failure.decisions("member.lost") or failure.decisions("operation.end", blocked)
        is_unnoticed = is_cut and not has_reacted and len(self.running_nodes(blocked.end_ns)) > 1
        # Whatever the cluster does about a lost secondary, the primary's writes wait until DRBD has noticed too.
        are_only_writes_stalled = failure.incident and failure.incident.read_s == 0 and given_up_ns <= outage.end_ns
        if is_unnoticed or are_only_writes_stalled:
            settings = self._settings("timeout", "ping-int", "ko-count")
            yield Wait(blocked, Cause("drbd-peer-detection", "DRBD blocked writes until it gave up its peer", settings))
        for line in failure.logged("fence-peer helper broken"):
            settings = self._settings("fencing", "fence-peer")
            yield Wait(
                Span(line.t_ns),
                Cause("drbd-handler-failed", f"DRBD's fence-peer handler failed{cited(line)}", settings),
                True,
            )
        yield from self._stale_constraints()
        yield from self._outdated_peer()

    def _outdated_peer(self) -> Iterator[Wait]:
        """Yield the time for which the primary was off after it had outdated its peer (status 4 of the handler)."""
        owner = self.failure.old_owner or ""
        for off in self.history.off(owner):
            handlers = self._events(DrbdHandler, owner, Span(self.history.ready_ns, off.span.start_ns))
            for event in (event for event in handlers[-1:] if (event.helper, event.status) == ("fence-peer", 4)):
                since = Span(event.t_ns, off.span.start_ns)
                if not any(each.connection == "Connected" for each in self._events(DrbdConnection, owner, since)):
                    text = f"only {owner} had current data, because the replication link had failed before it went off"
                    cause = Cause("drbd-peer-outdated", text, self._settings("fencing"))
                    yield Wait(off.span, cause, is_obstacle=True)

    def _stale_constraints(self) -> Iterator[Wait]:
        """Yield the time after a failed attempt to lift the ban of a replica, if it was never promoted afterwards."""
        text = "DRBD's fencing constraint stayed, because the handler that removes it returned {status} on {node}"
        promotions = [event for event in self._events(DrbdRole) if event.role == "Primary"]
        if not self.failure.logged("placed constraint"):
            return
        for event in self._events(DrbdHandler):
            is_promoted = any(later.node == event.node and later.t_ns > event.t_ns for later in promotions)
            if event.helper == "after-resync-target" and event.status and not is_promoted:
                cause = Cause("drbd-constraint-stayed", filled(text, event), self._settings("after-resync-target"))
                yield Wait(Span(event.t_ns), cause, is_obstacle=True)

    def why_data_lost(self) -> Iterator[Cause]:
        for promotion in (event for event in self._events(DrbdRole) if event.role == "Primary"):
            primaries = self.history.held(("primary", promotion.resource))
            earlier = [held for held in primaries if held.span.start_ns < promotion.t_ns]
            last = max(earlier, key=lambda held: held.span.start_ns, default=None)
            if last is None or last.node == promotion.node:
                continue
            node, owner = promotion.node, last.node
            # A primary goes on alone only after it has noticed that the connection is lost.
            states = self._events(DrbdConnection, owner, Span(0, promotion.t_ns))
            as_primary = [event for event in states if event.t_ns < last.span.end_ns][-1:]
            since = [*as_primary, *(event for event in states if event.t_ns >= last.span.end_ns)]
            if as_primary and all(event.connection != "Connected" for event in since):
                text = f"the stale replica on {node} was promoted, after {owner} had gone on without it"
                yield Cause(
                    "drbd-stale-promoted",
                    f"{text}, and no resource fencing prevented that",
                    self._settings("fencing", "fence-peer"),
                )
            elif protocol := self._settings("protocol [AB]"):
                yield Cause(
                    "drbd-asynchronous",
                    f"{owner} acknowledged writes before they had reached {node}, which took over",
                    protocol,
                )

    def why_not_recovered(self) -> Iterator[Cause]:
        failure = self.failure
        for line in failure.logged("Split-Brain detected but unresolved"):
            yield Cause(
                "drbd-split-brain",
                f"the replicas had diverged{cited(line)}",
                self._settings("fencing", "after-sb-1pri"),
            )
        for line in failure.logged("drbd.*(?:Authentication of peer failed|incompatible|too small|Unrelated data)"):
            secret = "DRBD's `shared-secret` on both nodes" if "Authentication" in line.line else ""
            settings = secret or failure.settings.difference("/drbd", "protocol", r"after-sb-\w+")
            yield Cause("drbd-peer-refused", f"DRBD refused its peer{cited(line)}", settings)
        yield from (wait.cause for wait in self._stale_constraints())
        for event in self._events(DrbdDisk)[-1:]:
            if event.replication.startswith("Sync"):
                yield Cause(
                    "drbd-resync", "DRBD was still resynchronizing", self._settings("resync-rate", "c-max-rate")
                )
