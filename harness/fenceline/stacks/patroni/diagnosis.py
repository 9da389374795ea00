"""The causes of a failure in a Patroni cluster. The messages are those of version 3.0 (patroni/ha.py)."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.core.clock import SECOND
from fenceline.diagnosis.base import Cause, Diagnosis, Wait, joined, listed
from fenceline.diagnosis.failure import cited, shortened
from fenceline.judge.timeline.history import first, first_ns, times_of
from fenceline.judge.timeline.intervals import FOREVER, IntervalSet, Span
from fenceline.model.event import Event, PoweredOff, Request, events_of
from fenceline.model.node_logs import LIVE
from fenceline.stacks.replicating import vip_waits, waits_by_failover

_PROMOTED = "promoted self to leader|acquired session lock as a leader"
_REFUSED_REPLICA = "could not connect to the primary server.*FATAL:(?!.*database system is)"
_REPLICATION_CHANGED = "(?i)synchronous|standby|replication|WAL stream|primary server"
#: A write that fails sooner was refused, and did not wait.
_BLOCKED_S = 0.5
_SOURCES = f"^{LIVE}|patroni/config"
#: (name, message, what it means, the settings that govern it) for the decisions that keep a service down.
_REFUSALS = (
    ("paused", "^PAUSE: ", "Patroni was paused, so it promoted no replica", ("pause",)),
    (
        "replica-lag",
        "exceeds maximum replication lag",
        "Patroni promoted no replica, because of their lag",
        ("maximum_lag_on_failover",),
    ),
    ("nofailover", "not allowed to promote", "Patroni was not allowed to promote a replica", (".*nofailover",)),
    (
        "no-watchdog",
        "[Ww]atchdog.*(?:not usable|not be activated)",
        "no replica had a usable watchdog",
        ("mode", "device"),
    ),
    (
        "timeline-behind",
        "My timeline .* is behind",
        "Patroni promoted no replica, because of their timeline",
        ("check_timeline",),
    ),
    (
        "pre-promote-failed",
        "pre_promote script .* exited with [^0]",
        "the pre_promote script cancelled the promotion",
        ("pre_promote",),
    ),
    (
        "no-etcd",
        "DCS is not accessible",
        "Patroni could not use etcd, so no node could be the primary",
        ("failsafe_mode",),
    ),
)


class PatroniDiagnosis(Diagnosis):
    """See ``Diagnosis``."""

    def _settings(self, *keys: str, node: str | None = None) -> str:
        # The section "bootstrap" has only the first values of the dynamic configuration.
        return self.failure.settings.quote(_SOURCES, *keys, node=node, section="^(?!bootstrap)")

    def waits(self) -> Iterator[Wait]:
        return waits_by_failover(self.failure, lambda failover: PatroniDiagnosis(failover)._failover_waits())

    def _failover_waits(self) -> Iterator[Wait]:
        failure, owner = self.failure, self.failure.old_owner
        promotion = first(failure.logged(_PROMOTED, span=failure.outage))
        leaderless = Span(failure.outage.start_ns, promotion.t_ns if promotion else FOREVER)
        if paused := self._settings("pause: true"):
            yield Wait(leaderless, Cause("paused", _REFUSALS[0][2], paused), is_obstacle=True)
        yield from self._refusals(leaderless & failure.outage)
        yield from self._without_etcd(leaderless & failure.outage)
        retries = failure.logged(
            "starting (?:primary after failure|as readonly)|before failing over|crash recov", owner, failure.outage
        )
        if retries and not self.history.boots(owner or "", failure.span):
            timeout = self._settings("(?:primary|master)_start_timeout") or "`primary_start_timeout` (default 300 s)"
            said = failure.complaint(failure.outage, owner, ["postgres"])
            text = f"Patroni on {owner} kept the leader key while it tried to restart PostgreSQL{said}"
            yield Wait(Span(retries[0].t_ns, leaderless.end_ns), Cause("restart-in-place", text, timeout))
            cause = Cause(
                "monitor-slow", "Patroni had not yet noticed that PostgreSQL was down", self._settings("loop_wait")
            )
            yield Wait(Span(0, retries[0].t_ns), cause)
        elif any(owner in record.impact.lost | record.impact.ineligible for record in failure.faults):
            expired_ns = first_ns(failure.logged("Got response from|Request failed to", span=failure.outage))
            cause = Cause(
                "member-detection",
                f"the replicas waited for the leader key of {owner} to expire",
                self._settings("ttl"),
            )
            yield Wait(leaderless & Span(0, min(expired_ns, self._key_expired_ns())), cause)
        if promotion:
            yield from self._after_promotion(promotion)
        yield from self._blocked_commits()

    def _key_expired_ns(self) -> int:
        """Return by when the replicas must have seen the leader key expire. A longer wait has another cause."""
        ttl = self.failure.settings.get(_SOURCES, "ttl", section="^(?!bootstrap)")
        ttl_s = int(ttl.value) if ttl and ttl.value.isdecimal() else self.topology.stack.notice_s
        return self.failure.outage.start_ns + round(2 * ttl_s * SECOND)

    def _without_etcd(self, span: Span) -> Iterator[Wait]:
        """Yield the time in which no running node saw a quorum of etcd, if that lasted to the end of ``span``."""
        history, failure = self.history, self.failure
        for gap in times_of(history.while_running(history.quorate())).complement() & [span]:
            if gap.end_ns >= span.end_ns - self.topology.stack.notice_s * SECOND and 2 * gap.seconds > span.seconds:
                faults = " and ".join(map(failure.fault_name, failure.faults))
                text = f"etcd had no quorum{faults and f' after {faults}'}, so Patroni could elect no leader"
                yield Wait(
                    gap, Cause("no-quorum", text, "the members of etcd, of which a majority must run"), is_obstacle=True
                )

    def _refusals(self, span: Span) -> Iterator[Wait]:
        """Yield the reasons that the replicas still gave in the last part of the time without a leader.

        There are none if a replica tried to take the leader key then, because the others' reasons did not stop it.
        """
        failure, causes, names, starts_ns = self.failure, {}, [], []
        if failure.logged("trying and failing to obtain lock", span=Span(span.scaled(0.5).end_ns, span.end_ns)):
            return
        for name, pattern, meaning, keys in _REFUSALS:
            lines = [line for line in failure.logged(pattern, span=span) if line.node != failure.old_owner]
            if lines and lines[-1].t_ns >= span.scaled(0.5).end_ns:
                causes[meaning + cited(lines[0])] = self._settings(*keys, node=lines[0].node)
                names.append(name)
                starts_ns.append(lines[0].t_ns)
        if causes:
            cause = Cause(joined(*names[:2]), "; and ".join(list(causes)[:2]), listed(*causes.values()))
            yield Wait(Span(min(starts_ns), span.end_ns), cause, is_obstacle=True)
        elif lines := failure.logged("not the healthiest node", span=span):
            mode = self._settings("synchronous_mode: true")
            why = "no synchronous standby was left to promote" if mode else "no replica found itself fit to be promoted"
            yield Wait(
                Span(lines[0].t_ns, span.end_ns), Cause("no-candidate", why + cited(lines[0]), mode), is_obstacle=True
            )

    def _after_promotion(self, promotion: Event) -> Iterator[Wait]:
        failure, node, since = self.failure, promotion.node, Span(promotion.t_ns, self.failure.end_ns)
        ready_ns = first_ns(failure.logged("ready to accept connections", node, since))
        settings = self._settings("pre_promote", "recovery_min_apply_delay", node=node)
        if ready_ns < FOREVER or settings:
            yield Wait(
                Span(promotion.t_ns, ready_ns),
                Cause("promotion-slow", f"the promotion of {node} was in progress", settings),
            )
        yield from vip_waits(failure, str(node), since)

    def _blocked_commits(self) -> Iterator[Wait]:
        """Yield the time in which writes got no answer, if the logs show that replication had changed."""
        failure, outage = self.failure, self.failure.outage
        only_writes = failure.incident and (failure.incident.write_s or 0) > 2 * (failure.incident.read_s or 0)
        names = self._settings(r"synchronous_standby_names \S+")
        if not (only_writes and names and failure.logged(_REPLICATION_CHANGED)):
            return
        writes = (write for write in events_of(Request, self.history.events_of("append")) if not write.ok)
        waits = (Span(write.sent_ns, write.t_ns) for write in writes)
        mode = self._settings("synchronous_mode_strict: true") or self._settings("synchronous_mode: true", "ttl")
        text = "commits waited for a synchronous standby"
        cause = Cause("no-synchronous-standby", f"{text}, and none answered", mode or names)
        refusals = failure.logged(_REFUSED_REPLICA, span=Span(outage.scaled(0.7).end_ns, outage.end_ns))
        for line in refusals[-1:]:
            reason = shortened(line.line.rpartition("FATAL:")[2].strip())
            text += f', but the primary refused replication to {line.node}: "{reason}"'
            cause = Cause("replication-refused", text)
        for span in IntervalSet(wait.widened(0, SECOND) for wait in waits if wait.seconds > _BLOCKED_S) & [outage]:
            yield Wait(span, cause, is_obstacle=bool(refusals))

    def why_interrupted(self) -> Iterator[Cause]:
        failure = self.failure
        for reset in self.history.of(PoweredOff, during=failure.span):
            if reset.why == "watchdog":
                text = f"Patroni did not feed the watchdog, which reset {reset.node}{self.since_fault(reset.t_ns)}"
                yield Cause("self-fencing", text, self._settings("ttl", "safety_margin"))
        for line in failure.logged("demot.* self because (?:DCS|failed to update)"):
            text = f"{line.node} could not renew its leader key, and demoted itself{self.since_fault(line.t_ns)}"
            yield Cause("lease-not-renewed", text, self._settings("retry_timeout", "ttl", "failsafe_mode"))
        for line in failure.logged(_PROMOTED):
            text = f"the leader key became free, and {line.node} took it{self.since_fault(line.t_ns)}"
            yield Cause("live-member-lost", text, self._settings("ttl"))

    def why_two_owners(self) -> Iterator[Cause]:
        for line, owner in self.failure.second_owner(_PROMOTED):
            if not self.history.of(PoweredOff, owner, self.failure.span):
                text = f"{line.node} was promoted{self.since_fault(line.t_ns)}, and neither Patroni nor a watchdog"
                mode = self._settings("mode", "device", "safety_margin", node=owner)
                yield Cause("no-fencing", f"{text} had stopped {owner}", mode and f"the watchdog's {mode}")

    def why_data_lost(self) -> Iterator[Cause]:
        for line in self.failure.logged(_PROMOTED):
            text = f"{line.node} was promoted without the last commits, which had not waited for a replica"
            if mode := self._settings("synchronous_mode: false"):
                yield Cause("asynchronous-replication", text, listed(mode, self._settings("maximum_lag_on_failover")))
            elif commit := self._settings("synchronous_commit:? (?:off|local)"):
                yield Cause("local-commit", text, commit)

    def why_not_recovered(self) -> Iterator[Cause]:
        failure = self.failure
        # The primary logs its refusal as an ERROR. The replica repeats it as FATAL.
        for name, pattern, meaning, keys in (
            (
                "wal-removed",
                "FATAL:.*already been removed",
                "lacks WAL that the primary has removed",
                ("use_slots", "wal_keep_size"),
            ),
            (
                "not-rewound",
                "forked off|FATAL:.*not in this server's history|is not a child of",
                "has diverged from the new primary, and was not rewound",
                ("use_pg_rewind", "remove_data_directory_on_diverged_timelines"),
            ),
        ):
            for line in failure.logged(pattern, span=Span(failure.span.scaled(0.7).end_ns, failure.end_ns)):
                yield Cause(name, f"{line.node} {meaning}{cited(line)}", self._settings(*keys, node=line.node))
