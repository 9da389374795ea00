"""The causes of a failure in a keepalived cluster. See keepalived.conf(5) and RFC 5798."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from itertools import zip_longest
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.diagnosis.base import Cause, Diagnosis, Wait, listed
from fenceline.diagnosis.failure import cited
from fenceline.diagnosis.merged_log import filled
from fenceline.judge.timeline.fault_records import COMMAND, FaultRecord
from fenceline.judge.timeline.history import first, first_ns, times_of
from fenceline.judge.timeline.intervals import FOREVER, IntervalSet, Span
from fenceline.judge.timeline.node_states import ON
from fenceline.judge.timeline.resources import vip_key
from fenceline.model.addressing import device
from fenceline.model.event import Decision, Reply

_CONF, _OWN_NAMES = "keepalived.conf", "config.keepalived"
#: A command that means the same to keepalived as to a shell.
_PLAIN_COMMAND = re.compile(r"[\w /.:=-]+")


def _only_name(settings: Mapping[str, Any], kind: str) -> str:
    prefix = f"{_OWN_NAMES}.{kind}."
    names = {path.removeprefix(prefix).rpartition(".")[0] for path in settings if path.startswith(prefix)}
    return names.pop() if len(names) == 1 else ""


class KeepalivedDiagnosis(Diagnosis):
    """See ``Diagnosis``."""

    def _instance(self, *keys: str, node: str | None = None) -> str:
        return self.failure.settings.quote(_CONF, *keys, node=node, section="^vrrp_instance")

    def _script(self, name: object, *keys: str, node: str | None = None) -> str:
        lines = self.failure.settings.quote(_CONF, *keys, node=node, section=f"^vrrp_script {re.escape(str(name))}$")
        return lines and f"the vrrp_script {name}: {lines}"

    def _entered(self, state: str, span: Span) -> list[Decision]:
        return [event for event in self.failure.decisions("vrrp.state", span) if event.state == state]

    def _failed_scripts(self, node: str | None, span: Span) -> list[Decision]:
        checks = self.failure.decisions("check.failed", span)
        return [event for event in checks if event.node == node and "VRRP_Script" in event.line]

    def waits(self) -> Iterator[Wait]:
        failure, owner = self.failure, self.failure.old_owner
        suspects = failure.suspects(failure.outage, [owner, *self._real_servers])
        record = suspects[0] if len(suspects) == 1 else None
        since = Span(suspects[0].begin.t_ns if suspects else failure.span.start_ns, failure.end_ns)
        until_takeover = Span(since.start_ns, first_ns(self._entered("MASTER", since)))
        hit = failure.nodes_hit_by(record) if record else set()
        on_real_servers = [each for each in failure.faults if self._affects_real_server(each)]
        if suspects and all(each in on_real_servers for each in suspects):
            yield from self._dead_real_server(since, record)
            return
        yield from self._unable_backups(until_takeover)
        yield from self._without_real_servers()
        yield from self._without_master()
        for other in (each for each in on_real_servers if each.span.overlaps(failure.outage)):
            yield from self._dead_real_server(Span(other.begin.t_ns, failure.end_ns), other)
        has_left = first(event for event in failure.decisions("vrrp.state", since) if event.node == owner)
        check = first(self._failed_scripts(owner, since))
        if check and not has_left:
            yield Wait(Span(check.t_ns, until_takeover.end_ns), self._stayed_master(check), is_obstacle=True)
        if record and (owner in hit or (not hit and failure.service in record.impact.disturbed)):
            unnoticed = Span(since.start_ns, first_ns(filter(None, (check, has_left)))) & until_takeover
            yield Wait(unnoticed, self._unnoticed(failure.fault_name(record), check, unnoticed.seconds))

    def _without_master(self) -> Iterator[Wait]:
        """Yield the downtime in which no running director had the address."""
        failure, history = self.failure, self.history
        held = history.while_running(history.held(vip_key(self.topology.services[failure.service])))
        gaps, backups = failure.downtime - times_of(held), self._times_in("BACKUP")
        settings = self._instance("advert_int", "down_timer_adverts")
        for span in gaps & backups:
            text = f"the backup waited for the advertisements of {failure.owner_at(span.start_ns)} to time out"
            yield Wait(span, Cause("member-detection", text, settings))
        for span in gaps - backups - self._times_in("MASTER"):
            yield Wait(span, Cause("no-backup", "no backup was running"), is_obstacle=True)

    def _times_in(self, state: str) -> IntervalSet:
        """Return when a running director is known to have been in the VRRP ``state``."""
        spans = []
        for node in self.topology.cluster_nodes:
            events = [event for event in self.failure.decisions("vrrp.state", Span()) if event.node == node]
            stops_ns = [off.span.start_ns for off in self.history.off(node)]
            for event, later in zip_longest(events, events[1:]):
                stop_ns = first(t_ns for t_ns in stops_ns if t_ns > event.t_ns) or FOREVER
                was_killed = later and later.t_ns < stop_ns and "(init)" in later.line  # at an unknown time
                if event.state == state and not was_killed:
                    spans.append(Span(event.t_ns, min(later.t_ns if later else FOREVER, stop_ns)))
        return IntervalSet(spans)

    @property
    def _real_servers(self) -> tuple[str, ...]:
        return self.topology.nodes_with("real-server")

    def _affects_real_server(self, record: FaultRecord) -> bool:
        affected = record.impact.lost | record.impact.ineligible | self.failure.nodes_hit_by(record)
        return not affected.isdisjoint(self._real_servers)

    def _dead_real_server(self, since: Span, record: FaultRecord | None) -> Iterator[Wait]:
        failure = self.failure
        if all(self.history.power_at(node, since.scaled(0.5).end_ns) != ON for node in self._real_servers):
            yield Wait(since, Cause("no-real-server", "no real server was running"), is_obstacle=True)
        director = failure.owner_at(since.end_ns) or failure.old_owner
        if director != failure.old_owner and not self._has_forwarded(director):
            return  # the new director may itself be what fails
        removed_ns = first_ns(failure.logged("(?:Removing|Disabling) service| is DOWN", director, since))
        checks = failure.settings.quote(_CONF, "delay_loop", "retry", "delay_before_retry", "TCP_CHECK")
        fault = failure.fault_name(record)
        text = f"the health check had not removed the real server after {fault}, so it still got requests"
        if removed_ns == FOREVER and all(
            self.history.power_at(node, since.end_ns) == ON for node in self._real_servers
        ):
            text = f"a real server failed its clients after {fault}, but no health check removed it"
            checks = failure.settings.quote(_CONF, "TCP_CHECK", "HTTP_GET", "delay_loop") or checks
        yield Wait(
            Span(since.start_ns, removed_ns),
            Cause("real-server-detection", text, checks or failure.settings.quote("haproxy", "server")),
        )
        if persistence := failure.settings.quote(_CONF, "persistence_timeout", "inhibit_on_failure"):
            yield Wait(since, Cause("persistence", "clients stayed bound to the failed real server", persistence))

    def _has_forwarded(self, director: str | None) -> bool:
        """Return whether a client got a reply since ``director`` took the address."""
        taken_ns = first_ns(event for event in self._entered("MASTER", self.failure.span) if event.node == director)
        return any(reply.ok for reply in self.history.of(Reply, during=Span(taken_ns)))

    def _without_real_servers(self) -> Iterator[Wait]:
        """Yield the time in which the last master forwarded nothing, because its checks had removed real servers."""
        failure = self.failure
        node = failure.owner_at(failure.end_ns)
        changes = failure.logged("(?:Lost|Gained) quorum", node, Span(0, failure.end_ns))
        if changes and "Lost" in (lost := changes[-1]).line:
            said = cited(first(failure.logged("(?i)error|fail|timeout", node, Span(lost.t_ns - SECOND, lost.t_ns))))
            keys = "path", "status_code", "digest", "connect_port", "misc_path", "quorum"
            settings = failure.settings.quote(_CONF, *keys, node=node, section="^virtual_server")
            cause = Cause(
                "real-servers-removed", f"the health checks of {node} had left it too few real servers{said}", settings
            )
            yield Wait(Span(lost.t_ns), cause, is_obstacle=True)

    def _unable_backups(self, span: Span) -> Iterator[Wait]:
        failure = self.failure
        until = Span(0, (span & failure.outage).scaled(0.5).end_ns)
        backups = [node for node in self.topology.cluster_nodes if node != failure.old_owner]
        causes = []
        for node in backups:
            last = first(reversed(failure.logged(r"Entering \w+ STATE|^Stopped|^Starting Keepalived", node, until)))
            check = last and first(reversed(self._failed_scripts(node, Span(last.t_ns - SECOND, until.end_ns))))
            script = self._script(check.check, "script", node=node) if check else ""
            if last and "FAULT" in last.line:
                why = cited(first(reversed(failure.logged("down|track", node, Span(last.t_ns - SECOND, last.t_ns)))))
                why = filled('; keepalived on {node} logged "{line}"', check) if check else why
                # A check that fails with its application is right.
                daemon = self.topology.services[failure.service].daemon
                said = failure.complaint(failure.span, node, [daemon.name]) if daemon else ""
                text = f"the backup {node} was in the FAULT state{why}{said}"
                causes.append(Cause("backup-in-fault", text, "" if said else script))
            elif last and check and last.line.startswith("Starting"):
                causes.append(
                    Cause(
                        "backup-check-failed",
                        filled("the check {check} had failed on {node} from the start", check),
                        script,
                    )
                )
            elif last and "Entering" not in last.line:
                said = failure.complaint(failure.span, node, ["keepalived"])
                causes.append(
                    Cause("backup-not-running", f"VRRP was not running on the backup {node}{said or cited(last)}")
                )
        if causes and len(causes) == len(backups):
            yield Wait(span, causes[0], is_obstacle=True)

    def _stayed_master(self, check: Decision) -> Cause:
        text = filled("the check {check} failed on {node}, but that only lowered its priority", check)
        changes = [event for event in self.failure.decisions("vrrp.priority") if event.node == check.node]
        if not changes:
            return Cause("stayed-master", filled("the check {check} failed on {node}, but it stayed master", check))
        priority = changes[-1].priority
        others = [entry.value for entry in self.failure.settings.all(_CONF, "priority") if entry.node != check.node]
        weight = self._script(check.check, "weight", node=check.node)
        if others and all(other.zfill(3) <= priority.zfill(3) for other in others):
            return Cause(
                "weight-too-small", f"{text} to {priority}, which is not below the backup's {others[0]}", weight
            )
        settings = listed(self._instance("nopreempt", "preempt_delay"), weight)
        return Cause("no-preemption", f"{text} to {priority}, and the backup did not preempt it", settings)

    def _unnoticed(self, fault: str, check: Decision | None, seconds: float) -> Cause:
        settings, owner = self.failure.settings, self.failure.old_owner
        text = f"{owner} stayed master, because no check had noticed {fault}"
        sections = [entry.section.split() for entry in settings.all(_CONF, "script", owner, r"^vrrp_script \S")]
        names = [check.check] if check else [words[1] for words in sections]
        keys = ("interval", "fall") if check else ("script", "interval", "fall")
        if self._instance("priority") and not self._instance("track_script|track_process", node=owner):
            return Cause("no-monitor", text, "`track_script`, which the VRRP instance does not have")
        # A check that has kept succeeding for all of its rounds does not see this fault, however often it runs.
        name = "monitor-shallow" if check is None and seconds > self.topology.stack.notice_s else "monitor-slow"
        if check is None and names:
            mentions = self.failure.logged(
                rf"(?i)script\W+{re.escape(names[0])}\b", owner, Span(0, self.failure.end_ns)
            )
            text += cited(first(reversed(mentions)))
        return Cause(name, text, listed(*(self._script(each, *keys, node=owner) for each in names[:2])))

    def why_interrupted(self) -> Iterator[Cause]:
        failure = self.failure
        for check in self._failed_scripts(failure.old_owner, failure.span)[:1]:
            settings = self._script(check.check, "script", "interval", "timeout", "fall", node=check.node)
            text = filled('keepalived on {node} logged "{line}"', check) + self.since_fault(check.t_ns)
            yield Cause("check-failed", f"{text}, and gave the address up", settings)
        if (node := self.failback()) and failure.decisions("vrrp.preempted"):
            missing = not self._instance("nopreempt", node=node) and self._instance("priority")
            settings = self._instance("state MASTER", "priority 255", node=node)
            settings = settings or (f"`nopreempt`, which {node} does not have" if missing else "")
            if settings or self.history.boots(node, failure.span):
                yield Cause(
                    "failback", f"{node} came back with the higher priority, and preempted the master", settings
                )
        for master in self._entered("MASTER", failure.span)[-1:]:
            if (owner := failure.old_owner) and self.history.power_at(owner, master.t_ns) != ON:
                text = f"{owner} was not running, so {master.node} became master{self.since_fault(master.t_ns)}"
                yield Cause("member-detection", text, self._instance("advert_int", "down_timer_adverts"))
        yield from self.why_two_owners()

    def why_two_owners(self) -> Iterator[Cause]:
        failure, span = self.failure, self.failure.span
        keys = "virtual_router_id", "vrrp_version", "version", "vrrp_mcast_group4"
        for master in self._entered("MASTER", span)[-1:]:
            node = str(master.node)
            kills = (each for each in failure.faults_at(master.t_ns) if each.begin.fault == "daemon-kill")
            record = first(each for each in kills if failure.may_have_hit(each, [failure.old_owner]))
            # An earlier complaint may have ended.
            rejections = failure.logged("(?i)invalid|mismatch|bogus|wrong|not a unicast peer|unknown VRID")
            rejected = cited(first(reversed(rejections)))
            rejected = rejected or failure.complaint(Span(span.start_ns, master.t_ns), node, ["keepalived"])
            if difference := failure.settings.difference(_CONF, *keys):
                yield Cause(
                    "instances-differ",
                    "both directors became master, because they ignored each other's advertisements",
                    difference,
                )
            if record:
                yield Cause(
                    "address-left", f"keepalived could not remove its address after {failure.fault_name(record)}"
                )
            if self.history.boots(node, span) and (state := self._instance("state MASTER", node=node)):
                yield Cause("master-at-boot", f"{node} took the address as soon as it had booted", state)
            text = f"{node} accepted no advertisement and became master{self.since_fault(master.t_ns)}"
            peers = failure.settings.all(_CONF, r"[\d.]+$", section="^vrrp_instance")
            sources = failure.settings.all(_CONF, "unicast_src_ip")
            # The files of a node that hangs or is off are missing.
            has_all_sources = {source.node for source in sources} >= set(self.history.topology.cluster_nodes)
            addresses = {source.value for source in sources}
            if stray := first(peer for peer in peers if has_all_sources and peer.text not in addresses):
                deaf = f"the directors did not hear each other, because the peer of {stray.node} is no director"
                yield Cause("wrong-peer", deaf, f"the unicast_peer {stray} on {stray.node}")
            faults = [each for each in failure.faults_at(master.t_ns) if each.begin.fault != COMMAND]
            is_brief = all(each.begin.targets and each.span.end_ns <= span.end_ns + 5 * SECOND for each in faults)
            settings = self._instance("advert_int") if is_brief else f"the path of VRRP packets to {node}"
            yield Cause(
                "advertisements-missed",
                f"{text}, while the old master kept the address{rejected}",
                settings if faults and not rejected else "",
            )

    def why_not_moved(self) -> Iterator[Cause]:
        failure = self.failure
        owner = failure.owner_at(failure.problem.end_ns)
        yield from map(self._stayed_master, self._failed_scripts(owner, failure.span))
        if failure.old_owner not in (None, owner) and (settings := self._instance("nopreempt", "preempt_delay")):
            yield Cause("no-failback", f"{failure.old_owner} did not preempt {owner}", settings)

    def remedy_values(self, settings: Mapping[str, Any]) -> dict[str, str]:
        """Add the path of its ``instance`` and the name of its ``script``, each if there is only one.

        A ``check`` is a command that fails if the service does not work, and ``device`` the clients' interface.
        """
        topology, service = self.topology, self.topology.services[self.failure.service]
        instance, script = (_only_name(settings, kind) for kind in ("vrrp_instance", "vrrp_script"))
        network, path = topology.networks_with("service")[0], service.probe_request or "/"
        devices = {device(topology, node, network) for node in topology.cluster_nodes}
        check = f"/usr/bin/pgrep -x {service.daemon.process_name}" if service.daemon else ""
        if service.daemon and service.protocol == "http":
            check = f"/usr/bin/curl -fs -o /dev/null --max-time 2 http://localhost:{service.port}{path}"
        return super().remedy_values(settings) | {
            "instance": instance and f"{_OWN_NAMES}.vrrp_instance.{instance}",
            "script": script,
            "check": check if _PLAIN_COMMAND.fullmatch(check) else "",
            "device": devices.pop() if len(devices) == 1 else "",
        }

    def announcement_settings(self) -> str:
        return self.failure.settings.quote(_CONF, r"\w*garp_master_repeat", r"\w*garp_master_refresh")
