"""The causes of a failure in a Pacemaker cluster, from its logs and from the inputs of its scheduler."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import chain, combinations, pairwise

from fenceline.core.clock import SECOND
from fenceline.diagnosis.base import Cause, Diagnosis, Wait, listed
from fenceline.diagnosis.failure import Failure, cited
from fenceline.diagnosis.merged_log import filled
from fenceline.diagnosis.observed_causes import UNFLUSHED, unflushed
from fenceline.impacts.survivability import connected_partitions
from fenceline.judge.timeline.fencings import fencing_events
from fenceline.judge.timeline.history import first, first_ns, times_of
from fenceline.judge.timeline.impairment import impact_at
from fenceline.judge.timeline.intervals import FOREVER, Span
from fenceline.judge.timeline.node_states import OFF, QUORUM
from fenceline.judge.timeline.ownership import ownership_intervals
from fenceline.judge.timeline.resources import describe_start, ownership_keys
from fenceline.model.booleans import PACEMAKER
from fenceline.model.event import PoweredOff, View
from fenceline.model.node_logs import LIVE
from fenceline.stacks.pacemaker.diagnosis.fencing import Fencings
from fenceline.stacks.pacemaker.diagnosis.monitoring import Monitoring
from fenceline.stacks.pacemaker.diagnosis.placement import Placement
from fenceline.stacks.pacemaker.diagnosis.resources import ServiceResources
from fenceline.stacks.pacemaker.diagnosis.scheduler_input import SchedulerInputs, interval_s, quoted

#: The scheduler answers a failure within this time.
_REACTION_NS = 2 * SECOND


class PacemakerDiagnosis(Diagnosis):
    """See ``Diagnosis``."""

    def __init__(self, failure: Failure) -> None:
        super().__init__(failure)
        self._inputs = SchedulerInputs(failure.run)
        self._cib = self._inputs.at(failure.end_ns)
        self._fencings, self._service = Fencings(failure, self._inputs), ServiceResources(failure, self._inputs)

    def concerned_settings(self, cause: Cause, settings: dict[str, str]) -> dict[str, str]:
        """Keep only the operations of the agents that ``cause`` names, or else of all but the fence devices."""
        agents = {path.removesuffix("agent"): value for path, value in settings.items() if path.endswith(".agent")}
        words = set(re.split("[:+]", cause.name))
        named = {resource for resource, agent in agents.items() if agent.rpartition(":")[2] in words}
        concerned = named or {resource for resource, agent in agents.items() if not agent.startswith("stonith:")}
        return {
            path: value
            for path, value in settings.items()
            if ".operations." not in path or path.partition("operations.")[0] in concerned
        }

    # -- downtime --

    def waits(self) -> Iterator[Wait]:
        if self.failure.is_error:
            yield from self._service.missing_behind_address()
        if detection := self.member_detection():
            node, span = detection
            yield Wait(
                span,
                Cause("member-detection", f"the cluster had not yet detected the loss of {node}", self._timeouts(node)),
            )
        yield from self._fencings.mutual()
        yield from self._without_quorum()
        yield from self._fencings.waits()
        yield from self._service.slow_operations()
        for start_ns, end_ns in pairwise([*self._inputs.times_ns, FOREVER]):
            span = Span(start_ns, end_ns)
            if span.overlaps(self.failure.outage) and (cause := first(self._service.obstacles(start_ns))):
                yield Wait(span, cause, is_obstacle=True)
        yield from self._service.repeated_failures()
        yield from Monitoring(self.failure, self._cib, self._service).waits()
        yield from self._deliberate_waits()

    def _timeouts(self, node: str = "") -> str:
        if node and node not in self.topology.cluster_nodes:
            return self._cib.operation_text(node, "monitor", "interval|timeout")
        settings = self.failure.settings
        live = settings.quote(f"^{LIVE}|corosync.conf", "token", "consensus")
        device = settings.quote("corosync.conf", "sync_timeout")
        return f"Corosync's {listed(live, device)} (ms)" if live else f"the `token` of {self.topology.stack.token:g} s"

    def _without_quorum(self) -> Iterator[Wait]:
        history, failure = self.history, self.failure
        if self._cib.properties.get("no-quorum-policy") == "ignore":
            return
        reported = times_of(history.while_running(history.held(QUORUM)))
        for span in (reported - times_of(history.while_running(history.quorate()))) & [failure.outage]:
            middle_ns = span.scaled(0.5).end_ns
            views = [view for node in self.running_nodes(middle_ns) if (view := history.last(View, node, middle_ns))]
            nodes = [view.node for view in views if view.members]
            if not nodes:
                yield Wait(
                    span,
                    Cause("no-corosync", "Corosync ran on no node" + failure.complaint(span, None, ["corosync"])),
                    True,
                )
                continue
            keys = ["two_node", "expected_votes", "auto_tie_breaker", "auto_tie_breaker_node", "last_man_standing"]
            keys += ["quorum_votes: [^1]", "algorithm", "tie_breaker", "host", r"exec_\w+"]
            said = cited(first(failure.logged("Waiting for all cluster members", nodes[0], span.widened(SECOND))))
            if not self._has_enough_votes(nodes):  # Corosync logs that line for a minority too
                said = ""
            name = "wait-for-all" if said else "no-quorum"
            settings = failure.settings.quote("corosync.conf", *(["wait_for_all"] if said else keys), node=nodes[0])
            if self.topology.device_votes and not said:
                said, settings = self._without_device_vote(nodes[0], settings)
            elif len(self.topology.cluster_nodes) == 2 and failure.settings.get("corosync.conf", "provider"):
                settings = settings or "`two_node`, which corosync.conf does not set"
            absent = " and ".join(node for node in self.topology.cluster_nodes if node not in nodes)
            text = f"{absent and f'without {absent}, '}{' and '.join(nodes)} had no quorum{said}"
            yield Wait(span, Cause(name, text, settings), is_obstacle=True)

    def _without_device_vote(self, node: str, quorum_settings: str) -> tuple[str, str]:
        """Return a clause on the quorum device's missing vote, and what to look at."""
        failure, text = self.failure, ", and no vote from the quorum device"
        if failure.logged("Lost connection with heuristics worker", node):  # its last line when it is terminated
            return f"{text}, because corosync-qdevice had exited there", f"the unit corosync-qdevice on {node}"
        text += failure.complaint(failure.span, node, ["qd"])
        if failure.logged("Connect timeout|Can't connect to qnetd", node):
            host = failure.settings.quote("corosync.conf", "host", node=node)
            return text, listed(f"qnetd, the network path to it from {node}", host)
        # The algorithm and the tie-breaker decide only between partitions.
        is_split = any(record.impact.dead_links for record in failure.faults)
        heuristics = failure.settings.quote("corosync.conf", r"exec_\w+", node=node)
        return text, quorum_settings if is_split else listed(f"whether corosync-qdevice runs on {node}", heuristics)

    def _has_enough_votes(self, nodes: list[str]) -> bool:
        topology = self.topology
        is_two_node = self.failure.settings.get("corosync.conf", "two_node: 1") is not None
        return is_two_node or 2 * (topology.votes_of(nodes) + topology.device_votes) > topology.expected_votes

    def _deliberate_waits(self) -> Iterator[Wait]:
        failure = self.failure
        for line in failure.logged(r"NFSD: starting \d+-second grace period"):
            seconds = int(re.findall(r"(\d{1,9})-second", line.line)[0])
            settings = failure.settings.quote("nfs.conf", "grace-time", "lease-time", node=line.node)
            cause = Cause(
                "grace-period", f"the NFS server on {line.node} was in its grace period of {seconds} s", settings
            )
            # fs/nfsd/nfs4state.c: it ends early when all known clients have reclaimed their state.
            ended_ns = first_ns(failure.logged("ending NFSv4 grace period", line.node, Span(line.t_ns)))
            yield Wait(Span(line.t_ns, min(line.t_ns + seconds * SECOND, ended_ns)), cause)
        if delay := quoted(self._cib.properties, "^transition-delay=[^0]"):
            delay_ns = round(interval_s(self._cib.properties["transition-delay"]) * SECOND)
            for t_ns in (*self._inputs.times_ns, failure.end_ns):
                yield Wait(
                    Span(t_ns - delay_ns, t_ns),
                    Cause("transition-delay", "Pacemaker postponed its next transition", delay),
                )

    # -- interruptions --

    def why_interrupted(self) -> Iterator[Cause]:
        """Work back from the last fencing or stop before the failure was found."""
        failure = self.failure
        yield from (wait.cause for wait in self._fencings.mutual())
        victims = failure.problem.nodes or self.topology.service_nodes
        fenced = [event for event in fencing_events(self.history, during=failure.span) if event.node in victims]
        wanted = [event for event in failure.decisions("fencing.decided") if event.target in victims]
        stops = [
            span
            for span, event in self._service.operations
            if event.action in ("stop", "demote") and span.start_ns in failure.span
            if event.resource in self._service.placement.together
        ]
        stop_ns = max((span.start_ns for span in stops), default=0)
        if fenced and fenced[-1].t_ns > stop_ns:
            yield from self._why_fenced(fenced[-1].node, fenced[-1].t_ns)
        elif wanted and wanted[-1].t_ns > stop_ns:
            yield from self._why_fenced(wanted[-1].target, wanted[-1].t_ns)
        elif stops:
            yield from self._why_stopped(stop_ns)

    def _why_fenced(self, victim: str, t_ns: int) -> Iterator[Cause]:
        failure, history = self.failure, self.history
        boots = history.boots(victim, Span(history.ready_ns, t_ns - 1))
        before = Span(boots[-1].t_ns if boots else min(history.ready_ns, failure.span.start_ns), t_ns)
        decisions = [event for event in failure.decisions("fencing.decided", before) if event.target == victim]
        yield from self._fencings.race_after_pause(victim, before)
        if not decisions:
            if any(off.why in ("watchdog", "sysrq") for off in history.of(PoweredOff, victim, before)):
                settings = failure.settings.quote("sbd", "SBD_WATCHDOG_TIMEOUT", "SBD_PACEMAKER=no")
                said = failure.complaint(before, victim, ["sbd"])
                yield Cause("self-fencing", f"{victim} reset itself{self.since_fault(t_ns)}{said}", settings)
            for line in failure.logged(rf"Client (?!pacemaker-controld).* wants to fence .*{re.escape(victim)}"):
                yield Cause("external-fencing", f"the scheduler had not asked for that fencing{cited(line)}")
            yield from self._fencings.why_fenced_after_boot(victim, before.start_ns)
            return
        decision = next(event for event in decisions if event.why == decisions[-1].why)
        node = str(decision.node)
        connection = [end for end in failure.decisions("operation.end", before) if end.resource == victim]  # a remote's
        connected_ns = [end.t_ns for end in connection if end.action == "start" and end.has_succeeded]
        since = Span(max([before.start_ns - SECOND, *connected_ns]), t_ns)
        if said := cited(first(failure.logged("TLS connection was closed and 'shutting_down' set", victim, since))):
            yield Cause("remoted-exited", f"a remote node left before its resources were stopped{said}")
        elif "failed there" in decision.why:
            yield from self._failures_before(decision.t_ns)
        elif loss := self.loss_of_live_member(victim, node):
            is_split = any(record.impact.dead_links and t_ns in record.span for record in failure.faults)
            if is_split and any(event.node == victim for event in failure.decisions("fencing.begin", before)):
                yield Cause("fence-race", f"{loss}, and won the fence race", self._fencings.race_settings())
            yield Cause("live-member-lost", loss, self._timeouts(victim))
        elif history.boots(node, before) and victim in self.topology.cluster_nodes:
            settings = failure.settings.quote("corosync.conf", "wait_for_all", "two_node")
            policy = quoted(self._cib.properties, "^no-quorum-policy=ignore")
            yield Cause("startup-fencing", f"{node} booted, did not see {victim}, and fenced it", policy or settings)
        text = filled('{node} decided to fence {target} ("{why}")', decision) + self.since_fault(decision.t_ns)
        has_timed_out = any(end.has_timed_out for end in connection)
        yield Cause("fencing-decided", text, self._timeouts(victim) if has_timed_out else "")

    def _failures_before(self, t_ns: int) -> Iterator[Cause]:
        """Yield the failed operations to which the scheduler reacted at ``t_ns``, the latest first."""
        for span, event in reversed(self._service.operations):
            if event.kind == "operation.end" and abs(t_ns - event.t_ns) < _REACTION_NS and not event.has_succeeded:
                resource, action, node = event.resource, event.action, event.on
                cause = self._service.failed_operation(span, event)
                policy = action != "stop" and self._cib.operation_text(resource, action, "on-fail=(?:fence|standby)")
                needed = self._service.placement.needed
                if needed and action != "stop" and not policy and resource not in (*needed, *self.topology.nodes):
                    continue  # its recovery concerns neither the service nor a node
                has_left = action == "monitor" and any(self._service.placement.failed_on(node))
                threshold = has_left and self._cib.meta(resource, "migration-threshold")[1]
                when = self.since_fault(event.t_ns) if event.t_ns > self.history.first_fault_ns else "without a fault"
                text = ", ".join(filter(None, (when.strip(), cause.text)))
                yield Cause(cause.name, text, listed(policy, cause.settings, threshold))

    def _why_stopped(self, t_ns: int) -> Iterator[Cause]:
        failure = self.failure
        planned = [
            action
            for action in failure.decisions("transition.action", Span(failure.span.start_ns, t_ns))
            if action.subject.partition(":")[0] in self._service.placement.needed
        ]
        action = first(action for action in planned if planned[-1].t_ns - action.t_ns < _REACTION_NS)
        if action is None:
            return
        yield from self._failures_before(action.t_ns)
        yield from (wait.cause for wait in self._without_quorum() if t_ns in wait.span)
        cib = self._inputs.at(first(ns for ns in self._inputs.times_ns if ns >= action.t_ns) or t_ns)
        placement, when = Placement(cib, self._service.names), self.since_fault(action.t_ns)
        for reason in placement.why_not_on(failure.owner_at(action.t_ns) or ""):
            yield Cause(reason.name, f"the service had to leave its node{when}, because {reason.text}", reason.settings)
        if move := re.fullmatch(r"\( (?:\w+ )?\S+ -> (\S+) \)", action.detail):
            text = f"the scheduler moved the service to {move[1]}, whose score outweighed the stickiness"
            yield Cause("stickiness-too-low", text, placement.preference(move[1]))
        yield Cause("stop-planned", filled('the scheduler planned "{action} {subject} {detail}"', action) + when)

    # -- the other harms --

    def why_two_owners(self) -> Iterator[Cause]:
        failure, cib = self.failure, self._cib
        yield from self._fencings.false_confirmations()
        is_disabled = PACEMAKER.is_false(cib.properties.get("stonith-enabled", ""))
        was_disabled = not cib.is_known and failure.decisions("fencing.disabled", Span())
        if is_disabled or was_disabled:
            for loss in failure.decisions("member.lost"):
                if loss.member == failure.old_owner:
                    text = filled("{node} lost {member} and took over without fencing it, because fencing is off", loss)
                    yield Cause(
                        "no-fencing",
                        text,
                        listed("`stonith-enabled=false`", quoted(cib.properties, "^no-quorum-policy=ignore")),
                    )
        keys = ownership_keys(self.topology, failure.service) if cib.is_known else []
        for held in self.history.held_any(keys):
            others = [other for other in self.history.held(held.key) if other.node != held.node]
            overlaps = any(other.span.overlaps(held.span & failure.span) for other in others)
            if not overlaps or not (resource := self._service.resource_with(held.key)):
                continue
            boot_ns = max([0, *(boot.t_ns for boot in self.history.boots(held.node, Span(0, held.span.start_ns)))])
            actions = [
                event
                for span, event in self._service.operations
                if (event.resource, event.on) == (resource, held.node)
                if event.action in ("start", "stop")
                if boot_ns <= span.start_ns <= max(failure.end_ns, held.span.start_ns)
            ]
            is_stopped = actions and actions[-1].action == "stop" and actions[-1].has_succeeded
            if is_stopped and actions[-1].t_ns in held.span:
                unit = self._service.unit_settings(resource, held.node, "KillMode", "ExecStop", "Type")
                text = f"the stop of {resource} on {held.node} reported success, but left it active"
                yield Cause(
                    f"stop-incomplete:{cib.agent_type(resource)}",
                    text,
                    unit or f"the agent `{cib.agent(resource)}` and its parameters",
                )
            elif (is_stopped or not actions) and (held.node != failure.old_owner or held.span.start_ns in failure.span):
                when = f", {Span(boot_ns, held.span.start_ns).seconds:.0f} s after its boot," if boot_ns else ""
                text = (
                    f"{held.node} {describe_start(held.key)}{when} although Pacemaker had not started {resource} there"
                )
                fstab = failure.settings.quote("fstab", rf"\S+ {re.escape(str(held.key[1]))}", node=held.node)
                yield Cause(
                    "started-outside-cluster",
                    text,
                    fstab or f"what else starts it on {held.node}, such as an enabled unit or a script",
                )
        requires = [cib.meta(resource, "requires") for resource in self._service.placement.together]
        exempt = first(setting for value, setting in requires if value in ("nothing", "quorum"))
        if setting := exempt or quoted(cib.properties, "^startup-fencing=f"):
            yield Cause("fencing-not-required", "Pacemaker started the service without waiting for a fencing", setting)
        owner, taken_ns = failure.old_owner or "", failure.problem.start_ns
        inputs = (self._inputs.at(t_ns) for t_ns in self._inputs.times_ns if 0 <= taken_ns - t_ns < _REACTION_NS)
        if not is_disabled and any(each.is_cleanly_down(owner) for each in inputs):
            text = f"the scheduler took {owner} for cleanly stopped (expected=down), and so did not fence it"
            yield Cause("peer-taken-for-stopped", text)

    def why_data_lost(self) -> Iterator[Cause]:
        stop = first(self.history.of(PoweredOff, during=self.failure.span))
        for resource in self._service.placement.together:
            if stop and (setting := quoted(self._cib.parameters(resource), rf"\b(?:{UNFLUSHED})\b", resource)):
                yield unflushed(stop.node, setting)

    def why_not_recovered(self) -> Iterator[Cause]:
        failure = self.failure
        sides = connected_partitions(self.topology, impact_at(self.history, failure.start_ns))
        bridge = first(node for one, other in combinations(sides, 2) for node in sorted(one & other))
        if bridge and failure.problem.kind == "keeps-changing":
            text = f"Corosync found no stable membership, because {bridge} heard members that did not hear each other"
            yield Cause("partial-partition", text)
        for line in failure.logged("We were allegedly just fenced"):
            text = f"{line.node} rejoined before its fencing was confirmed, then learned of it and stopped Pacemaker"
            delay = failure.settings.quote("sbd", "SBD_DELAY_START") if self.topology.fencing.sbd else ""
            yield Cause(
                "rejoined-before-fenced",
                text,
                delay or f"the time that the fence device takes, and how soon {line.node} boots",
            )
        for line in failure.logged("Found fencing message"):
            mode = failure.settings.quote("sbd", "SBD_STARTMODE", node=line.node)
            yield Cause("sbd-refused", f"SBD refused to start on {line.node} after its fencing{cited(line)}", mode)
        for line in failure.logged("SBD: Not enough votes to proceed"):
            if not failure.logged("^Starting Pacemaker", line.node, Span(line.t_ns, failure.end_ns)):
                text = f"SBD could not read its disks when it started on {line.node}, so Pacemaker stayed down"
                yield Cause("sbd-without-disk", text + cited(line))
        if absent := self.absent_node():
            node, since = absent
            if self.history.power_at(node, since.end_ns) == OFF and fencing_events(self.history, node, since):
                devices = (quoted(self._cib.parameters(name), "action=", name) for name in self._cib.devices_for(node))
                settings = listed(quoted(self._cib.properties, "^stonith-action="), *devices)
                yield Cause(
                    "fenced-off", f"the fencing switched {node} off, and nothing switched it on again", settings
                )
            keys = "cluster_name", "config_version", r"crypto_\w+", "transport", "mcastport", r"ring\d_addr", "nodeid"
            if difference := failure.settings.difference("corosync.conf", *keys):
                yield Cause(
                    "configurations-differ",
                    f"{node} did not rejoin, and its corosync.conf differs from the others",
                    difference,
                )
            if said := cited(first(failure.logged("(?i)unable to decrypt|invalid digest|digest does not match"))):
                yield Cause("keys-differ", f"{node} could not rejoin{said}", f"/etc/corosync/authkey on {node}")
            return
        for node in self.topology.cluster_nodes:
            for boot in self.history.boots(node, Span(failure.span.start_ns, failure.end_ns))[-1:]:
                since = Span(boot.t_ns, failure.end_ns)
                sources = {line.source for line in failure.logged("", node, since)}
                if "corosync" in sources and not any(source.startswith("pacemaker") for source in sources):
                    said = failure.complaint(since, node, ("sbd", "pacemaker"))
                    yield Cause("pacemaker-not-started", f"{node} booted, but Pacemaker did not start there{said}")
        yield from self._service.obstacles(failure.end_ns)
        yield from self._why_no_failover()

    def _why_no_failover(self) -> Iterator[Cause]:
        """Yield why nodes were ineligible, unless the service was running and had a node to fail over to."""
        at_ns, name, service = self.failure.end_ns, self.failure.service, self._service
        reasons = {node: list(service.why_not_on(service.placement, node, at_ns)) for node in self._cib.online_nodes()}
        owners = {
            node for node in reasons if times_of(ownership_intervals(self.history, name, node)).holds_at(at_ns - 1)
        }
        if owners and any(not reasons[node] for node in reasons.keys() - owners):
            return
        for reason in chain.from_iterable(reasons.values()):
            yield Cause(reason.name, f"the service could not fail over, because {reason.text}", reason.settings)

    def why_not_moved(self) -> Iterator[Cause]:
        at_ns = self.failure.problem.end_ns
        cib, owner = self._inputs.at(at_ns), self.failure.owner_at(at_ns)
        placement, others = Placement(cib, self._service.names), [node for node in cib.online_nodes() if node != owner]
        yield from placement.why_left_alone(owner)
        for node in others:
            for reason in self._service.why_not_on(placement, node, at_ns):
                yield Cause(reason.name, f"the service did not move, because {reason.text}", reason.settings)
        yield from (wait.cause for wait in self._fencings.waits() if at_ns in wait.span)
        for _, event in self._service.failed[-1:]:
            threshold = cib.meta(event.resource, "migration-threshold")[1]
            yield Cause(
                "restarted-in-place", filled("Pacemaker restarted {resource} in place on {on}", event), threshold
            )
        if not owner:
            return
        for node in others:
            if (
                max(placement.locations(node), default=(0, ""))[0]
                > max(placement.locations(str(owner)), default=(0, ""))[0]
            ):
                yield Cause(
                    "stickiness-too-high",
                    f"the stickiness on {owner} outweighed the preference for {node}",
                    placement.preference(node),
                )

    def why_ran_without_quorum(self) -> Iterator[Cause]:
        if policy := quoted(self._cib.properties, "^no-quorum-policy=(?:ignore|freeze)"):
            yield Cause("quorum-ignored", "Pacemaker is configured to leave services running without quorum", policy)
        yield from self._service.placement.why_left_alone(self.failure.old_owner)
        since_ns = self.failure.problem.start_ns
        quorate = (held for held in self.history.while_running(self.history.quorate()) if held.span.holds_at(since_ns))
        impact = impact_at(self.history, since_ns)
        healthy = {held.node for held in quorate} - impact.victims - impact.unable_to_fence
        for node in () if healthy else self.failure.problem.nodes:
            view = self.history.last(View, node, since_ns)
            for line in self.failure.logged("^Lost connection to cluster layer, shutting down", node)[-1:]:
                if view and not view.members and not self.history.boots(node, Span(line.t_ns, since_ns)):
                    text = f"Corosync had died on {node}, and no healthy member with quorum could fence it{cited(line)}"
                    yield Cause("corosync-died-unfenced", text, f"whether a watchdog resets {node}")
        yield from (wait.cause for wait in self._service.slow_operations() if wait.span.end_ns >= since_ns)

    def announcement_settings(self) -> str:
        vip = self._service.resource_for("address")
        return quoted(self._cib.parameters(vip), r"^\w*arp", vip) or f"`arp_count_refresh` of {vip}, which is not set"
