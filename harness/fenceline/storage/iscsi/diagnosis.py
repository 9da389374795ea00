"""The causes of a failure that lie in iSCSI and multipath. See iscsid.conf and multipath.conf(5)."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.diagnosis.base import Cause, Diagnosis, Wait
from fenceline.judge.timeline.history import first_ns
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import PoweredOff


class IscsiDiagnosis(Diagnosis):
    """See ``Diagnosis``."""

    def waits(self) -> Iterator[Wait]:
        failure, owner = self.failure, self.failure.old_owner
        keys = (rf"\S+\.{key}" for key in ("replacement_timeout", "noop_out_interval", "noop_out_timeout"))
        timeouts = failure.settings.quote("/iscsi/nodes/", *keys, node=owner).removesuffix(" in default")
        for lost in failure.logged("detected conn error", owner)[:1]:
            since = Span(lost.t_ns)
            off_ns = first_ns(self.history.of(PoweredOff, owner, since))
            nodes = [owner, *self.topology.nodes_with("storage")]
            record = failure.fault_behind(Span(lost.t_ns, max(lost.t_ns, failure.end_ns)), nodes)
            blocked = Span(0, off_ns) & (record.span if record else since)
            blocked &= Span(0, first_ns(failure.logged("is operational after recovery", owner, since)))
            failed_ns = first_ns(failure.logged("session recovery timed out", owner, since))
            has_failed = failed_ns in blocked
            text = f"I/O on {owner} waited for a lost iSCSI path{', and then failed' * has_failed}"
            yield Wait(blocked & Span(0, failed_ns), Cause("iscsi-path-timeout", text, timeouts), is_trigger=has_failed)
            queue = failure.settings.quote("multipath", r'no_path_retry "?(?:queue|\d+)', "features .*queue_if_no_path")
            if queue and failure.logged("remaining active paths: 0", owner, since):
                cause = Cause(
                    "multipath-queueing",
                    f"multipath on {owner} queued the I/O instead of failing it, with no path left",
                    queue,
                )
                yield Wait(blocked, cause)
