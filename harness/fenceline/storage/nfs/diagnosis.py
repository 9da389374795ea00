"""The causes of a failure that lie in an NFS server outside the cluster. See exports(5)."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.model.event import PoweredOff
from fenceline.report.explanation.diagnosis import Cause, Diagnosis
from fenceline.report.explanation.observed_causes import unflushed


class NfsDiagnosis(Diagnosis):
    """See ``Diagnosis``."""

    def why_data_lost(self) -> Iterator[Cause]:
        nfs = self.topology.storage.nfs
        for export in nfs.exports:
            if not export.sync and self.history.of(PoweredOff, nfs.server, self.failure.span):
                yield unflushed(nfs.server, f"the option `async` of the export {export.name}")
