"""Why a fencing was slow, failed, or did not stop its target (Pacemaker Explained, "Fencing")."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

from fenceline.core.clock import SECOND
from fenceline.diagnosis.base import Cause, Wait, listed
from fenceline.diagnosis.failure import REPORT_DELAY_NS, Failure, cited
from fenceline.judge.timeline.fault_records import faults_during
from fenceline.judge.timeline.fencings import fencing_events
from fenceline.judge.timeline.history import first, first_ns
from fenceline.judge.timeline.intervals import FOREVER, Span
from fenceline.judge.timeline.node_states import OFF, PAUSED
from fenceline.model.event import Decision, Resumed, View
from fenceline.stacks.pacemaker.diagnosis.scheduler_input import Cib, SchedulerInputs, explaining, quoted

#: No node boots and fences its peer within this time, so two such fencings were requested together.
_RACE_NS = 4 * SECOND
_ADDRESS = "^(?:ip|ipaddr|ipport|plug|port|username|login|lanplus|privlvl|method|sbd_device|devices|pcmk_host_map)="
_AGENT_ERROR = r"(?:stderr|error output).*(?:ERROR|Failed|Unable|[Tt]imed out|not found|No such)"


def _disabling_role(cib: Cib, target: str) -> str:
    """Return a phrase with a target-role if all fence devices of ``target`` are disabled, or ""."""
    roles = [cib.meta(device, "target-role") for device in cib.devices_for(target)]
    return roles[0][1] if roles and all(role.lower() == "stopped" for role, _ in roles) else ""


class Fencings:
    """The fencings during ``failure``."""

    def __init__(self, failure: Failure, inputs: SchedulerInputs) -> None:
        self._failure, self._inputs = failure, inputs
        self._ends = [end for end in failure.decisions("fencing.end") if end.action != "on"]

    def waits(self) -> Iterator[Wait]:
        """Yield the time from each decision to fence until a success, or until the deciding node went down."""
        failure, until_ns = self._failure, dict[tuple[str | None, str], int]()
        requests = [begin for begin in failure.decisions("fencing.begin") if begin.action != "on"]
        for request in requests:
            target = request.target
            is_answered = request.id and any(end.id == request.id for end in self._ends)
            earlier = {other.id for other in requests if is_answered and other.id and other.t_ns < request.t_ns}
            answers = (end for end in self._ends if end.target == target and end.id not in earlier)
            ends = [end for end in answers if end.t_ns >= request.t_ns]
            stops_ns = [off.span.start_ns for off in failure.history.off(str(request.node))]
            end_ns = min(
                [first_ns(end for end in ends if end.has_succeeded), *(ns for ns in stops_ns if ns > request.t_ns)]
            )
            if end_ns <= until_ns.get((request.node, target), 0):  # a retry
                continue
            span, until_ns[request.node, target] = Span(request.t_ns, end_ns), end_ns
            failed = first(end for end in ends if end.t_ns < end_ns and not end.has_succeeded)
            # Without a device, the fencer waits for one until the request times out.
            cib = self._inputs.at(request.t_ns)
            lacks_device = end_ns == FOREVER and (self._lacks_device(cib, target) or _disabling_role(cib, target))
            if failed or lacks_device or failure.logged(_AGENT_ERROR, span=span):
                yield Wait(span, self._failed(target, span, failed), is_obstacle=True)
            else:
                yield Wait(span, self._slow(target, span))

    def _lacks_device(self, cib: Cib, target: str) -> bool:
        return cib.is_known and not cib.devices_for(target) and not self._sbd_waits(cib)

    def _failed(self, target: str, span: Span, end: Decision | None) -> Cause:
        failure, cib = self._failure, self._inputs.at(span.start_ns)
        text, devices = f"the fencing of {target} failed", cib.devices_for(target)
        if fault := self._device_fault(target):
            bmc = "`bmc_supply: node`" if failure.history.topology.fencing.bmc_supply == "node" else ""
            return Cause(
                "fence-device-faulty",
                f"{text} after {fault}",
                listed(bmc, self._device_settings(cib, target, "timeout=")),
            )
        if self._lacks_device(cib, target):
            lists = (quoted(cib.parameters(name), "^pcmk_host_(?:list|map)=", name) for name in cib.with_agent("^ston"))
            return Cause("no-fence-device", f"{text}, because no fence device has it as a target", listed(*lists))
        if role := _disabling_role(cib, target):
            return Cause("fence-device-disabled", f"{text}, because its fence device was disabled", role)
        if error := first(failure.logged(_AGENT_ERROR, span=span)):
            settings = self._device_settings(cib, target, f"{_ADDRESS}|timeout=")
            return Cause(
                "fence-agent-failed",
                text + cited(error),
                settings and f"the network path to the device, its credentials, and {settings}",
            )
        if timeout := first(failure.logged(r"(?i)(?:fenc|targeting).*(?:timed out|timer expired)", span=span)):
            limits = quoted(cib.properties, "^stonith-timeout="), self._device_settings(cib, target, "timeout=")
            return Cause("fencing-timed-out", text + cited(timeout), listed(*limits, self._slow(target, span).settings))
        said = failure.complaint(span, None, ["fence", *devices])
        return Cause("fencing-failed", text + (said or f" ({end and end.result})"), listed(*devices))

    def _slow(self, target: str, span: Span) -> Cause:
        failure, cib = self._failure, self._inputs.at(span.start_ns)
        text = f"the cluster waited for the fencing of {target}"
        delays = [event for event in failure.decisions("fencing.delayed", span) if event.target == target]
        if delays and 2 * int(delay := delays[0].delay or 0) >= (span & failure.span).seconds:
            return Cause(
                "fencing-delay", f"{text}, which it delayed by {delay} s on purpose", self._delays(cib, target)
            )
        if fault := self._device_fault(target):
            return Cause("fence-device-slow", f"{text} after {fault}", self._device_settings(cib, target, "timeout="))
        pattern = "delay|wait" if delays else "^(?!pcmk_).*(?:delay|wait)"
        devices = (
            quoted(explaining(cib.parameters(device), span & failure.span), pattern, device)
            for device in cib.devices_for(target)
        )
        return Cause("fencing-wait", text, listed(self._sbd_waits(cib), *devices))

    def _delays(self, cib: Cib, *targets: str) -> str:
        """Return a phrase with the settings that delay the fencing of ``targets``, or ""."""
        devices = (self._device_settings(cib, target, "delay") for target in targets)
        return listed(*devices, quoted(cib.properties, "^priority-fencing-delay=[^0]"))

    def _sbd_waits(self, cib: Cib) -> str:
        sbd = self._failure.history.topology.fencing.sbd
        if sbd and sbd.luns:
            return f"SBD's `msgwait` ({sbd.message_wait:g} s in the topology)"
        return quoted(cib.properties, "^stonith-watchdog-timeout=[^0]")

    def _device_settings(self, cib: Cib, target: str, pattern: str) -> str:
        return listed(*(quoted(cib.parameters(device), pattern, device) for device in cib.devices_for(target)))

    def _device_fault(self, target: str) -> str:
        for record in self._failure.faults:
            impact = record.impact
            nodes = {*impact.unfenceable, *(node for node, _ in (*impact.dead_devices, *impact.fencing_slower))}
            if target in nodes or impact.unable_to_fence - {target}:
                return self._failure.fault_name(record)
        return ""

    def why_fenced_after_boot(self, target: str, boot_ns: int) -> Iterator[Cause]:
        """Yield what held up the last request to fence ``target`` before ``boot_ns``, which was then carried out."""
        for request in reversed(self._failure.decisions("fencing.begin", Span(0, boot_ns))):
            if request.target == target and request.action != "on":
                slow = self._slow(target, Span(request.t_ns, self._failure.end_ns))
                yield Cause(slow.name, f"{target} had booted again while {slow.text}", slow.settings)
                return

    def false_confirmations(self) -> Iterator[Cause]:
        """Yield each fencing that was reported as done while its target kept running."""
        failure, history = self._failure, self._failure.history
        for end in (end for end in self._ends if end.has_succeeded):
            target, cib = end.target, self._inputs.at(end.t_ns)
            effects = {event.kind for event in fencing_events(history, target, Span(failure.span.start_ns, end.t_ns))}
            # Fenceline may see the loss of a key only after the cluster has reported it.
            soon = fencing_events(history, target, Span(end.t_ns, end.t_ns + REPORT_DELAY_NS))
            if effects | {event.kind for event in soon if event.kind == "scsi.key"} == {"scsi.key"}:
                why = "".join(f' ("{each.why}")' for each in failure.decisions("fencing.decided")[-1:])
                agents = listed(*map(cib.agent, cib.devices_for(target)))
                yield Cause(
                    "fenced-from-disks-only",
                    f"{target} was fenced{why}, but only from its disks, and kept running",
                    agents,
                )
            elif not effects and history.power_at(target, end.t_ns) == PAUSED and self._sbd_waits(cib):
                text = f"the watchdog of {target} was paused with its machine, and so had not reset it in time"
                yield Cause("watchdog-paused", text, failure.settings.quote("sbd", "SBD_WATCHDOG_DEV"))
            elif not effects and (cause := self._why_not_reset(cib, target, end.t_ns)):
                yield cause
            elif not effects and history.power_at(target, end.t_ns) != OFF:
                waits = self._sbd_waits(cib)
                watchdog = waits and failure.settings.quote("sbd", "SBD_WATCHDOG_TIMEOUT", "SBD_WATCHDOG_DEV")
                device = self._device_settings(cib, target, "^(?:ip|ipaddr|plug|method|pcmk_host_map|.*action)=")
                text = f"the fencing of {target} was reported as done, but {target} still had power"
                yield Cause(
                    "fencing-unconfirmed", text, listed(waits, watchdog, device) or listed(*cib.devices_for(target))
                )

    def _why_not_reset(self, cib: Cib, target: str, until_ns: int) -> Cause | None:
        """Return why diskless SBD, which relies on quorum, did not reset ``target``, if the run shows that."""
        history, sbd = self._failure.history, self._failure.history.topology.fencing.sbd
        views = history.of(View, during=Span(self._failure.span.start_ns, until_ns))
        minorities = [view for view in views if view.members and not view.quorate]
        if not sbd or sbd.luns or not minorities:
            return None
        if policy := quoted(cib.properties, "^no-quorum-policy=(?:ignore|freeze)"):
            text = f"{minorities[0].node} went on without quorum, and SBD did not reset {target} in time"
            return Cause("quorum-ignored", text, policy)
        count = len({view.ring for view in minorities if view.node == target})
        text = f"{target} formed {count} memberships without quorum in a row, and SBD did not reset it"
        if count > 2:
            return Cause("sbd-missed-quorum-loss", text)
        lost = [view for view in minorities if view.node == target][-1:]
        for view in lost:
            back_ns = first_ns(each for each in views if each.node == target and each.quorate and each.t_ns > view.t_ns)
            if back_ns < until_ns and (seconds := Span(view.t_ns, back_ns).seconds) < sbd.watchdog_timeout:
                text = f"{target} was without quorum for only {seconds:.2f} s, so SBD did not reset it"
                return Cause("sbd-quorum-regained", f"{text}, but Pacemaker assumed that it had")
        return None

    def mutual(self) -> Iterator[Wait]:
        """Yield the time without quorum after two nodes fenced each other."""
        failure, history = self._failure, self._failure.history
        for one, other in pairwise(fencing_events(history, during=failure.span.widened(0, _RACE_NS))):
            requests = failure.decisions("fencing.begin", Span(failure.span.start_ns, one.t_ns))
            pairs = {(event.node, event.target) for event in requests}
            if {(one.node, other.node), (other.node, one.node)} <= pairs and other.t_ns - one.t_ns < _RACE_NS:
                cause = Cause(
                    "mutual-fencing",
                    f"{one.node} and {other.node} fenced each other at the same time",
                    self.race_settings(),
                )
                yield Wait(Span(one.t_ns, history.first_quorate_ns(other.t_ns + 1)), cause, is_obstacle=True)

    def race_after_pause(self, victim: str, before: Span) -> Iterator[Cause]:
        """Yield that ``victim`` was about to fence a paused or overloaded peer, which resumed and was quicker."""
        history = self._failure.history
        for request in self._failure.decisions("fencing.begin", before):
            is_pending = request.node == victim and not fencing_events(
                history, request.target, before & Span(request.t_ns)
            )
            since = Span(request.t_ns - _RACE_NS, before.end_ns)
            stalls = (each.impact for each in faults_during(history, since) if request.target in each.impact.victims)
            has_resumed = history.of(Resumed, request.target, since) or any(each.unstable_membership for each in stalls)
            if is_pending and request.target != victim and has_resumed:
                text = f"{request.target} resumed, and fenced {victim} before it was fenced itself"
                yield Cause("resumed-node-won-race", text, self.race_settings())

    def race_settings(self) -> str:
        """Return a phrase with the settings that decide a fence race."""
        cib = self._inputs.at(self._failure.end_ns)
        delays = self._delays(cib, *self._failure.history.topology.cluster_nodes)
        return delays or ("`pcmk_delay_base`, which no fence device has" if cib.is_known else "")
