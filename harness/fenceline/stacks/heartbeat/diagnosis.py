"""The causes of a failure in a Heartbeat cluster. See ha.cf(5)."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.diagnosis.base import Cause, Diagnosis, Wait, listed
from fenceline.diagnosis.failure import cited
from fenceline.diagnosis.links import SLOW_S
from fenceline.diagnosis.merged_log import filled
from fenceline.judge.timeline.history import first_ns
from fenceline.judge.timeline.intervals import FOREVER, Span


class HeartbeatDiagnosis(Diagnosis):
    """See ``Diagnosis``."""

    def _directives(self, *keys: str, node: str | None = None) -> str:
        return self.failure.settings.quote("/ha.cf", *keys, node=node)

    def waits(self) -> Iterator[Wait]:
        failure = self.failure
        if detection := self.member_detection():
            node, span = detection
            yield Wait(
                span,
                Cause("member-detection", f"Heartbeat had not yet declared {node} dead", self._directives("deadtime")),
            )
        yield from self._fencings()
        yield from self._scripts()
        reactions = failure.decisions("operation.begin", failure.outage.widened(SECOND))
        for node in self.topology.cluster_nodes:
            for boot in self.history.boots(node, failure.outage):
                if self.running_nodes(boot.t_ns + SECOND) == [node]:
                    cause = Cause(
                        "initial-wait",
                        f"{node} had booted alone, and waited for its peer",
                        self._directives("initdead"),
                    )
                    yield Wait(Span(boot.t_ns, first_ns(event for event in reactions if event.t_ns > boot.t_ns)), cause)
        lost = {event.member for event in failure.decisions("member.lost")}  # ping nodes too
        if failure.incident and not (detection or lost.intersection(self.topology.cluster_nodes)):
            yield Wait(Span(0, first_ns(reactions)), self._unnoticed())

    def _fencings(self) -> Iterator[Wait]:
        ends = self.failure.decisions("fencing.end")
        for begin in self.failure.decisions("fencing.begin")[:1]:
            span, has_failed = (
                Span(begin.t_ns, first_ns(end for end in ends if end.has_succeeded)),
                not all(end.has_succeeded for end in ends),
            )
            text = filled("{node} waited for the fencing of {target}", begin) + (", which failed" if has_failed else "")
            said = self.failure.complaint(span, begin.node, ["ipmi", "stonith"])
            yield Wait(
                span,
                Cause("fencing-wait", text + said, "the device and credentials of `stonith_host` in ha.cf"),
                has_failed,
            )

    def _scripts(self) -> Iterator[Wait]:
        """Yield the resource scripts that failed or were slow. Most log no end, but the next one follows at once."""
        failure = self.failure
        begins, ends = failure.decisions("operation.begin"), failure.decisions("operation.end")
        for begin in begins:
            later = [event for event in (*ends, *begins) if event.node == begin.node and event.t_ns > begin.t_ns]
            done = failure.logged("acquisition completed|takeover complete|relinquished|release completed", begin.node)
            end = min([*later, *(line for line in done if line.t_ns > begin.t_ns)], key=lambda e: e.t_ns, default=None)
            span, name = (
                Span(begin.t_ns, end.t_ns if end else FOREVER),
                filled("`{resource} {action}` on {node}", begin),
            )
            script = begin.resource.partition(" ")[0]
            said = failure.complaint(span.widened(SECOND, SECOND // 10), begin.node, [script])
            if end in ends and end and not end.has_succeeded:
                is_application = any(term in script for term in failure.service_terms)
                where = f"the configuration of {script}" if is_application else "that resource in haresources"
                yield Wait(
                    Span(begin.t_ns),
                    Cause(f"script-failed:{script}", f"{name} failed{said}", f"{where} on {begin.node}"),
                    True,
                )
            elif span.seconds >= SLOW_S:
                yield Wait(span, Cause(f"script-slow:{script}", f"Heartbeat waited for {name}{said}"))
        for line in failure.logged("Cannot locate resource script|Giving up resources due to"):
            yield Wait(
                Span(line.t_ns),
                Cause("service-not-started", f"{line.node} could not start the service{cited(line)}"),
                True,
            )

    def _unnoticed(self) -> Cause:
        failure = self.failure
        record = failure.fault_behind(failure.outage, [failure.old_owner])
        text = f"Heartbeat did not react to {failure.fault_name(record)}"
        networks = self.topology.networks_with("service")
        if not any(self.history.cable_cuts(failure.old_owner or "", net) & [failure.outage] for net in networks):
            return Cause("no-monitor", f"{text}, because it does not monitor the resources in haresources")
        if self._directives("node") and not self._directives("respawn .*ipfail"):
            return Cause(
                "no-link-monitor",
                f"{text}, because nothing watches the service network",
                "ipfail, which ha.cf does not start",
            )
        return Cause("link-monitor-slow", text, self._directives("deadping", "ping", "ping_group"))

    def why_interrupted(self) -> Iterator[Cause]:
        failure = self.failure
        for line in failure.logged("Resource STOP failure"):
            said = failure.complaint(Span(failure.span.start_ns, line.t_ns), line.node, failure.service_terms)
            yield Cause("stop-failed", f"{line.node} rebooted itself, because a resource did not stop{said}")
        if (node := self.failback()) and (setting := self._directives("auto_failback (?:on|yes|legacy)", node=node)):
            yield Cause("failback", f"{node} came back and took its resources back", setting)
        if loss := self.loss_of_live_member():
            yield Cause("live-member-lost", loss, self._directives("deadtime"))
        for line in failure.logged("Giving up because|We are dead"):
            yield Cause(
                "ping-lost",
                f"ipfail moved the service{cited(line)}",
                self._directives("deadping", "ping", "ping_group"),
            )

    def why_two_owners(self) -> Iterator[Cause]:
        failure = self.failure
        yield from self.why_not_recovered()
        for event in failure.decisions("fencing.disabled"):
            loss = self.loss_of_live_member() or f"{event.node} declared its peer dead"
            is_brief = any(record.begin.lasts_s for record in failure.faults)
            settings = listed("`stonith_host`, which ha.cf lacks", is_brief and self._directives("deadtime"))
            yield Cause(
                "no-fencing", f"{loss}, and took over without fencing it, because it has no STONITH device", settings
            )

    def why_not_recovered(self) -> Iterator[Cause]:
        for line in self.failure.logged("failed authentication|Invalid authentication"):
            yield Cause(
                "keys-differ",
                f"the nodes rejected each other's heartbeats{cited(line)}",
                "/etc/ha.d/authkeys on both nodes",
            )
        if difference := self.failure.settings.difference("/ha.cf", "udpport"):
            yield Cause(
                "ports-differ", "the nodes did not hear each other, because they use different ports", difference
            )

    def why_not_moved(self) -> Iterator[Cause]:
        has_moved = self.failure.owner_at(self.failure.problem.end_ns) != self.failure.old_owner
        if has_moved and (setting := self._directives("auto_failback (?:off|no)")):
            yield Cause("no-failback", f"{self.failure.old_owner} did not ask for its resources back", setting)
