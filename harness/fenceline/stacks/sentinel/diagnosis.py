"""The causes of a failure in a Sentinel cluster. See "High availability with Redis Sentinel" for its messages."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

from fenceline.core.clock import SECOND
from fenceline.diagnosis.base import Cause, Diagnosis, Wait, listed
from fenceline.diagnosis.failure import REPORT_DELAY_NS, cited, shortened
from fenceline.diagnosis.observed_causes import unflushed
from fenceline.judge.timeline.history import first, first_ns
from fenceline.judge.timeline.intervals import FOREVER, Span
from fenceline.model.event import LoggedLine, Request, Resumed, events_of
from fenceline.model.node_logs import LIVE
from fenceline.stacks.replicating import vip_waits, waits_by_failover


class SentinelDiagnosis(Diagnosis):
    """See ``Diagnosis``."""

    def _sentinel(self, key: str) -> str:
        settings = self.failure.settings
        return settings.difference("sentinel.conf", f"sentinel {key}") or settings.quote(
            "sentinel.conf", f"sentinel {key}"
        )

    def _quorum(self, node: str | None) -> str:
        setting = self.failure.settings.get("sentinel.conf", "sentinel monitor", node)
        return f"the quorum of {setting.value} in {setting}" if setting else ""

    def _redis(self, *keys: str, node: str | None = None) -> str:
        return self.failure.settings.quote(f"^{LIVE}", *keys, node=node)

    def waits(self) -> Iterator[Wait]:
        return waits_by_failover(self.failure, lambda failover: SentinelDiagnosis(failover)._failover_waits())

    def _failover_waits(self) -> Iterator[Wait]:
        failure, owner = self.failure, self.failure.old_owner
        since = failure.outage.widened(SECOND)
        suspicions = [line for line in failure.logged(r"^\+sdown master", span=since) if line.node != owner]
        agreed_ns = first_ns(failure.logged(r"^\+odown master", span=since))
        promotion = first(failure.logged("MASTER MODE enabled", span=since))
        promoted_ns = promotion.t_ns if promotion else FOREVER
        yield from self._refused_writes()
        for line in failure.logged(r"^\+tilt"):
            span = Span(line.t_ns, min(promoted_ns, first_ns(failure.logged("^-tilt", line.node, Span(line.t_ns)))))
            if line.node != owner:
                text = f"the Sentinel on {line.node} was in TILT mode, which it entered{self.since_fault(line.t_ns)}"
                yield Wait(span, Cause("tilt", text), is_obstacle=True)
        if suspicions or any(owner in record.impact.lost for record in failure.faults):
            last_ns = max((line.t_ns for line in suspicions if line.t_ns <= agreed_ns), default=FOREVER)
            text = f"the Sentinels had not yet found the master {owner} down"
            yield Wait(
                Span(0, min(last_ns, promoted_ns)),
                Cause("member-detection", text, self._sentinel("down-after-milliseconds")),
            )
        if suspicions and agreed_ns == FOREVER:
            nodes = " and ".join(sorted({str(line.node) for line in suspicions}))
            uneven = failure.settings.difference("sentinel.conf", "sentinel down-after-milliseconds")
            text = f"only {nodes} found the master down, which did not make the quorum for a failover"
            yield Wait(since, Cause("no-quorum", text, uneven or self._quorum(suspicions[0].node)), is_obstacle=True)
        for line in failure.logged("^-failover-abort", span=since):
            yield Wait(Span(agreed_ns, promoted_ns), self._aborted(line), is_obstacle=True)
        for line in failure.logged("^Next failover delay", span=since):
            cause = Cause(
                "failover-retry",
                f"the Sentinels waited to try a failover again{cited(line)}",
                self._sentinel("failover-timeout"),
            )
            yield Wait(Span(agreed_ns, promoted_ns), cause)
        if promotion:
            yield from vip_waits(failure, str(promotion.node), Span(promoted_ns, failure.end_ns))

    def _aborted(self, line: LoggedLine) -> Cause:
        failure, message = self.failure, line.line
        if "no-good-slave" in message:
            zeros = failure.settings.all(f"^{LIVE}", "replica-priority 0")
            settings = f"{zeros[0]} on {' and '.join(zero.node for zero in zeros)}" if zeros else ""
            before = Span(failure.span.start_ns, failure.outage.start_ns)
            states = failure.logged("^[+-]sdown slave", line.node, Span(failure.span.start_ns, line.t_ns))
            last = {state.line[1:]: state for state in states}.values()
            down = first(state for state in last if state.line.startswith("+"))
            said = "" if zeros else failure.complaint(before, None, ["redis", "sentinel"])
            said = said or (f", and had marked one as down{cited(down)}" if down else "")
            return Cause(
                "no-candidate", f"Sentinel found no replica that it may promote{said or cited(line)}", settings
            )
        if "not-elected" in message:
            return self._not_elected(line)
        settings = failure.settings.quote("/redis/", "rename-command", "user .* -")
        return Cause("promotion-failed", f"the chosen replica did not become a master{cited(line)}", settings)

    def _not_elected(self, line: LoggedLine) -> Cause:
        """Explain a lost election. The time between two attempts matters only if a majority could have voted."""
        failure, text = self.failure, "no Sentinel got a majority of the votes"
        known = len(failure.settings.all("sentinel.conf", "sentinel known-sentinel", line.node)) + 1
        states = failure.logged("^[+-]sdown sentinel", line.node, Span(0, line.t_ns))
        down = sum(state.startswith("+") for state in {each.line[1:]: each.line for each in states}.values())
        if down < known <= 2 * down:
            text += f", because {down} of the {known} Sentinels that {line.node} knows were down"
            setting = f"`sentinel known-sentinel` in sentinel.conf on {line.node}"
            return Cause("no-majority", text, setting if known > len(self.topology.cluster_nodes) else "")
        attempts = failure.logged("^-failover-abort-not-elected", line.node)
        is_retry_due = len(attempts) == 1 or failure.logged(r"^\+elected-leader", span=Span(line.t_ns))
        return Cause("not-elected", text + cited(line), self._sentinel("failover-timeout") if is_retry_due else "")

    def _refused_writes(self) -> Iterator[Wait]:
        for code, keys in (
            ("NOREPLICAS", ("min-replicas-to-write", "min-replicas-max-lag")),
            ("OOM", ("maxmemory", "maxmemory-policy")),
            ("MISCONF", ("stop-writes-on-bgsave-error", "dir")),
            ("max number of clients", ("maxclients",)),
        ):
            requests = (
                event
                for event in events_of(Request, self.history.events_of("reply", "append"))
                if event.t_ns in self.failure.span
            )
            refusals = (request for request in requests if code in str(request.error))
            for node, group in groupby(refusals, lambda request: self.failure.owner_at(request.t_ns)):
                refused = list(group)
                text = f'the master {node} refused requests with "{shortened(str(refused[0].error))}"'
                span = Span(refused[0].t_ns, refused[-1].t_ns)
                said = self._replica_complaint(node, span) if code == "NOREPLICAS" else ""
                yield Wait(
                    span,
                    Cause(
                        f"writes-refused:{code.split()[0].lower()}",
                        text + said,
                        "" if said else self._redis(*keys, node=node),
                    ),
                    is_obstacle=True,
                )

    def _replica_complaint(self, master: str | None, span: Span) -> str:
        """Return a clause with why replicas could not connect, if enough of them ran for the master to take writes."""
        replicas = [node for node in self.running_nodes(span.end_ns) if node != master]
        needed = self.failure.settings.get(f"^{LIVE}", "min-replicas-to-write", master)
        if needed is None or len(replicas) < int(needed.value):
            return ""
        if resync := first(self.failure.logged("^Starting BGSAVE for SYNC", master, span.widened(SECOND))):
            return f", while its replicas needed a full resync{cited(resync)}"
        lines = (line for node in replicas for line in self.failure.new_lines.ranked(span, node, ["master"]))
        return cited(first(line for line in lines if line.source != "sentinel"))

    def why_interrupted(self) -> Iterator[Cause]:
        failure = self.failure
        owner = failure.owner_at(failure.start_ns - REPORT_DELAY_NS)
        for line in failure.logged("^CONFIG REWRITE failed", owner):
            restart_ns = first_ns(failure.logged("Redis is starting", owner, Span(line.t_ns)))
            if first_ns(failure.logged("^Connecting to MASTER", owner, Span(restart_ns))) < failure.start_ns:
                text = f"the master {owner} restarted as a replica, because it had not saved its role{cited(line)}"
                yield Cause("role-not-saved", text)
        agreed = failure.logged(r"^\+odown master")
        # An earlier failover may have been justified. The Sentinels ask each other once a second, so they agree soon.
        for line in (line for line in agreed if agreed[-1].t_ns - line.t_ns < 3 * SECOND):
            text = f"the Sentinels found the master down{self.since_fault(line.t_ns)}, and replaced it"
            is_alone = line.line.endswith("1/1")
            yield Cause(
                "live-member-lost",
                text,
                listed(is_alone and self._quorum(line.node), self._sentinel("down-after-milliseconds")),
            )

    def why_two_owners(self) -> Iterator[Cause]:
        for line, owner in self.failure.second_owner("MASTER MODE enabled"):
            text = f"{line.node} was promoted{self.since_fault(line.t_ns)}, while {owner} still acted as a master"
            was_paused = any(event.t_ns in self.failure.span for event in self.history.of(Resumed))
            timeout = was_paused and self._sentinel("down-after-milliseconds")
            yield Cause(
                "no-fencing",
                text,
                listed(timeout, self._redis("min-replicas-to-write", "min-replicas-max-lag", node=owner)),
            )

    def why_data_lost(self) -> Iterator[Cause]:
        failure, owner = self.failure, self.failure.old_owner
        promotion = first(failure.logged("MASTER MODE enabled"))
        if failure.logged("Redis is starting", owner) and not promotion:
            if storage := self._redis("appendonly no", node=owner):
                text = f"the master {owner} restarted without its data before a failover, and its replicas copied that"
                yield Cause("restarted-empty", text, storage)
            elif flush := self._redis("appendfsync (?:no|everysec)", node=owner):
                yield unflushed(str(owner), flush)
        if self._redis(r"maxmemory [1-9]\d*") and self._redis(r"maxmemory-policy allkeys-\w+"):
            yield Cause("eviction", "Redis may have evicted the keys", self._redis("maxmemory", "maxmemory-policy"))
        if promotion:
            text = f"{promotion.node} was promoted without the last writes, which {owner} had acknowledged on its own"
            priorities = failure.settings.difference(f"^{LIVE}", "replica-priority")
            yield Cause(
                "asynchronous-replication",
                text,
                listed(priorities, self._redis("min-replicas-to-write", "min-replicas-max-lag")),
            )
