"""Observe which nodes write to the shared disks, from the traffic on the storage network.

Unlike a mount table, the traffic shows what really happens. Each kind of storage defines what a write is
(``fenceline.model.storage.WireProtocol``). The kernel timestamps it as it passes the storage bridge.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import Any

from fenceline.machines.network.protocols import Networks
from fenceline.machines.network.sockets import TcpTo
from fenceline.machines.network.tcp_stream import Segment, StreamParser, dissect
from fenceline.model.addressing import address
from fenceline.model.event import DiskWrite
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Topology
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop
from fenceline.observe.timed import TimedObserver
from fenceline.observe.wire import frame_late_ns

WINDOW_S = 0.100  # the writes of this period are reported in one event
_MAX_STREAMS = 256  # TCP connections that are followed; beyond this the oldest is forgotten
_LONG_AGO_NS = -(10**12)


@dataclass
class _Batch:
    first_ns: int
    last_ns: int
    count: int


class WriteBatcher:
    """Batches writes: the first after a quiet period is reported at once, and the rest once per window. Does no I/O."""

    def __init__(self) -> None:
        self._reported_ns: dict[tuple[str, str], int] = {}
        self._open: dict[tuple[str, str], _Batch] = {}

    def add(self, node: str, lun: str, t_ns: int) -> _Batch | None:
        """Add a write. Return the batch to report now, if any."""
        key = (node, lun)
        if key not in self._open and t_ns - self._reported_ns.get(key, _LONG_AGO_NS) >= WINDOW_S * 1e9:
            self._reported_ns[key] = t_ns
            return _Batch(t_ns, t_ns, 1)
        batch = self._open.setdefault(key, _Batch(t_ns, t_ns, 0))
        batch.last_ns = max(batch.last_ns, t_ns)
        batch.count += 1
        return None

    def flush(self) -> list[tuple[str, str, _Batch]]:
        """Return (node, lun, batch) for the writes since the last flush."""
        batches = [(node, lun, batch) for (node, lun), batch in self._open.items()]
        for node, lun, batch in batches:
            self._reported_ns[node, lun] = batch.last_ns
        self._open.clear()
        return batches


class WriteObserver(TimedObserver):
    """Watches the storage bridges, and records at most about ten ``write`` events per second for each node and disk.

    An event has the timestamp of its last write, and its error bound (``late_ns``) reaches back to its first. Without
    shared storage the observer does nothing.

    Raises:
        OSError: From ``start``, without the right to open packet sockets in the cluster's network namespace.
    """

    interval = WINDOW_S

    def __init__(self, fabric: Networks, topology: Topology, log: EventLog, loop: ObserverLoop) -> None:
        super().__init__(log, loop)
        self._fabric = fabric
        self._protocols = {
            protocol.port: protocol
            for kind in storage_kinds_in(topology)
            if (protocol := kind.wire_protocol(topology)) is not None
        }
        self._networks = topology.networks_with("storage") if self._protocols else ()
        self._nodes = {
            str(address(topology, node, network)): node
            for network in self._networks
            for node in topology.cluster_nodes
            if network in topology.networks_of(node)
        }
        # by (client address, client port, server port)
        self._streams: dict[tuple[str, int, int], StreamParser] = {}
        # Unrelated to TCP: the event log starts a new segment for each scenario.
        self._batcher, self._log_segment = WriteBatcher(), log.segment
        self._sources: list[Any] = []  # frame sockets

    def _open(self) -> bool:
        for network in self._networks:
            source = self._fabric.frames(network, TcpTo(tuple(self._protocols)))
            self._sources.append(source)
            self._loop.add(source, partial(self._read, source))
        return bool(self._sources)

    def _close(self) -> None:
        while self._sources:
            self._tick()
            self._loop.remove(source := self._sources.pop())
            source.close()

    def _read(self, source: Any) -> None:
        for _ in range(200):  # then yield to the other observers
            if (received := source.read()) is None:
                return
            frame, t_ns = received
            segment = dissect(frame, *self._protocols)
            if segment is not None and segment.source in self._nodes:
                for name in self._disks_written(segment):
                    self._on_write(self._nodes[segment.source], name, t_ns)

    def _disks_written(self, segment: Segment) -> list[str]:
        """Return the names of the disks that ``segment`` writes to."""
        protocol = self._protocols[segment.port]
        key = (segment.source, segment.source_port, segment.port)
        if key not in self._streams and len(self._streams) >= _MAX_STREAMS:
            self._streams.pop(next(iter(self._streams)))
        if key not in self._streams:
            self._streams[key] = protocol.follow()
        return [disk for message in self._streams[key].feed(segment) if (disk := protocol.disk(message)) is not None]

    def _on_write(self, node: str, lun: str, t_ns: int) -> None:
        self._reset_for_new_scenario()
        batch = self._batcher.add(node, lun, t_ns)
        if batch is not None:
            self._record(node, lun, batch)

    def _tick(self) -> None:
        self._reset_for_new_scenario()
        for node, lun, batch in self._batcher.flush():
            self._record(node, lun, batch)

    def _reset_for_new_scenario(self) -> None:
        if self._log_segment != self._log.segment:  # the pending writes belong to the previous scenario
            self._batcher, self._log_segment = WriteBatcher(), self._log.segment

    def _record(self, node: str, lun: str, batch: _Batch) -> None:
        self._log.add(
            DiskWrite(
                node=node,
                lun=lun,
                count=batch.count,
                t_ns=batch.last_ns,
                late_ns=batch.last_ns - batch.first_ns + frame_late_ns(self._log),
            )
        )
