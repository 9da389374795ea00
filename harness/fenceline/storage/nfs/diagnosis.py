"""The causes of a failure that lie in an NFS server outside the cluster. See exports(5)."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.diagnosis.base import Cause, Diagnosis, Wait
from fenceline.diagnosis.observed_causes import unflushed
from fenceline.judge.timeline.history import first_ns
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import PoweredOff


class NfsDiagnosis(Diagnosis):
    """See ``Diagnosis``."""

    def waits(self) -> Iterator[Wait]:
        failure, owner = self.failure, self.failure.old_owner
        for silent in failure.logged("nfs: server .* not responding", owner, failure.outage)[:1]:
            since = Span(silent.t_ns)
            answered_ns = first_ns(failure.logged("nfs: server .* OK", owner, since))
            blocked = Span(0, min(answered_ns, first_ns(self.history.of(PoweredOff, owner, since))))
            text = f"all that used the mount on {owner} waited for an NFS server that did not answer"
            yield Wait(blocked, Cause("nfs-server-silent", text, "the timeouts and `on-fail` of the file system"))

    def why_data_lost(self) -> Iterator[Cause]:
        nfs = self.topology.storage.nfs
        for export in nfs.exports:
            if not export.sync and self.history.of(PoweredOff, nfs.server, self.failure.span):
                yield unflushed(nfs.server, f"the option `async` of the export {export.name}")
